package quorate

import "time"

// Limits of one call.
const (
	TxTimeMax      = time.Second          // running time, during which other commands wait
	TxBytesMax     = 16 << 20             // all keys and rows written
	ArgsBytesMax   = 1 << 20              // all arguments
	CallIDBytesMax = 96                   // the CallID
	KeyBytesMax    = 4 << 10              // one key
	RowBytesMax    = ArgsBytesMax + 1<<10 // one row: the largest argument and some fields
	WaitMax        = 20 * time.Minute     // the option Wait; a call may be retried for 30 minutes in total
)
