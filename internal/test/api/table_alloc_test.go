//go:build !race

// With the race detector, sync.Pool drops some of its items on purpose.

package api_test

import (
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/sample"
	"github.com/quorate/quorate/values"
)

// leanKey and leanRow have no fields that are allocated separately.
type (
	leanKey struct {
		Number uint32
		Name   string
		At     time.Time
	}
	leanRow struct {
		Balance int64
		Owner   uint64
		Changed time.Time
		Part    struct{ Ratio float64 }
		Any     quorate.Value
	}
)

func TestTable_Allocations(t *testing.T) {
	counters, table := quorate.NewCounters[string]("hits"), quorate.NewTable[leanKey, leanRow]("accounts")
	key := leanKey{7, "a\x00b", goldenMoment}
	row := leanRow{Balance: 300, Owner: 1, Changed: goldenMoment, Any: values.Int(7)}
	row.Part.Ratio = 1.5
	_, value := sample.Stored(table, key, row)
	count, account := core.State(constant{value: []byte("\x01\x02")}), core.State(constant{value: []byte(value)})
	newer := core.State(constant{value: []byte(value + "\x02")}) // a row with an additional field
	var tx quorate.Tx
	for _, c := range []struct {
		name  string
		state core.State
		run   func() bool
	}{
		{"counters add", count, func() bool { return counters.Add(&tx, "visa", 1) == 2 }},
		{"counters get", count, func() bool { n, _ := counters.Get(&tx, "visa"); return n == 1 }},
		{"table put", account, func() bool { table.Put(&tx, key, row); return true }},
		{"table put over a newer row", newer, func() bool { table.Put(&tx, key, row); return true }},
		{"table get", account, func() bool {
			got, found := table.Get(&tx, key)
			return found && got.Balance == row.Balance && got.Part == row.Part && got.Any.Equal(row.Any)
		}},
	} {
		// View.Alloc returns slices of larger blocks, each of which is enough for many keys.
		if got := testing.AllocsPerRun(1000, func() {
			bridge.ResetTx(&tx, nil, c.state, core.ApplyContext{Revision: 1})
			if !c.run() {
				t.Errorf("%s: unexpected result", c.name)
			}
		}); got != 0 {
			t.Errorf("%s allocates %v times, want none", c.name, got)
		}
	}
}

// repeated is a state whose scans find the same row so many times.
type repeated struct {
	constant
	key  []byte
	rows int
}

func (r repeated) Scan(_, _ []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		for i := 0; i < r.rows && yield(r.key, r.value); i++ {
		}
	}
}

// keysAlone is a state that fails the test if a scan reads its rows.
type keysAlone struct {
	repeated
	t *testing.T
}

func (k keysAlone) Scan(start, end []byte) iter.Seq2[[]byte, []byte] {
	k.t.Error("the rows were read")
	return k.ScanKeys(start, end)
}

func (k keysAlone) ScanKeys(start, end []byte) iter.Seq2[[]byte, []byte] {
	return k.repeated.Scan(start, end)
}

func TestTable_Keys_ReadsNoRows(t *testing.T) {
	table := quorate.NewTable[int64, leanRow]("accounts")
	place, _ := sample.Stored(table, 7, leanRow{})
	view := bridge.NewView(nil, keysAlone{repeated{key: []byte(place), rows: 2}, t}, core.ApplyContext{})
	if keys := slices.Collect(table.Keys(view)); !slices.Equal(keys, []int64{7, 7}) {
		t.Errorf("got the keys %v", keys)
	}
}

// A row is not boxed on its way to a loop or to the function of an index.
func TestTable_Allocations_DoNotCopyRows(t *testing.T) {
	table := quorate.NewTable[int64, leanRow]("accounts")
	place, value := sample.Stored(table, 7, leanRow{Balance: 300})
	var tx quorate.Tx
	scan := func(rows int) float64 {
		state := core.State(repeated{constant{value: []byte(value)}, []byte(place), rows})
		return testing.AllocsPerRun(100, func() {
			bridge.ResetTx(&tx, nil, state, core.ApplyContext{Revision: 1})
			var sum int64
			for _, row := range table.Range(&tx, quorate.From[int64](1)) {
				sum += row.Balance
			}
			if sum != int64(300*rows) {
				t.Errorf("%d rows have the sum %d", rows, sum)
			}
		})
	}
	if one, many := scan(1), scan(100); many != one {
		t.Errorf("a scan allocates %v times for one row, and %v times for 100", one, many)
	}

	quorate.NewIndex(table, "by_balance", func(_ int64, row leanRow) (int64, bool) { return row.Balance, true })
	state := core.State(constant{value: []byte(value)})
	put := testing.AllocsPerRun(1000, func() {
		bridge.ResetTx(&tx, nil, state, core.ApplyContext{Revision: 1})
		table.Put(&tx, 7, leanRow{Balance: 300})
	})
	if put > 6 { // the entry, the list of entries and the indexedRow, before and after the write
		t.Errorf("a Put with an index allocates %v times", put)
	}
}
