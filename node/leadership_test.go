package node_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// reign is one call of the function of RunOnLeader.
type reign struct {
	node int
	term uint64
	ctx  context.Context
}

// runOnLeader lets all nodes run a function that reports its calls and waits for their end.
func (c *cluster) runOnLeader() (reigns <-chan reign, stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	all := make(chan reign, 100)
	var running sync.WaitGroup
	for i, n := range c.nodes {
		running.Go(func() {
			err := n.RunOnLeader(ctx, func(ctx context.Context, term uint64) error {
				all <- reign{i, term, ctx}
				<-ctx.Done()
				return ctx.Err()
			})
			if ctx.Err() == nil {
				c.t.Errorf("RunOnLeader of node %d returned %v", i, err)
			}
		})
	}
	return all, func() { cancel(); running.Wait() }
}

// nextReign returns the next reign that has not ended. A short one can be reported after its successor.
func nextReign(reigns <-chan reign) reign {
	for {
		if r := <-reigns; r.ctx.Err() == nil {
			return r
		}
	}
}

// tryWrites makes a command and an Update as a function that has not noticed the end of its context.
func (c *cluster) tryWrites(r reign, key kv.Key) (errs [2]error) {
	ctx, n := context.WithoutCancel(r.ctx), c.nodes[r.node]
	_, errs[0] = quorate.Do(ctx, n, kv.Inc{Key: key})
	errs[1] = n.Update(ctx, func(tx *quorate.Tx) error {
		_, err := kv.Inc{Key: key}.Apply(tx)
		return err
	})
	return errs
}

// Two nodes believe that they lead, and one writes. The other one does not write later either: not through the
// new leader, and not when it leads again.
func TestRunOnLeader_TwoLeaders_OneWrites(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.change = func(i int, config *node.Config) {
			if i == 0 {
				config.ElectionTimeout = time.Minute // so it notices late that it is alone
			}
		}
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		reigns, stop := c.runOnLeader()
		defer stop()
		lead := func() reign {
			c.converged()
			if err := c.nodes[1].MakeLeader(t.Context(), addr(0)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second) // until all nodes know
			return nextReign(reigns)
		}
		old := lead()
		if errs := c.tryWrites(old, "leads"); errs != [2]error{} {
			t.Fatal(errs)
		}
		c.isolate(0)
		next := nextReign(reigns)
		if old.ctx.Err() != nil || next.term <= old.term {
			t.Fatalf("terms %d and %d; the old context: %v", old.term, next.term, old.ctx.Err())
		}
		if errs := c.tryWrites(next, "leads"); errs != [2]error{} {
			t.Error(errs)
		}
		time.AfterFunc(time.Second, c.heal) // while the old leader waits for its entry
		if errs := c.tryWrites(old, "deposed"); errs[0] == nil || errs[1] == nil {
			t.Errorf("the old leader wrote: %v", errs)
		}
		<-old.ctx.Done()
		for _, when := range []string{"as a follower", "in its next term"} {
			began := time.Now()
			for _, err := range c.tryWrites(old, "deposed") {
				if quorate.CodeOf(err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(err) || time.Since(began) > time.Second {
					t.Errorf("%s: got %v after %v", when, err, time.Since(began))
				}
			}
			if when == "as a follower" {
				lead()
			}
		}
		if leads, deposed := c.read(1, "leads"), c.read(1, "deposed"); leads != 4 || deposed != 0 {
			t.Errorf("%d writes of leaders, and %d of a deposed one", leads, deposed)
		}
	})
}

func TestRunOnLeader_Returns(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.start(0)
		n, failed := c.nodes[0], errors.New("failed")
		if err := n.RunOnLeader(t.Context(), func(context.Context, uint64) error { return failed }); err != failed {
			t.Errorf("the function failed: got %v", err)
		}
		time.AfterFunc(time.Second, c.close)
		err := n.RunOnLeader(t.Context(), func(ctx context.Context, _ uint64) error {
			<-ctx.Done()
			return nil
		})
		if <-n.Done(); quorate.CodeOf(err) != quorate.CodeUnavailable {
			t.Errorf("the node closed: got %v", err)
		}
	})
}

// A leader that is cut off still believes that it leads, and its term is not confirmed: neither then, nor when it leads again.
func TestConfirmTerm_OnlyWhileNoLaterLeaderExists(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.change = func(i int, config *node.Config) {
			if i == 0 {
				config.ElectionTimeout = time.Minute // so it notices late that it is alone
			}
		}
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		reigns, stop := c.runOnLeader()
		defer stop()
		lead := func() reign {
			c.converged()
			if err := c.nodes[1].MakeLeader(t.Context(), addr(0)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second) // until all nodes know
			return nextReign(reigns)
		}
		expect := func(when string, i int, term uint64, want quorate.Code) {
			t.Helper()
			if err := c.nodes[i].ConfirmTerm(t.Context(), term); quorate.CodeOf(err) != want {
				t.Errorf("%s: got %v, want the code %q", when, err, want)
			}
		}
		old := lead()
		before := c.nodes[0].Status(t.Context()).LastIndex
		expect("on the leader", 0, old.term, "")
		if after := c.nodes[0].Status(t.Context()).LastIndex; after != before {
			t.Errorf("the log grew from %d to %d", before, after)
		}
		expect("a future term", 0, old.term+1, quorate.CodeUnavailable)
		expect("on a follower", 1, old.term, quorate.CodeUnavailable)
		expect("term 0 on a follower", 1, 0, quorate.CodeUnavailable)

		c.isolate(0)
		next := nextReign(reigns)
		expect("on the next leader", next.node, next.term, "")
		expect("cut off", 0, old.term, quorate.CodeUnavailable)
		if old.ctx.Err() != nil {
			t.Fatal("the old leader has noticed by itself, so no confirmation was needed")
		}
		time.AfterFunc(time.Second, c.heal)
		expect("while the voters return", 0, old.term, quorate.CodeUnavailable)
		<-old.ctx.Done()
		again := lead()
		expect("in its next term", 0, old.term, quorate.CodeUnavailable)
		expect("its next term", 0, again.term, "")

		// A program may read with the context of a past term.
		if err := c.nodes[0].View(context.WithoutCancel(old.ctx), func(*quorate.View) error { return nil }); err != nil {
			t.Errorf("a view with the context of a past term: %v", err)
		}
	})
}

func TestConfirmTerm_OutlastsAFailedRound(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.change = func(_ int, config *node.Config) { config.ElectionTimeout = 10 * time.Second }
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		leader := c.leader()
		term := c.nodes[leader].Status(t.Context()).Term
		c.isolate(leader)
		time.AfterFunc(2500*time.Millisecond, c.heal) // a round takes 2 s at most
		if err := c.nodes[leader].ConfirmTerm(t.Context(), term); err != nil {
			t.Error(err)
		}
	})
}
