package api_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/sample"
)

// constant is a state that has the same value under every key and ignores writes.
type constant struct {
	inmem.State
	value []byte
}

func (c constant) Get(_ []byte) ([]byte, bool) { return c.value, true }
func (c constant) Set(_, _ []byte)             {}
func (c constant) Replace(_, _ []byte)         {}

// benchAccount is a typical row.
type benchAccount struct {
	Owner   string
	Balance int64
	Opened  time.Time
	Tags    []string
	Limits  map[string]int64
}

// BenchmarkTables measures tables without a real state.
func BenchmarkTables(b *testing.B) {
	counters := quorate.NewCounters[string]("hits")
	numbers := quorate.NewTable[string, int64]("numbers")
	accounts := quorate.NewTable[ledgerKey, benchAccount]("accounts")
	key := ledgerKey{Account: "account/000042", Place: sample.KeyPlace{Shelf: "eu", Row: 7}, Number: -1, Note: "note"}
	row := benchAccount{"eve", 300, time.Unix(1764_000_000, 0), []string{"new", "small"}, map[string]int64{"day": 100, "month": 1000}}
	_, number := sample.Stored(numbers, "k", 300)
	_, account := sample.Stored(accounts, key, row)
	var tx quorate.Tx
	for _, c := range []struct {
		name  string
		value string
		run   func() bool
	}{
		{"counters_add", "\x01\x02", func() bool { return counters.Add(&tx, "counter/000042", 1) == 2 }},
		{"number_put", number, func() bool { numbers.Put(&tx, "counter/000042", 300); return true }},
		{"number_get", number, func() bool { n, _ := numbers.Get(&tx, "counter/000042"); return n == 300 }},
		{"account_put", account, func() bool { accounts.Put(&tx, key, row); return true }},
		{"account_get", account, func() bool { got, _ := accounts.Get(&tx, key); return got.Balance == 300 }},
	} {
		b.Run(c.name, func(b *testing.B) {
			state := core.State(constant{value: []byte(c.value)})
			b.ReportAllocs()
			for b.Loop() {
				bridge.ResetTx(&tx, nil, state, core.ApplyContext{Revision: 1})
				if !c.run() {
					b.Fatal("unexpected result")
				}
			}
		})
	}
}
