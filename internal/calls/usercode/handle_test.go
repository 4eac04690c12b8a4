package usercode_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/quoratetest"
)

// transactions has each way to run cluster.apply.
var transactions = map[string]func(c *cluster) error{
	"command":              func(c *cluster) error { return errorOf(quorate.Do(within(c.t, time.Minute), c.follower(), command{})) },
	"Update on the leader": func(c *cluster) error { return c.leader().Update(within(c.t, time.Minute), c.apply) },
	"Update on a follower": func(c *cluster) error { return c.follower().Update(within(c.t, time.Minute), c.apply) },
	"TXN": func(c *cluster) error {
		call, err := service.ParseCall("TXN", []byte(`{"then":[{"command":{}}]}`))
		c.must(err)
		call.Caller = "ann"
		return c.leader().Execute(c.t.Context(), []quorate.Call{call})[0].Err
	},
}

func eachTransaction(t *testing.T, test func(t *testing.T, c *cluster, run func() error)) {
	for name, run := range transactions {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, 0, func(t *testing.T, c *cluster) { test(t, c, func() error { return run(c) }) })
		})
	}
}

// keep returns a function that uses a view and its iterators, and counts the rows that it finds.
func keep(view *quorate.View) func() int {
	rows, indexed := counts.Range(view), byCount.Backward(view)
	next, stop := iter.Pull(counts.Keys(view))
	next()
	return func() int {
		defer stop()
		n, _ := counts.Get(view, "first")
		key, _ := next()
		return int(n) + len(key) + len(maps.Collect(rows)) + len(maps.Collect(indexed)) + len(maps.Collect(counts.Range(view)))
	}
}

func aside(f func()) {
	var group sync.WaitGroup
	group.Go(f)
	group.Wait()
}

// isUpdate reports whether a test of eachTransaction runs the function of an Update.
func isUpdate(t *testing.T) bool { return strings.Contains(t.Name(), "/Update") }

// refusesLateUse reports whether use panics because its call has ended.
func refusesLateUse(use func()) (refused bool) {
	defer func() { refused = strings.Contains(fmt.Sprint(recover()), "the call has ended") }()
	use()
	return false
}

func TestUpdateAndView_LateUse_Panics(t *testing.T) {
	withCluster(t, 3, 0, func(t *testing.T, c *cluster) {
		for _, db := range []quorate.DB{c.leader(), c.follower(), quoratetest.NewLocal(t, service)} {
			for _, result := range []error{nil, errors.New("not now")} {
				var tx *quorate.Tx
				var view, inner *quorate.View
				var rows, indexed iter.Seq2[string, int64]
				_ = db.Update(t.Context(), func(own *quorate.Tx) error {
					tx, rows = own, counts.Range(own)
					return cmp.Or(db.View(own.Context(), func(own *quorate.View) error { inner = own; return nil }), result)
				})
				_ = db.View(t.Context(), func(own *quorate.View) error { view, indexed = own, byCount.Range(own); return result })
				for name, use := range map[string]func(){
					"Put": func() { counts.Put(tx, "late", 1) }, "Get": func() { counts.Get(view, "first") }, "Count": func() { byCount.Count(inner) },
					"Range": func() { _ = maps.Collect(rows) }, "Range of an index": func() { _ = maps.Collect(indexed) },
				} {
					for _, attempt := range []string{"first", "second"} {
						if !refusesLateUse(use) {
							t.Errorf("%T, after %v: the %s late %s does not panic", db, result, attempt, name)
						}
					}
				}
			}
			// A function that gives up cannot wait for its goroutines.
			ctx, cancel := context.WithCancel(t.Context())
			var left *quorate.View
			_ = db.View(ctx, func(view *quorate.View) error { left = view; cancel(); return ctx.Err() })
			if refusesLateUse(func() { counts.Get(left, "first") }) {
				t.Errorf("%T: a goroutine of a canceled View would end the process", db)
			}
		}
	})
}

func TestTx_LateUse_HasNoEffect(t *testing.T) {
	eachTransaction(t, func(t *testing.T, c *cluster, run func() error) {
		if isUpdate(t) {
			return // see TestUpdateAndView_LateUse_Panics
		}
		var kept *quorate.Tx
		var read func() int
		c.apply = func(tx *quorate.Tx) error {
			counts.Put(tx, "second", 1)
			kept, read = tx, keep(&tx.View)
			return nil
		}
		c.must(run())
		useLate := func() {
			counts.Add(kept, "late", 1)
			counts.Put(kept, "late", 1)
			counts.Delete(kept, "first")
			if err := kept.Savepoint(func() error { return nil }); read() != 0 || !strings.Contains(fmt.Sprint(err), "the call has ended") {
				t.Errorf("a late use finds rows, or Savepoint returns %v", err)
			}
		}
		useLate()
		c.apply = func(tx *quorate.Tx) error {
			aside(useLate)
			counts.Put(tx, "next", 1)
			return nil
		}
		c.must(run())
		c.apply = func(*quorate.Tx) error {
			useLate()
			return nil
		}
		if err := run(); !strings.Contains(fmt.Sprint(err), "the call has ended") {
			t.Errorf("a call that uses the kept Tx returns %v", err)
		}
		if got := fmt.Sprint(c.count("late"), c.count("first"), c.count("next")); got != "0 1 1" {
			t.Errorf("the counters are %s", got)
		}
		c.expect(stats.Mistakes{LateUses: 1}, "after its call has ended", "user=ann", "handle_test.go")
	})
}

func TestQuery_LateUse_FindsNothing(t *testing.T) {
	withCluster(t, 1, 0, func(t *testing.T, c *cluster) {
		var kept []func() int
		c.read = func(view *quorate.View) error {
			kept = append(kept, keep(view))
			return nil
		}
		trigger := quorate.Trigger("keep", func(tx *quorate.Tx) error { return c.read(&tx.View) })
		for _, db := range []quorate.DB{c.leader(), quoratetest.NewLocal(t, quorate.Define("local", service, trigger))} {
			c.must(errorOf(quorate.Do(t.Context(), db, add{Key: "second"})))
			c.must(errorOf(quorate.Ask(t.Context(), db, query{})))
		}
		for i, read := range kept {
			if n := read(); n != 0 {
				t.Errorf("view %d finds %d", i, n)
			}
		}
		c.expect(stats.Mistakes{LateUses: 1}, "operation=QUERY")
	})
}

// Each write that reports success is committed with its index entry, and no other write is.
func TestTx_GoroutineRacesWithTheEnd(t *testing.T) {
	eachTransaction(t, func(t *testing.T, c *cluster, run func() error) {
		for range 20 {
			var racing sync.WaitGroup
			var last int64
			c.apply = func(tx *quorate.Tx) error {
				racing.Wait() // for an earlier run
				begun := make(chan struct{})
				racing.Go(func() {
					last = counts.Add(tx, "raced", 1)
					close(begun)
					refused := refusesLateUse(func() {
						for range 200 {
							last = max(last, counts.Add(tx, "raced", 1))
						}
					})
					if refused && !isUpdate(t) {
						t.Error("a goroutine of an operation would end the node")
					}
				})
				<-begun
				counts.Add(tx, "first", 1)
				return nil
			}
			c.must(run())
			racing.Wait()
			c.must(c.leader().View(t.Context(), func(view *quorate.View) error {
				if rows := maps.Collect(byCount.Range(view)); rows["raced"] != last {
					return fmt.Errorf("the index has %v, and the last sum was %d", rows, last)
				}
				return nil
			}))
		}
	})
}

func TestTx_FailureOnAnotherGoroutine_FailsTheCall(t *testing.T) {
	eachTransaction(t, func(t *testing.T, c *cluster, run func() error) {
		c.apply = func(tx *quorate.Tx) error {
			counts.Add(tx, "first", 1)
			aside(func() { counts.Add(tx, "first", math.MaxInt64) })
			return nil
		}
		wantCode(t, run(), quorate.CodeOverflow)
		c.apply = func(tx *quorate.Tx) error {
			go tx.Savepoint(func() error {
				counts.Add(tx, "first", 1)
				c.hang()
				return errors.New("undo")
			})
			time.Sleep(time.Millisecond)
			return nil
		}
		wantCode(t, run(), quorate.CodeFailed)
		if n := c.count("first"); n != 1 {
			t.Errorf("the counter is %d", n)
		}
	})
}

// The failure of the first savepoint would undo the write of the second one, which succeeds.
func TestTx_OverlappingSavepoints_FailTheCall(t *testing.T) {
	withCluster(t, 1, 0, func(t *testing.T, c *cluster) {
		wantCode(t, c.leader().Update(t.Context(), func(tx *quorate.Tx) error {
			var second sync.WaitGroup
			defer second.Wait()
			defer c.release()
			_ = tx.Savepoint(func() error {
				second.Go(func() {
					_ = tx.Savepoint(func() error {
						counts.Add(tx, "second", 1)
						c.hang()
						return nil
					})
				})
				time.Sleep(time.Millisecond)
				return errors.New("undo")
			})
			return nil
		}), quorate.CodeFailed)
	})
}

// The log has each panic once, whether or not the command around it continues.
func TestDoIn_Panic_IsLoggedOnce(t *testing.T) {
	withCluster(t, 1, 0, func(t *testing.T, c *cluster) {
		c.read = func(*quorate.View) error { panic("a mistake") }
		c.apply = func(tx *quorate.Tx) error { return errorOf(quorate.AskIn(tx, query{})) }
		wantCode(t, errorOf(quorate.Do(t.Context(), c.leader(), command{})), quorate.CodePanicked)
		c.must(c.leader().Update(t.Context(), func(tx *quorate.Tx) error {
			wantCode(t, tx.Savepoint(func() error { return c.apply(tx) }), quorate.CodePanicked)
			return nil
		}))
		c.expect(stats.Mistakes{Panics: 2}, "operation=QUERY", "a mistake")
	})
}
