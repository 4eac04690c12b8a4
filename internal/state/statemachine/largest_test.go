//go:build !race

// A million writes take minutes with the race detector on, and no goroutines share them.

package statemachine_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/test/testkit"
)

// A leader that stores an entry which it cannot send stays leader, and nothing commits any more. So
// the test fills each entry as far as possible before its last call, which then writes as much as
// allowed.
func TestMachine_Execute_LargestEntryFitsAFrame(t *testing.T) {
	testkit.Long(t)
	rest := strings.Repeat("k", quorate.KeyBytesMax-len(rowsPrefix)-8)
	key := func(i int) string { return fmt.Sprintf("%08d%s", i, rest) }
	// Rows have their version and the length of the string in front.
	largest := strings.Repeat("v", quorate.RowBytesMax-4)
	patched := strings.Repeat("v", entry.PatchedBytesMin-3)
	const callBytesMax = 18 << 20 // with what the log and expiry take
	for name, c := range map[string]struct {
		before func(tx *quorate.Tx) // in the state
		write  func(tx *quorate.Tx, i int)
		most   int // writes of one command
	}{
		"large values": {
			write: func(tx *quorate.Tx, i int) { rows.Put(tx, key(i), largest) },
			most:  quorate.TxBytesMax / (quorate.KeyBytesMax + quorate.RowBytesMax),
		},
		"tiny keys": {
			write: func(tx *quorate.Tx, i int) { rows.Put(tx, string([]byte{byte(i), byte(i >> 8), byte(i >> 16)}), "") },
			most:  callBytesMax / (len(rowsPrefix) + 3 + 1 + entry.WriteBytesMax),
		},
		"long keys that expire": {
			before: func(tx *quorate.Tx) {
				for i := range 1300 {
					rows.PutWithExpiry(tx, key(i), "", tx.Now().Add(time.Second))
				}
			},
			write: func(tx *quorate.Tx, i int) { rows.PutWithExpiry(tx, key(10_000+i), "", tx.Now().Add(time.Hour)) },
			most:  callBytesMax / (3*quorate.KeyBytesMax + 1 + 16 + 3*entry.WriteBytesMax),
		},
		"copies of a value under long keys": {
			before: func(tx *quorate.Tx) { rows.Put(tx, key(0), patched) },
			write: func(tx *quorate.Tx, i int) {
				copied, _ := rows.Get(tx, key(0))
				rows.Put(tx, key(i+1), copied)
			},
			most: quorate.TxBytesMax / (quorate.KeyBytesMax + entry.PatchedBytesMin),
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newPair(t, service, statemachine.DefaultLimits)
			if c.before != nil {
				r.apply(t, function(func(tx *quorate.Tx) error {
					c.before(tx)
					return nil
				}))
				r.pass(time.Minute)
			}
			write := func(n int) quorate.Call {
				return withID("id", function(func(tx *quorate.Tx) error {
					for i := range n {
						c.write(tx, i)
					}
					return nil
				}))
			}
			if err := r.execute(t, write(c.most+1)).Replies[0].Err; quorate.CodeOf(err) != quorate.CodeTooLarge {
				t.Errorf("a command may write more than %d times: %v", c.most, err)
			}
			var calls []quorate.Call
			for i := range 10 {
				calls = append(calls, withID(fmt.Sprint(i), callOf("LARGE", fmt.Sprint(quorate.ArgsBytesMax-100))))
			}
			last := len(r.execute(t, calls...).Replies) - 1
			calls[last] = write(c.most)
			x := r.execute(t, calls...)
			if len(x.Replies) != last+1 || x.Replies[last].Err != nil || len(x.Entry) > entry.BytesMax {
				t.Errorf("%d calls make an entry of %d bytes, want %d and at most %d", len(x.Replies), len(x.Entry), last+1, entry.BytesMax)
			}
			t.Logf("%.1f MiB", float64(len(x.Entry))/(1<<20))
			r.merge(t, x.Entry)
			r.mustAgree(t)
		})
	}
}
