package quoratetest_test

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/quoratetest"
)

// mustCall returns the call of a command or query.
func mustCall(t testing.TB, operation any) quorate.Call {
	t.Helper()
	call, err := bank.Call(operation)
	if err != nil {
		t.Fatal(err)
	}
	return call
}

// mustTxn returns a transaction of commands and queries.
func mustTxn(t testing.TB, operations ...any) quorate.Call {
	t.Helper()
	var txn callargs.Txn
	for _, operation := range operations {
		txn.Then = append(txn.Then, callargs.InTxn(mustCall(t, operation)))
	}
	call, err := callargs.TxnCall(txn)
	if err != nil {
		t.Fatal(err)
	}
	return call
}

// inBubble runs a test in virtual time.
func inBubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, test)
}

func TestCluster_Execute_ThroughEachNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, bank, 3)
		for i, n := range c.All() {
			if left := mustDo(t, n, transfer{1, 2, 10}); left != 90-10*int64(i) {
				t.Errorf("the balance through %s is %d", n.Name(), left)
			}
		}
		for range 5 {
			if sum := mustAsk(t, c, total{}); sum != accounts*opening {
				t.Errorf("the sum is %d", sum)
			}
		}
		c.WaitConverged()
	})
}

func TestCluster_OnRealTime(t *testing.T) {
	c := quoratetest.NewCluster(t, bank, 3)
	mustDo(t, c, transfer{1, 2, 10})
	leader := c.Leader()
	c.Kill(leader)
	mustDo(t, c.Leader(), transfer{1, 2, 10})
	c.Start(leader)
	c.WaitConverged()
	if left := mustAsk(t, leader, balance{1}); left != 80 {
		t.Errorf("the balance is %d", left)
	}
}

func TestNewCluster_Sizes(t *testing.T) {
	for _, count := range []int{1, 5} {
		inBubble(t, func(t *testing.T) {
			c := quoratetest.NewCluster(t, bank, count)
			mustDo(t, c, transfer{1, 2, 10})
			if count > 1 {
				c.Cut(c.All()[:2]...)
			}
			mustDo(t, c, transfer{1, 2, 10})
			c.Heal()
			c.Kill(c.Leader())
			if count > 1 {
				mustDo(t, c, transfer{1, 2, 10})
			}
		})
	}
	mustBeTold(t, "a cluster must have 1 to 9 nodes, not 10", func(t testing.TB) { quoratetest.NewCluster(t, bank, 10) })
}

func TestCluster_Cut_StopsAnswersUntilHeal(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, bank, 3)
		mustDo(t, c, transfer{1, 2, 10})
		old := c.Leader()
		c.Cut(old)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if _, err := quorate.Do(ctx, old, transfer{1, 2, 10}); err == nil {
			t.Error("a leader without followers takes a command")
		}
		if c.Leader() == old {
			t.Error("a node that is cut off leads")
		}
		for range 3 {
			mustAsk(t, c, balance{1})
		}
		c.Heal()
		mustAsk(t, old, total{})
	})
}

func TestCluster_Pause_HoldsAnswersUntilResume(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, bank, 3)
		paused := c.Follower()
		c.Pause(paused)
		answer := make(chan error, 1)
		began := time.Now()
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			_, err := quorate.Do(ctx, paused, transfer{1, 2, 10})
			answer <- err
		}()
		time.Sleep(10 * time.Second)
		c.Resume(paused)
		if err := <-answer; err != nil || time.Since(began) < 10*time.Second {
			t.Errorf("after %v the call returned %v", time.Since(began), err)
		}
		c.Pause(paused)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := quorate.Do(ctx, paused, transfer{1, 2, 10}); quorate.CodeOf(err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(err) {
			t.Errorf("a call on a paused node returned %v", err)
		} else if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(paused.Update(ctx, nil), context.DeadlineExceeded) {
			t.Errorf("errors.Is does not find the deadline in the errors of a paused node, such as %v", err)
		}
		c.Heal()
		if _, err := quorate.Do(ctx, paused, transfer{1, 2, 10}); err == nil {
			t.Error("Heal has ended a pause")
		}
	})
}

func TestCluster_Stop_KeepsTheState(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, bank, 3)
		mustDo(t, c, transfer{1, 2, 10})
		for _, n := range c.All() {
			c.Stop(n)
			if n.Node() != nil {
				t.Errorf("%s is still running", n.Name())
			}
			if _, err := quorate.Do(t.Context(), n, transfer{1, 2, 10}); quorate.CodeOf(err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(err) {
				t.Errorf("a call on a stopped node returned %v", err)
			}
		}
		for _, n := range c.All() {
			c.Start(n)
			c.Start(n) // has no effect
		}
		if left := mustAsk(t, c, balance{1}); left != 90 {
			t.Errorf("the balance is %d", left)
		}
	})
}

// The call is in progress when the node is killed.
func TestCluster_Kill_LeavesOutcomesUnknown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, bank, 3)
		follower := c.Follower()
		answer := make(chan error, 1)
		c.Cut(follower)
		go func() {
			_, err := quorate.Do(context.Background(), follower, transfer{1, 2, 10})
			answer <- err
		}()
		time.Sleep(50 * time.Millisecond)
		c.Kill(follower)
		if err := <-answer; !quorate.OutcomeUnknown(err) {
			t.Errorf("a call through a killed node returned %v", err)
		}
		c.Kill(c.All()[0])
		c.Kill(c.All()[1])
		c.Kill(c.All()[2])
		for _, n := range c.All() {
			c.Start(n)
		}
		c.Heal()
		c.WaitConverged()
	})
}

func TestCluster_PassesASoundService(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		if found := quoratetest.Fails(func(t testing.TB) {
			c := quoratetest.NewCluster(t, bank, 3)
			for i := range int64(30) {
				if i == 10 {
					c.Stop(c.Leader())
				}
				quorate.Do(context.Background(), c, transfer{i % 3, i % 4, i})
				quorate.Ask(context.Background(), c, total{}, quorate.Stale(time.Second))
				quorate.Do(context.Background(), c, transfer{1, 2, i % 7}, quorate.Once(quorate.CallID(strconv.FormatInt(i%7, 10))))
				c.Execute(context.Background(), []quorate.Call{mustTxn(t, transfer{2, 3, 1}, balance{2})})
			}
			c.Cut(c.Follower())
		}); len(found) > 0 {
			t.Errorf("the test fails with %q", found)
		}
	})
}

func TestCluster_WaitConverged_FailsIfANodeIsCutOff(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		mustBeTold(t, "the nodes have not converged after ", func(t testing.TB) {
			c := quoratetest.NewCluster(t, bank, 3)
			c.Cut(c.Follower())
			mustDo(t, c, transfer{1, 2, 10})
			c.WaitConverged()
		})
	})
}

// Two clusters in one test are independent.
func TestNewCluster_TwoAreIndependent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, b := quoratetest.NewCluster(t, bank, 3), quoratetest.NewCluster(t, bank, 3)
		mustDo(t, a, transfer{1, 2, 10})
		if got := mustAsk(t, b, balance{1}); got != opening {
			t.Errorf("account 1 of the other cluster has %d", got)
		}
	})
}

func TestCluster_Execute_ReturnsWhenItsContextEnds(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, bank, 3)
		for _, n := range c.All() {
			c.Cut(n)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		_, err := quorate.Do(ctx, c, transfer{1, 2, 10})
		if quorate.CodeOf(err) != quorate.CodeUnavailable || time.Since(began) > 2*time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}
