package sim_test

import (
	"strings"

	"github.com/quorate/quorate"
)

// probeRows holds row 0, which probes write, and the cold rows, which they only read.
var probeRows = quorate.NewTable[int64, string]("probe")

const (
	// coldRows is enough for one call of each probe, and for the calls that are repeated.
	coldRows = 40
	// coldRowBytes is more than a block of Pebble, so reading one row brings no other into the cache.
	coldRowBytes = 5 << 10
)

// storeColdRows stores the rows from 1 to coldRows.
type storeColdRows struct{}

func (storeColdRows) Apply(tx *quorate.Tx) (bool, error) {
	for row := range int64(coldRows) {
		probeRows.Put(tx, 1+row, strings.Repeat("c", coldRowBytes))
	}
	return true, nil
}

// readProbe reads a row.
type readProbe struct{ Row int64 }

func (p readProbe) Read(view *quorate.View) (bool, error) {
	_, found := probeRows.Get(view, p.Row)
	return found, nil
}

// writeProbe reads a row, and writes row 0.
type writeProbe struct {
	Row   int64
	Value string
}

func (p writeProbe) Apply(tx *quorate.Tx) (bool, error) {
	found, err := readProbe{p.Row}.Read(&tx.View)
	probeRows.Put(tx, 0, p.Value)
	return found, err
}
