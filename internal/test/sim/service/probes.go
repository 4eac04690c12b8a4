package service

import (
	"strings"

	"github.com/quorate/quorate"
)

// probeRows holds row 0, which probes write, and the cold rows, which they only read.
var probeRows = quorate.NewTable[int64, string]("probe")

const (
	// ColdRows is enough for one call of each probe, and for the calls that are repeated.
	ColdRows = 40
	// coldRowBytes is more than a block of Pebble, so reading one row brings no other into the cache.
	coldRowBytes = 5 << 10
)

// StoreColdRows stores the rows from 1 to ColdRows.
type StoreColdRows struct{}

// Apply implements quorate.Command.
func (StoreColdRows) Apply(tx *quorate.Tx) (bool, error) {
	for row := range int64(ColdRows) {
		probeRows.Put(tx, 1+row, strings.Repeat("c", coldRowBytes))
	}
	return true, nil
}

// ReadProbe reads a row.
type ReadProbe struct{ Row int64 }

// Read implements quorate.Query.
func (p ReadProbe) Read(view *quorate.View) (bool, error) {
	_, found := probeRows.Get(view, p.Row)
	return found, nil
}

// WriteProbe reads a row, and writes row 0.
type WriteProbe struct {
	Row   int64
	Value string
}

// Apply implements quorate.Command.
func (p WriteProbe) Apply(tx *quorate.Tx) (bool, error) {
	found, err := ReadProbe{p.Row}.Read(&tx.View)
	probeRows.Put(tx, 0, p.Value)
	return found, err
}
