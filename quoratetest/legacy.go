package quoratetest

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/quorate/quorate"
)

// Legacy(v0.1.0): this file has the names of that release that later releases replaced. They stay, so that its tests
// compile.

// Nodes is a cluster in memory.
//
// Deprecated: Use Cluster.
type Nodes = Cluster

// Copy is a DB in memory.
//
// Deprecated: Use Local.
type Copy = Local

// Look runs look on a snapshot of the state.
//
// Deprecated: Use View.
func (c *Local) Look(look func(view *quorate.View)) {
	c.t.Helper()
	err := c.View(c.t.Context(), func(view *quorate.View) error {
		look(view)
		return nil
	})
	if err != nil {
		c.t.Errorf("look at the state: %v", err)
	}
}

// Calls sets how many calls CheckDeterminism makes. The default is 1,000.
//
// Deprecated: See CheckDeterminism.
func Calls(count int) Option { return func(e *settings) { e.calls = count } }

// CheckDeterminism runs the commands and queries that generator returns, each several times on the
// same state, and then all of them on a second state in the next second. It fails t at the first call
// whose runs differ in what they write or return.
//
// Deprecated: Only the leader runs a command, so commands need not be deterministic.
func CheckDeterminism(t testing.TB, service *quorate.Service, generator func(r *rand.Rand) any, options ...Option) {
	t.Helper()
	e := settingsOf(t, options)
	random := newRand(e.seed, "calls")
	calls := make([]quorate.Call, e.calls)
	for i := range calls {
		calls[i] = generatedCall(t, service, generator(random))
	}
	effects := make([][]string, len(calls))
	for _, runs := range []int{runsEach, 1} {
		on := newRepeater(t, service, e.seed)
		for i, call := range calls {
			if err := on.repeat(call, runs, &effects[i]); err != nil {
				t.Errorf("call %d of %d: %v\n%s", i+1, len(calls), err, rerunHint(t, e.seed))
				return
			}
		}
		if runs == runsEach { // so that a clock that is read in seconds has moved too
			time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
		}
	}
}
