package batch_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/replication/batch"
	"github.com/quorate/quorate/internal/test/seeds"
)

// funcLog is a batch.Log whose entries a function executes. Each is committed a fixed time later.
type funcLog struct {
	execute    func(calls []quorate.Call) ([]quorate.Reply, error)
	entries    int
	commit     time.Duration
	unaccepted atomic.Bool
	// mustWait may decline to follow an entry.
	mustWait func() bool
	flights  chan outcome
}

type outcome struct {
	replies []quorate.Reply
	err     error
	due     time.Time
}

func (l *funcLog) start() *batch.Batcher {
	l.flights = make(chan outcome, l.entries)
	return batch.New(l)
}

// newBatcher returns a batcher with one entry in flight.
func newBatcher(execute func(calls []quorate.Call) ([]quorate.Reply, error)) *batch.Batcher {
	return (&funcLog{execute: execute, entries: 1}).start()
}

func (l *funcLog) Window() (int, time.Duration) {
	return l.entries, l.commit / time.Duration(l.entries)
}

func (l *funcLog) Accepted() bool { return !l.unaccepted.Load() }

func (l *funcLog) Submit(calls []quorate.Call, follows bool) (int, bool) {
	if follows && l.mustWait != nil && l.mustWait() {
		return 0, false
	}
	replies, err := l.execute(calls)
	l.flights <- outcome{replies, err, time.Now().Add(l.commit)}
	return len(replies), true
}

func (l *funcLog) Await() ([]quorate.Reply, error) {
	o := <-l.flights
	time.Sleep(time.Until(o.due))
	return o.replies, o.err
}

// A burst of calls does not fill the window: a call after it still finds room.
func TestBatcher_Window_SpreadsEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const commit, spacing = 40 * time.Millisecond, 10 * time.Millisecond
		l := new(raftLog)
		b := (&funcLog{execute: l.replicate, entries: 4, commit: commit}).start()
		defer b.Close()
		var callers sync.WaitGroup
		defer callers.Wait()
		for i := range 100 {
			callers.Go(func() {
				began := time.Now()
				mustSay(t, b.Do(t.Context(), calls(fmt.Sprint(i))), fmt.Sprint(i))
				if took := time.Since(began); took < commit || took > commit+spacing {
					t.Errorf("call %d took %v, want %v to %v", i, took, commit, commit+spacing)
				}
			})
			time.Sleep(time.Millisecond)
		}
	})
}

func TestBatcher_Window_FollowsOnlyAnAcceptedEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := new(raftLog)
		log := &funcLog{execute: l.replicate, entries: 4, commit: 40 * time.Millisecond}
		b := log.start()
		defer b.Close()
		log.unaccepted.Store(true)
		first, second := start(t.Context(), b, call("first")), start(t.Context(), b, call("second"))
		time.Sleep(25 * time.Millisecond)
		if seen := l.seen(); len(seen) != 1 {
			t.Errorf("an entry follows one that is not in the log: %v", seen)
		}
		log.unaccepted.Store(false)
		time.Sleep(10 * time.Millisecond)
		if seen := l.seen(); len(seen) != 2 {
			t.Errorf("no entry follows one that is in the log: %v", seen)
		}
		began := time.Now()
		if err := b.Settle(t.Context()); err != nil || time.Since(began) < 30*time.Millisecond {
			t.Errorf("Settle returns %v after %v, before the second entry is committed", err, time.Since(began))
		}
		mustSay(t, <-first, "first")
		mustSay(t, <-second, "second")
	})
}

// The wait for the sync of an entry does not grow with the time of its execution.
func TestBatcher_Window_FollowsSoonAfterALongExecution(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const executing, syncing = 80 * time.Millisecond, time.Millisecond
		l := new(raftLog)
		log := &funcLog{entries: 10, commit: 40 * time.Millisecond}
		log.execute = func(calls []quorate.Call) ([]quorate.Reply, error) {
			replies, err := l.replicate(calls)
			time.Sleep(executing)
			log.unaccepted.Store(true)
			time.AfterFunc(syncing, func() { log.unaccepted.Store(false) })
			return replies, err
		}
		b := log.start()
		defer b.Close()
		first, second := start(t.Context(), b, call("first")), start(t.Context(), b, call("second"))
		time.Sleep(executing + 3*syncing)
		if seen := l.seen(); len(seen) != 2 {
			t.Errorf("no entry follows one that is in the log: %v", seen)
		}
		mustSay(t, <-first, "first")
		mustSay(t, <-second, "second")
	})
}

// TestBatcher_Do_RandomCallers with several entries in flight.
func TestBatcher_Window_RandomCallers(t *testing.T) {
	for seed := range seeds.From(t, 3) {
		synctest.Test(t, func(t *testing.T) {
			l, rng := new(raftLog), rand.New(rand.NewPCG(seed, 0))
			log := &funcLog{entries: 6, commit: 6 * time.Millisecond, mustWait: func() bool { return rng.IntN(10) == 0 }}
			log.execute = func(calls []quorate.Call) ([]quorate.Reply, error) {
				if rng.IntN(4) == 0 {
					calls = calls[:1+rng.IntN(len(calls))]
				}
				if rng.IntN(8) == 0 {
					return refused(calls, quorate.Errorf(quorate.CodeUnavailable, "refused"))
				}
				return l.replicate(calls)
			}
			b := log.start()
			var callers sync.WaitGroup
			absent := make([][]string, 10)
			for id := range absent {
				callers.Go(func() {
					rng := rand.New(rand.NewPCG(seed, uint64(1000+id)))
					for round := range 15 {
						absent[id] = append(absent[id], oneRound(t, b, rng, fmt.Sprintf("%d.%d", id, round))...)
					}
				})
			}
			callers.Wait()
			b.Close()
			checkLog(t, seed, slices.Concat(l.seen()...), slices.Concat(absent...))
		})
	}
}

// Beside small calls, large ones get as much room as adds a quarter to a commit.
func TestBatcher_Limits_FollowMeasuredTimes(t *testing.T) {
	for _, c := range []struct {
		commit, perKiB time.Duration
		least, most    int // KiB of an entry
	}{
		{200 * time.Microsecond, 10 * time.Microsecond, 8, 17},
		{40 * time.Millisecond, 100 * time.Microsecond, 80, 110},
		{40 * time.Millisecond, 25 * time.Microsecond, 300, 410},
	} {
		synctest.Test(t, func(t *testing.T) {
			var bytes atomic.Int64
			const count = 110 // enough for two of the largest entries, so the queue always fills one
			answers := make([]quorate.Reply, count)
			b := (&funcLog{entries: 1, commit: c.commit, execute: func(calls []quorate.Call) ([]quorate.Reply, error) {
				size := 0
				for i := range calls {
					size += entry.CallSize(&calls[i])
				}
				bytes.Store(int64(size))
				time.Sleep(c.perKiB * time.Duration(size>>10))
				return answers[:len(calls)], nil
			}}).start()
			defer b.Close()
			ctx, cancel := context.WithCancel(t.Context())
			var callers sync.WaitGroup
			for i := range count {
				one := []quorate.Call{large(strings.Repeat("x", 4), min(i, 1)*8<<10)}
				callers.Go(func() {
					for b.Do(ctx, one)[0].Err == nil {
						time.Sleep(time.Microsecond) // until the next batch is closed
					}
				})
				if i == 0 {
					synctest.Wait() // the first entry has only the small call
				}
			}
			time.Sleep(16 * c.commit)
			if got := int(bytes.Load() >> 10); got < c.least || got > c.most {
				t.Errorf("with commits of %v and %v a KiB, an entry has %d KiB, want %d to %d", c.commit, c.perKiB, got, c.least, c.most)
			}
			cancel()
			callers.Wait()
		})
	}
}

// Callers of large values do not end up in one entry, however many they are, and none waits long for that.
func TestBatcher_Window_SharesLargeCalls(t *testing.T) {
	const entries, commit, rounds, callBytes = 12, 48 * time.Millisecond, 8, 64 << 10
	for _, count := range []int{32, 96} {
		synctest.Test(t, func(t *testing.T) {
			var largest atomic.Int64
			answers := make([]quorate.Reply, count)
			b := (&funcLog{entries: entries, commit: commit, execute: func(calls []quorate.Call) ([]quorate.Reply, error) {
				largest.Store(max(largest.Load(), int64(len(calls))))
				return answers[:len(calls)], nil
			}}).start()
			defer b.Close()
			one := []quorate.Call{large("x", callBytes)}
			for range rounds {
				b.Do(t.Context(), one) // so that the time of a commit is known
			}
			var took time.Duration
			for range 2 {
				var callers sync.WaitGroup
				began := time.Now()
				for range count {
					callers.Go(func() { b.Do(t.Context(), one) })
				}
				callers.Wait()
				took = time.Since(began)
			}
			if got, want := int(largest.Load()), 2*count/entries; got > want {
				t.Errorf("an entry has %d of %d calls, want at most %d", got, count, want)
			}
			if took > commit+commit*2/3 {
				t.Errorf("%d calls take %v with commits of %v", count, took, commit)
			}
		})
	}
}
