package node_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// A call without an ID whose leader is isolated is applied once and acknowledged, because the first
// entry of the next leader decides its outcome.
func TestExecute_OnADeposedLeader_GetsItsOutcome(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.inc(0, "hits")
		deposed := c.leader()
		c.isolate(deposed)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		answered := make(chan error, 1)
		go func() {
			answered <- c.nodes[deposed].Execute(ctx, unrepeated(t, kv.Inc{Key: "hits"}))[0].Err
		}()
		time.Sleep(5 * time.Second)
		c.inc((deposed+1)%3, "others")
		c.heal()
		if err := <-answered; err != nil {
			t.Errorf("the call failed: %v", err)
		}
		if got := c.read(deposed, "hits"); got != 2 {
			t.Errorf("hits is %d, want 2", got)
		}
	})
}

var strays = quorate.NewTable[string, string]("strays")

// stray is a command that runs until over is set, with or without reads of the state.
type stray struct{ Look bool }

// over ends all strays, since a bubble must end without goroutines.
var over atomic.Bool

func (s stray) Apply(tx *quorate.Tx) (int64, error) {
	for !over.Load() {
		time.Sleep(time.Millisecond) // lets virtual time advance
		if s.Look {
			strays.Get(tx, "x")
		}
	}
	strays.Put(tx, "x", "written by a stray")
	return 0, nil
}

// The command delays other calls by the timeout at most, and it is in no log, so a restart does not
// run it again. A leader with several of them transfers its leadership.
func TestExecute_CommandNeverReturns(t *testing.T) {
	testkit.Concurrent(t)
	inBubble(t, func(t *testing.T) {
		over.Store(false)
		c := newCluster(t, 3)
		c.service = quorate.Define("stray", kv.Service, strays, quorate.Write[stray]("STRAY", ""))
		c.change = func(_ int, config *node.Config) { config.CallTimeout = 500 * time.Millisecond }
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		defer func() {
			over.Store(true)
			time.Sleep(time.Second)
			c.close()
		}()
		leaders := make(map[int]bool)
		for _, look := range []bool{true, false, false, false} {
			leader := c.leader()
			leaders[leader] = true
			var calls sync.WaitGroup
			calls.Go(func() {
				// No call ID: a call with one is retried if the leader changes meanwhile.
				call := mustCallsOf(t, c.service, stray{Look: look})[0]
				bridge.Raw(&call).Once = false
				err := c.nodes[c.follower()].Execute(t.Context(), []quorate.Call{call})[0].Err
				if quorate.CodeOf(err) != quorate.CodeTooSlow || quorate.OutcomeUnknown(err) {
					t.Errorf("err = %v, want too_slow", err)
				}
			})
			time.Sleep(5 * time.Millisecond)
			began := time.Now()
			c.inc(leader, "hits")
			if took := time.Since(began); took > 600*time.Millisecond {
				t.Errorf("another call waited %v", took)
			}
			calls.Wait()
			time.Sleep(time.Second) // it may transfer leadership from now on
			time.Sleep(3 * time.Second)
		}
		if len(leaders) < 2 {
			t.Error("a node with two stuck commands is still the leader")
		}
		for i := range c.nodes {
			c.stop(i)
			c.start(i)
		}
		c.ready()
		if got := c.read(0, "hits"); got != 4 {
			t.Errorf("hits is %d, want 4", got)
		}
	})
}
