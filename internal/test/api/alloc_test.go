//go:build !race

// With the race detector, sync.Pool drops some of its items on purpose.

package api_test

import (
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/sample"
)

// nowhere is a state that keeps nothing.
type nowhere struct{ inmem.State }

func (nowhere) Set(_, _ []byte) {}

// Creating, checking and applying a call does not allocate.
func TestService_Call_Allocations(t *testing.T) {
	service := quorate.Define("few", puts, quorate.Write[Put]("PUT", ""), quorate.Read[Look]("LOOK", ""))
	args := [][]byte{[]byte("a key of some length"), []byte("a value"), []byte("12345678")}
	put := bridge.Wire{Name: "PUT", Args: args}.Call()
	putting, looking := sample.MustOperation(t, service, "PUT"), sample.MustOperation(t, service, "LOOK")
	var tx quorate.Tx
	for name, run := range map[string]func() error{
		"check": func() error { _, err := bridge.Check(service, put); return err },
		"apply": func() error {
			bridge.ResetTx(&tx, service, nowhere{}, core.ApplyContext{Revision: 1})
			_, err := bridge.Operation(putting).Run(bridge.Handle(&tx.View), args)
			return err
		},
		"read": func() error {
			bridge.Handle(&tx.View).OpenView(bridge.Handle(&tx.View), bridge.Service(service), nowhere{}, &core.ApplyContext{Revision: 1})
			_, err := bridge.Operation(looking).Run(bridge.Handle(&tx.View), args[:1])
			return err
		},
	} {
		if got := testing.AllocsPerRun(1000, func() {
			if err := run(); err != nil {
				t.Error(err)
			}
		}); got != 0 {
			t.Errorf("%s allocates %v times, want none", name, got)
		}
	}
}

// Put has the fields and methods of the most frequent commands.
type Put struct {
	Key   string
	Value quorate.Value
	Count int64
	TTL   *int64
}

func (p Put) Validate() error { return nil }

func (p Put) Apply(tx *quorate.Tx) (quorate.Value, error) {
	puts.Put(tx, p.Key, p.Value)
	return p.Value, nil
}

var puts = quorate.NewTable[string, quorate.Value]("puts")

// Look looks for a key.
type Look struct{ Key string }

func (l Look) Read(view *quorate.View) (int64, error) {
	if _, found := puts.Get(view, l.Key); found {
		return 1, nil
	}
	return 1 << 40, nil
}
