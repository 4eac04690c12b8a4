package logarchive

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/calls/entry"
)

func TestCheckLogPiece(t *testing.T) {
	record := func(index, term uint64) []byte {
		return entry.Archived{Index: index, Term: term, Data: []byte("data")}.Append(nil)
	}
	valid := slices.Concat(record(5, 2), record(6, 3))
	for _, last := range []uint64{6, 7} {
		if end, err := checkLogPiece(valid, 5, last); end != 6 || err != nil {
			t.Errorf("entries 5 and 6 of a request up to %d end at %d: %v", last, end, err)
		}
	}
	damaged := slices.Clone(valid)
	damaged[len(damaged)-6]++
	for name, piece := range map[string][]byte{
		"empty":         nil,
		"begins early":  slices.Concat(record(4, 2), valid),
		"begins late":   record(6, 3),
		"gap":           slices.Concat(record(5, 2), record(7, 2)),
		"repeated":      slices.Concat(record(5, 2), record(5, 2)),
		"past the last": slices.Concat(valid, record(7, 3), record(8, 3)),
		"earlier term":  slices.Concat(valid, record(7, 2)),
		"cut":           valid[:len(valid)-1],
		"damaged":       damaged,
	} {
		if end, err := checkLogPiece(piece, 5, 7); err == nil {
			t.Errorf("%s: the piece is accepted, up to entry %d", name, end)
		}
	}
}
