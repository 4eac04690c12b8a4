package api_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sample/pile"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/quoratetest"
)

// taken is the answer to a call that waits.
type taken struct {
	item     string
	revision uint64
	err      error
}

// startTake begins a call that waits for up to a minute, and returns once it does.
func startTake(ctx context.Context, on quorate.Executor, take pile.Take, options ...quorate.Option) <-chan taken {
	answer := make(chan taken, 1)
	go func() {
		var got taken
		got.item, got.err = quorate.Do(ctx, on, take, append([]quorate.Option{quorate.Wait(time.Minute), quorate.RevisionInto(&got.revision)}, options...)...)
		answer <- got
	}()
	time.Sleep(50 * time.Millisecond)
	return answer
}

func push(t *testing.T, on quorate.Executor, name string, items ...string) (revision uint64) {
	t.Helper()
	if _, err := quorate.Do(t.Context(), on, pile.Push{Pile: name, Items: items}, quorate.RevisionInto(&revision)); err != nil {
		t.Fatal(err)
	}
	return revision
}

func mustTake(t *testing.T, answer <-chan taken, want string) taken {
	t.Helper()
	got := <-answer
	if got.err != nil || got.item != want {
		t.Errorf("a waiter got %q, %v, want %q", got.item, got.err, want)
	}
	return got
}

func mustRemain(t *testing.T, on quorate.Executor, name, want string) {
	t.Helper()
	if got, err := quorate.Ask(t.Context(), on, pile.Peek{Pile: name}); err != nil || got != want {
		t.Errorf("the first item is %q, %v, want %q", got, err, want)
	}
}

// inCluster3 runs a test with three nodes whose leader has opened its term to waiters.
func inCluster3(t *testing.T, test func(t *testing.T, c *quoratetest.Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, pile.Service, 3)
		time.Sleep(time.Second)
		test(t, c)
	})
}

func TestWait_InOrderThroughAllNodes(t *testing.T) {
	inCluster3(t, func(t *testing.T, c *quoratetest.Cluster) {
		var answers []<-chan taken
		var items []string
		for i := range 9 {
			// Some share a line, and some have their own.
			answers = append(answers, startTake(t.Context(), c.All()[i%3], pile.Take{Pile: "p", Note: strconv.Itoa(i % 2 * i)}))
			items = append(items, strconv.Itoa(i))
		}
		entries := c.Leader().Node().Status(t.Context()).AppliedIndex
		pushed := push(t, c, "p", items[:8]...)
		for i, answer := range answers[:8] {
			if got := mustTake(t, answer, items[i]); got.revision != pushed+uint64(i)+1 {
				t.Errorf("waiter %d ran at revision %d, and the push at %d", i, got.revision, pushed)
			}
		}
		if entries = c.Leader().Node().Status(t.Context()).AppliedIndex - entries; entries != 1 {
			t.Errorf("the push and its waiters took %d log entries, want 1", entries)
		}
		push(t, c, "p", items[8])
		mustTake(t, answers[8], items[8])
	})
}

func TestWait_OrderSurvivesTheLeader(t *testing.T) {
	faults := map[string]func(c *quoratetest.Cluster, n *quoratetest.Node){
		"kill": (*quoratetest.Cluster).Kill,
		"stop": (*quoratetest.Cluster).Stop,
		"cut":  func(c *quoratetest.Cluster, n *quoratetest.Node) { c.Cut(n) },
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			inCluster3(t, func(t *testing.T, c *quoratetest.Cluster) {
				old := c.Leader()
				others := slices.DeleteFunc(slices.Clone(c.All()), func(n *quoratetest.Node) bool { return n == old })
				var answers []<-chan taken
				var items []string
				for i := range 8 {
					answers = append(answers, startTake(t.Context(), others[i%2], pile.Take{Pile: "p"}))
					items = append(items, strconv.Itoa(i))
				}
				fault(c, old)
				push(t, c.Leader(), "p", append(items, "last")...) // as the waiters return
				for i, answer := range answers {
					mustTake(t, answer, items[i])
				}
				mustRemain(t, c, "p", "last")
			})
		})
	}
}

func TestWait_CostsNoRunsAndNoEntries(t *testing.T) {
	inCluster3(t, func(t *testing.T, c *quoratetest.Cluster) {
		var answers []<-chan taken
		for i := range 20 {
			answers = append(answers, startTake(quorate.WithCaller(t.Context(), fmt.Sprint("worker", i)), c, pile.Take{Pile: "p"}))
		}
		runs, entries := pile.Runs.Load(), c.Leader().Node().Status(t.Context()).AppliedIndex
		time.Sleep(30 * time.Second)
		if now := c.Leader().Node().Status(t.Context()).AppliedIndex; now != entries {
			t.Errorf("idle waiters caused %d log entries", now-entries)
		}
		for _, name := range []string{"o", "p\x00", "pp", "q"} {
			push(t, c, name, "unrelated")
		}
		if woken := pile.Runs.Load() - runs; woken != 0 {
			t.Errorf("time and unrelated writes caused %d runs", woken)
		}
		push(t, c, "p", "one")
		mustTake(t, answers[0], "one")
		if woken := pile.Runs.Load() - runs; woken != 2 {
			t.Errorf("one item caused %d runs, want 2: one takes it, and one finds none for the whole line", woken)
		}
		for _, answer := range answers[1:] {
			if got := <-answer; !errors.Is(got.err, pile.ErrEmpty) || quorate.OutcomeUnknown(got.err) {
				t.Errorf("after its wait, a caller got %+v", got)
			}
		}
	})
}

// Calls with the same arguments do not share a line if the operation tells their callers apart.
func TestWait_CallerDecides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := quoratetest.NewLocal(t, pile.Service)
		ann := startTake(quorate.WithCaller(t.Context(), "ann"), db, pile.Take{})
		bob := startTake(quorate.WithCaller(t.Context(), "bob"), db, pile.Take{})
		push(t, db, "bob", "for bob")
		mustTake(t, bob, "for bob")
		push(t, db, "ann", "for ann")
		mustTake(t, ann, "for ann")
	})
}

func TestWait_GoneCallerTakesNothing(t *testing.T) {
	ways := map[string]func(c *quoratetest.Cluster, n *quoratetest.Node, cancel func()){
		"canceled": func(_ *quoratetest.Cluster, _ *quoratetest.Node, cancel func()) { cancel() },
		"stopped":  func(c *quoratetest.Cluster, n *quoratetest.Node, _ func()) { c.Stop(n) },
		"cut": func(c *quoratetest.Cluster, n *quoratetest.Node, cancel func()) {
			c.Cut(n)
			cancel()
			time.Sleep(2 * time.Second)
		},
	}
	for name, leave := range ways {
		for _, role := range []string{"leader", "follower"} {
			t.Run(name+" "+role, func(t *testing.T) {
				inCluster3(t, func(t *testing.T, c *quoratetest.Cluster) {
					n := c.Leader()
					if role == "follower" {
						n = c.Follower()
					}
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					answer := startTake(ctx, n, pile.Take{Pile: "p"})
					leave(c, n, cancel)
					got := <-answer
					if quorate.CodeOf(got.err) != quorate.CodeUnavailable {
						t.Errorf("the caller got %+v", got)
					}
					if name == "canceled" && (quorate.OutcomeUnknown(got.err) || !errors.Is(got.err, context.Canceled)) {
						t.Errorf("the caller got %v, want a sure context.Canceled", got.err)
					}
					push(t, c.Leader(), "p", "item")
					time.Sleep(time.Second)
					mustRemain(t, c.Leader(), "p", "item")
				})
			})
		}
	}
}

func TestWait_OnlyTheLastAnswerIsRemembered(t *testing.T) {
	inCluster3(t, func(t *testing.T, c *quoratetest.Cluster) {
		ctx, cancel := context.WithCancel(t.Context())
		left := startTake(ctx, c.Follower(), pile.Take{Pile: "p"}, quorate.Once("a"))
		cancel()
		<-left
		first := startTake(t.Context(), c.Follower(), pile.Take{Pile: "p"}, quorate.Once("a"))
		twin := startTake(t.Context(), c.Leader(), pile.Take{Pile: "p"}, quorate.Once("a"))
		push(t, c, "p", "1", "2")
		mustTake(t, first, "1")
		mustTake(t, twin, "1")
		mustTake(t, startTake(t.Context(), c, pile.Take{Pile: "p"}, quorate.Once("a")), "1")
		mustRemain(t, c, "p", "2")

		for range 2 {
			if got := <-startTake(t.Context(), c, pile.Take{Pile: "q"}, quorate.Once("b")); !errors.Is(got.err, pile.ErrEmpty) {
				t.Errorf("a wait that has run out gets %+v", got)
			}
			push(t, c, "q", "late")
		}
	})
}

func TestWait_EndsBeforeTheDeadline(t *testing.T) {
	inCluster3(t, func(t *testing.T, c *quoratetest.Cluster) {
		for _, n := range c.All() {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			began := time.Now()
			_, err := quorate.Do(ctx, n, pile.Take{Pile: "p"}, quorate.Wait(time.Minute))
			if !errors.Is(err, pile.ErrEmpty) || ctx.Err() != nil || time.Since(began) < 9*time.Second {
				t.Errorf("got %v after %v", err, time.Since(began))
			}
			cancel()
		}
	})
}

func TestWait_QueriesAndTimes(t *testing.T) {
	inCluster3(t, func(t *testing.T, c *quoratetest.Cluster) {
		seen := make(chan string, len(c.All()))
		for _, n := range c.All() {
			go func() {
				item, err := quorate.Ask(t.Context(), n, pile.Peek{Pile: "p"}, quorate.Wait(time.Minute))
				seen <- fmt.Sprint(item, err)
			}()
		}
		answer := startTake(t.Context(), c.Follower(), pile.Take{Pile: "p", NotBefore: time.Now().Add(20 * time.Second)})
		began := time.Now()
		push(t, c, "p", "item")
		for range c.All() {
			if got := <-seen; got != "item<nil>" {
				t.Errorf("a query got %s", got)
			}
		}
		c.Stop(c.Leader()) // the next leader learns the time too
		if got := <-answer; got.item != "item" || time.Since(began).Round(time.Second) != 20*time.Second {
			t.Errorf("got %+v after %v", got, time.Since(began))
		}
	})
}

func TestWait_Refusals(t *testing.T) {
	db := quoratetest.NewLocal(t, pile.Service)
	if _, err := quorate.Do(t.Context(), db, pile.Take{Pile: "p"}); !errors.Is(err, pile.ErrEmpty) {
		t.Errorf("without Wait: got %v", err)
	}
	if _, err := quorate.Do(t.Context(), db, pile.Take{Pile: "p"}, quorate.Wait(quorate.WaitMax+1)); quorate.CodeOf(err) != quorate.CodeInvalid {
		t.Errorf("over the limit: got %v", err)
	}
	waits, _ := pile.Service.Call(pile.Take{Pile: "p"}, quorate.Wait(time.Minute))
	pushes, _ := pile.Service.Call(pile.Push{Pile: "p", Items: []string{"a"}})
	if replies := db.Execute(t.Context(), []quorate.Call{pushes, waits}); replies[0].Err != nil || quorate.CodeOf(replies[1].Err) != quorate.CodeInvalid {
		t.Errorf("among other calls: got %+v", replies)
	}
}

// sweeper is a service whose trigger moves the items of the pile "in" to "out", each 10 s after the last.
func sweeper(fail *atomic.Bool) *quorate.Service {
	next := quorate.NewTable[string, time.Time]("next")
	return quorate.Define("sweeper", pile.Service, next, quorate.Trigger("sweep", func(tx *quorate.Tx) error {
		at, _ := next.Get(tx, "")
		item, err := pile.Take{Pile: "in", NotBefore: at}.Apply(tx)
		if err != nil {
			return err
		}
		if fail.Load() {
			panic("broken")
		}
		next.Put(tx, "", tx.Now().Add(10*time.Second))
		_, err = pile.Push{Pile: "out", Items: []string{item}}.Apply(tx)
		return err
	}))
}

func TestTrigger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fail atomic.Bool
		c := quoratetest.NewCluster(t, sweeper(&fail), 3)
		time.Sleep(5 * time.Second)
		before := c.Leader().Node().Status(t.Context()).Revision
		if first := push(t, c, "other", "x"); first != before+1 || push(t, c, "other", "y") != first+1 {
			t.Errorf("an idle trigger has used revisions: the first write after %d has %d", before, first)
		}
		began := time.Now()
		push(t, c, "in", "0", "10", "20")
		for _, want := range []string{"0", "10", "20"} {
			mustTake(t, startTake(t.Context(), c, pile.Take{Pile: "out"}), want)
			if after := time.Since(began).Truncate(time.Second); fmt.Sprint(after) != want+"s" {
				t.Errorf("item %s came after %v", want, after)
			}
			if want == "10" {
				continue
			}
			old := c.Leader() // no caller wakes the next one
			c.Stop(old)
			c.Start(old)
			time.Sleep(5 * time.Second)
		}
		fail.Store(true)
		push(t, c, "in", "again")
		time.Sleep(time.Minute)
		mustRemain(t, c, "in", "again")
		fail.Store(false)
		time.Sleep(2 * time.Second)
		mustRemain(t, c, "out", "again")
	})
}

// A new leader runs a trigger that names a time, even if nothing is written.
func TestTrigger_OnAnIdleCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, sweeper(new(atomic.Bool)), 3)
		push(t, c, "in", "a", "b", "c")
		c.Kill(c.Leader())
		time.Sleep(15 * time.Second)
		mustRemain(t, c, "in", "c")
	})
}

// Exported rows are stored in many transactions, between which the state is not consistent.
func TestTrigger_NotWhileRowsAreRestored(t *testing.T) {
	var runs atomic.Int64
	service := quorate.Define("test", quorate.NewTable[string, bool]("rows"), quorate.Trigger("count", func(*quorate.Tx) error {
		runs.Add(1)
		return nil
	}))
	config := node.Config{Dir: t.TempDir(), Peer: "127.0.0.1:7302", CallTimeout: testkit.Timeout}
	rows := `{"revision":1}` + "\n" + `{"table":"rows","key":"k","row":true}` + "\n"
	if _, err := node.Restore(service, config, strings.NewReader(rows)); err != nil || runs.Load() > 0 {
		t.Errorf("the trigger ran %d times in a restore with the error %v", runs.Load(), err)
	}
}
