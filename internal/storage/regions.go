package storage

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"

	"github.com/quorate/quorate/internal/types/index"
)

// Each flush has Meta, and during a fill also the position of the fill. A table with those keys and some rows would overlap all rows
// between them, so each compaction of level 0 would rewrite most of the state, however few of its keys were written. Therefore
// no table spans two regions. Rows that are written in order then overlap only the rows that they replace.

// regionEnds has the key after each region but the last one, which has Meta and the spaces other than Data.
var regionEnds = [...][]byte{
	fullKey(Data, index.EntriesEnd()), // the entries of indexes
	fullKey(Data, []byte{1}),          // the other keys of no table, such as the positions of fills
	{byte(Data) + 1},                  // rows
}

// regionsBytesMin is the size of the smallest state with regions. A smaller one is rewritten within a second, and further files
// would only slow its flushes.
const regionsBytesMin = memtableBytes

// regionOf is a pebble.SpanPolicyFunc. It returns the key before which a table must end that begins with a key; nil if there is none.
func (s *Store) regionOf(first []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	if s.tableBytes.Load() >= regionsBytesMin {
		for _, end := range regionEnds {
			if bytes.Compare(first, end) < 0 {
				return pebble.SpanPolicy{}, end, nil
			}
		}
	}
	return pebble.SpanPolicy{}, nil, nil
}
