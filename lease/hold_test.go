package lease_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
)

func TestLock_InOrder(t *testing.T) {
	inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
		shared := keep(t, c)
		hold := mustHold(t, startLock(t.Context(), shared))
		impatient, giveUp := context.WithCancel(t.Context())
		left := startLock(impatient, keep(t, c))
		waiting := []<-chan granted{startLock(t.Context(), shared)}
		for range 4 {
			waiting = append(waiting, startLock(t.Context(), keep(t, c)))
		}
		if _, err := keep(t, c).TryLock(t.Context(), "lock"); !errors.Is(err, lease.ErrHeld) {
			t.Errorf("TryLock: got %v", err)
		}
		if _, err := shared.Semaphore(t.Context(), "lock", 2); quorate.CodeOf(err) != quorate.CodeConflict {
			t.Errorf("another limit: got %v", err)
		}
		giveUp()
		if got := <-left; !errors.Is(got.err, context.Canceled) {
			t.Errorf("the caller who left got %+v", got)
		}
		for i, next := range waiting {
			if i == 2 {
				c.Kill(c.Leader())
			}
			time.Sleep(15 * time.Second) // longer than the TTL
			if len(next) > 0 || hold.Context().Err() != nil {
				t.Fatalf("holder %d has lost the lock: %v", i, context.Cause(hold.Context()))
			}
			mustRelease(t, hold)
			before := hold
			hold = mustHold(t, next)
			if before.Context().Err() == nil || hold.Token() <= before.Token() {
				t.Errorf("token %d follows %d, whose context has the error %v", hold.Token(), before.Token(), before.Context().Err())
			}
		}
	})
}

func TestLock_IsolatedHolderEndsFirst(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
				own, other := c.Leader(), c.Follower()
				if role == "follower" {
					own, other = other, own
				}
				session := keep(t, own)
				hold := mustHold(t, startLock(t.Context(), session))
				ended := make(chan time.Time, 1)
				context.AfterFunc(hold.Context(), func() { ended <- time.Now() })
				next := startLock(t.Context(), keep(t, other))
				cut := time.Now()
				c.Cut(own)
				mustHold(t, next)
				if took := time.Since(cut); took > 16*time.Second {
					t.Errorf("the lock was free after %v", took)
				}
				if lead := time.Since(<-ended); lead < 500*time.Millisecond || context.Cause(hold.Context()) != lease.ErrLapsed {
					t.Errorf("the context ended %v before the next holder began, with %v", lead, context.Cause(hold.Context()))
				}
				c.Heal()
				<-session.Done()
				if _, err := session.Lock(t.Context(), "lock"); !errors.Is(err, lease.ErrEnded) {
					t.Errorf("the expired session got %v", err)
				}
			})
		})
	}
}

func TestSession_SurvivesAnOutage(t *testing.T) {
	outages := map[string]struct {
		begin, end func(*quoratetest.Cluster, *quoratetest.Node)
	}{
		"power": {(*quoratetest.Cluster).Kill, (*quoratetest.Cluster).Start},
		"pause": {(*quoratetest.Cluster).Pause, (*quoratetest.Cluster).Resume},
		"network": {
			func(c *quoratetest.Cluster, n *quoratetest.Node) { c.Cut(n) },
			func(c *quoratetest.Cluster, _ *quoratetest.Node) { c.Heal() },
		},
	}
	for name, outage := range outages {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
				holder, waiter := keep(t, c), keep(t, c)
				mustDo(t, c, lease.Put{Key: "live", Session: holder.ID()})
				hold := mustHold(t, startLock(t.Context(), holder))
				next := startLock(t.Context(), waiter)
				time.Sleep(3 * time.Second) // just before the renewals
				mustDo(t, c, lease.Put{Key: "dead", Session: mustDo(t, c, lease.Open{})})
				for _, n := range c.All() {
					outage.begin(c, n)
				}
				time.Sleep(12 * time.Second)
				for _, n := range c.All() {
					outage.end(c, n)
				}
				time.Sleep(20 * time.Second)
				if got := fmt.Sprint(entries(t, c)); got != "[live]" || holder.Err() != nil || waiter.Err() != nil {
					t.Fatalf("the entries are %s; the sessions ended with %v and %v", got, holder.Err(), waiter.Err())
				}
				if context.Cause(hold.Context()) != lease.ErrLapsed || len(next) > 0 {
					t.Errorf("the hold has the cause %v; the lock was passed on: %t", context.Cause(hold.Context()), len(next) > 0)
				}
				mustRelease(t, hold)
				if err := mustHold(t, next).Context().Err(); err != nil {
					t.Errorf("the next hold has ended: %v", err)
				}
			})
		})
	}
}

func TestSession_NoEntriesWithoutSessions(t *testing.T) {
	inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
		if err := keep(t, c).Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		before := c.Leader().Node().Status(t.Context()).AppliedIndex
		time.Sleep(time.Minute)
		if after := c.Leader().Node().Status(t.Context()).AppliedIndex; after != before {
			t.Errorf("%d log entries in an idle minute", after-before)
		}
	})
}

func TestCampaign_Observe(t *testing.T) {
	inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
		ctx, stop := context.WithCancel(t.Context())
		var seen []string
		var observer sync.WaitGroup
		observer.Go(func() {
			for leader, err := range lease.Observe(ctx, c, "election") {
				seen = append(seen, fmt.Sprintf("%q %v", leader.Value, err))
			}
		})
		time.Sleep(time.Second)
		ann, bob := keep(t, c), keep(t, c)
		mustHold(t, start(func() (*lease.Hold, error) { return ann.Campaign(t.Context(), "election", "ann") }))
		next := start(func() (*lease.Hold, error) { return bob.Campaign(t.Context(), "election", "bob") })
		c.Kill(c.Leader())
		time.Sleep(10 * time.Second)
		if err := ann.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		hold := mustHold(t, next)
		time.Sleep(time.Second)
		mustRelease(t, hold)
		time.Sleep(time.Second)
		stop()
		observer.Wait()
		if got, want := fmt.Sprint(seen), `["" <nil> "ann" <nil> "bob" <nil> "" <nil> "" context canceled]`; got != want {
			t.Errorf("observed %s, want %s", got, want)
		}
	})
}

// endedContexts returns the contexts under which a deferred cleanup runs after a signal or a timeout.
func endedContexts(t *testing.T) map[string]func() context.Context {
	after := func(d time.Duration) context.Context {
		ctx, cancel := context.WithTimeout(t.Context(), d)
		t.Cleanup(cancel)
		return ctx
	}
	canceledAfter := func(d time.Duration) context.Context {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(d, cancel)
		synctest.Wait()
		return ctx
	}
	return map[string]func() context.Context{
		"canceled":           func() context.Context { return canceledAfter(0) },
		"canceled meanwhile": func() context.Context { return canceledAfter(time.Millisecond) },
		"expired":            func() context.Context { return after(0) },
		"about to expire":    func() context.Context { return after(time.Millisecond) },
	}
}

// distant is an Executor whose calls take a while to arrive, unless their context ends before.
type distant struct{ quorate.Executor }

func (d distant) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	select {
	case <-time.After(50 * time.Millisecond):
		return d.Executor.Execute(ctx, calls)
	case <-ctx.Done():
		return []quorate.Reply{{Err: quorate.Errorf(quorate.CodeUnavailable, "not sent")}}
	}
}

func TestCleanup_AfterItsContextHasEnded_PassesTheLockOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := quoratetest.NewLocal(t, service)
		for name, ended := range endedContexts(t) {
			for _, method := range []string{"Release", "Close"} {
				s := keep(t, distant{db})
				hold, err := s.TryLock(t.Context(), name+method)
				if err != nil {
					t.Fatal(err)
				}
				cleanup := hold.Release
				if method == "Close" {
					cleanup = s.Close
				}
				if err := cleanup(ended()); err != nil || len(holders(t, db, name+method)) > 0 {
					t.Errorf("%s under a context that is %s: %v; holders: %v", method, name, err, holders(t, db, name+method))
				}
			}
		}
	})
}

func TestCleanup_InAnOutage_IsBounded(t *testing.T) {
	inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
		n := c.Follower()
		s := keep(t, n)
		hold := mustHold(t, startLock(t.Context(), s))
		c.Cut(n)
		for _, cleanup := range []func(context.Context) error{hold.Release, s.Close} {
			for name, ended := range endedContexts(t) {
				began := time.Now()
				if err := cleanup(ended()); err == nil || time.Since(began) > 5*time.Second {
					t.Errorf("under a context that is %s: %v after %v", name, err, time.Since(began))
				}
			}
		}
	})
}
