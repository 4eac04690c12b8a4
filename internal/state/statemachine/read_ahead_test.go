package statemachine_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

type coldKey struct {
	Tenant string
	ID     int64
}

var (
	coldByName = quorate.NewTable[string, string]("names")
	coldByPair = quorate.NewTable[coldKey, string]("pairs")
	coldRow    = strings.Repeat("r", 5000) // it has a block of its own, and is logged as a patch
)

// addByte adds a byte to a row, and returns how many it has added so far.
func addByte[K any](tx *quorate.Tx, table quorate.Table[K, string], key K) (int, error) {
	row, _ := table.Get(tx, key)
	row = cmp.Or(row, coldRow) + "+"
	table.Put(tx, key, row)
	return len(row) - len(coldRow), nil
}

type (
	extendName struct {
		Other int
		Name  string
	}
	extendPair   coldKey
	extendListed struct{ Args [][]byte }
	// extendOther reads a key that a guess gets wrong.
	extendOther struct{ Name string }
)

func (e extendName) Apply(tx *quorate.Tx) (int, error) {
	return addByte(tx, coldByName, "user:"+e.Name+":cart")
}
func (e extendPair) Apply(tx *quorate.Tx) (int, error) { return addByte(tx, coldByPair, coldKey(e)) }
func (e extendListed) Apply(tx *quorate.Tx) (int, error) {
	return addByte(tx, coldByName, string(e.Args[1]))
}
func (e extendOther) Apply(tx *quorate.Tx) (int, error) {
	return addByte(tx, coldByName, strings.ReplaceAll(e.Name, "1", "one"))
}

var coldService = quorate.Define("cold", coldByName, coldByPair, quorate.Write[extendName]("NAME", "Extend."),
	quorate.Write[extendPair]("PAIR", "Extend."), quorate.Write[extendListed]("LISTED", "Extend."), quorate.Write[extendOther]("OTHER", "Extend."))

// cool restarts a machine with empty caches, on a disk whose reads of tables take a time.
func (r *replica) cool(t *testing.T, read time.Duration) {
	must(t, r.machine.Flush())
	r.close(t)
	options := r.options(r.dir)
	options.FS = errorfs.Wrap(r.fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt {
			time.Sleep(read)
		}
		return nil
	}))
	var err error
	r.config.Store, err = storage.Open(options)
	must(t, err)
	r.machine = statemachine.New(r.config)
	time.Sleep(time.Second) // Pebble reads the statistics of its tables
}

func TestColdReads_Overlap(t *testing.T) {
	const rows, read = 100, 200 * time.Microsecond
	for name, command := range map[string]func(i int) any{
		"a string within the key": func(i int) any { return extendName{i % 10, fmt.Sprint("n", i)} },
		"a string and a number":   func(i int) any { return extendPair{fmt.Sprint("t", i%7), int64(i) * 1000} },
		"an element of a list":    func(i int) any { return extendListed{[][]byte{[]byte("HSET"), fmt.Append(nil, "k", i)}} },
		"wrong guesses":           func(i int) any { return extendOther{fmt.Sprint("n", i)} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				leader := newPair(t, coldService, statemachine.DefaultLimits)
				var calls []quorate.Call
				for i := range rows {
					call, err := coldService.Call(command(i))
					must(t, err)
					calls = append(calls, call)
				}
				leader.apply(t, calls...)
				leader.cool(t, read)
				leader.followers[0].cool(t, read)

				began := time.Now()
				x := leader.execute(t, slices.Concat(calls, calls)...)
				executed := time.Since(began)
				leader.merge(t, x.Entry)
				if merged := time.Since(began) - executed; min(executed, merged) == 0 || max(executed, merged) > rows*read/2 {
					t.Errorf("%d cold rows took the time of %d reads on the leader, and %d on the follower", rows, executed/read, merged/read)
				}
				for i := range 2 * rows {
					if got, want := x.Replies[i].Value.Int(), int64(2+i/rows); got != want {
						t.Fatalf("call %d returns %d, want %d", i, got, want)
					}
				}
				leader.mustAgree(t)
			})
		})
	}
}
