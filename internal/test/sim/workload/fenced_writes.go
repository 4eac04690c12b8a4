package workload

import (
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/values"
)

// keyState is a key with its version, and whether the write after the release of its lock has passed the fence.
type keyState struct {
	Value   string
	Version uint64
	Late    bool
}

// fencedKey compares a key with the write of its last holder.
type fencedKey struct{ Got, Want keyState }

var fenceCheck = feature.NewCheck(feature.Check[fencedKey]{
	Name: "fenced", Promise: 5, Rule: "only the holder of a lock writes through its fence, and the key has the version of that write",
	Holds: func(e fencedKey) bool { return e.Got == e.Want }, Broken: fencedKey{Got: keyState{Late: true}},
})

var _ = feature.Register(feature.Feature{Name: "fenced-writes", Class: feature.ClassWorkload, Run: func(a *feature.Actor) {
	for a.Think(time.Second) {
		if session, err := feature.Settle(a, lease.Open{TTL: time.Hour}); err == nil {
			writeFenced(a, session)
			_, _ = feature.Settle(a, lease.Close{Session: session}) // otherwise it expires
		}
	}
}})

// writeFenced writes a key while it holds a lock, and again after the release. It gives up after any error.
func writeFenced(a *feature.Actor, session lease.ID) {
	const key = "fenced"
	db, lock := a.Program().Client, fmt.Sprint("job/fence/", session)
	token, err := feature.Settle(a, lease.Acquire{Name: lock, Session: session})
	if err != nil {
		return
	}
	write := func(value string, options ...quorate.Option) (kv.TxnResult, error) {
		fence := []kv.Condition{{Query: lease.Held{Name: lock, Token: token}, Equals: true}}
		return kv.Txn{If: fence, Then: []any{kv.Put{Key: key, Value: values.Bytes(value)}}}.Do(a.Quit, db, options...)
	}
	want := keyState{Value: fmt.Sprint("written by the holder of ", token)}
	first, err := write(want.Value, quorate.RevisionInto(&want.Version))
	if err != nil {
		return
	}
	if _, err := feature.Settle(a, lease.Release{Name: lock, Session: session}); err != nil {
		return
	}
	second, err := write("too late")
	if err != nil {
		return
	}
	page, err := quorate.Ask(a.Quit, db, kv.Scan{Prefix: key, Limit: 1, Values: true, Versions: true})
	if err != nil {
		return
	}
	got := keyState{Late: second.Held}
	if first.Held && len(page.Keys) > 0 && first.Results[0].Value.Equal(page.Values[0]) {
		got.Value, got.Version = page.Values[0].Text(), page.Versions[0]
	}
	a.Activate()
	fenceCheck.On(a.World, fencedKey{got, want})
}
