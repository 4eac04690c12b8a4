package node_test

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// purge is a trigger that deletes all obsolete rows, 100 in a run, once it is started.
type purge struct {
	// delay is added to each run that deletes.
	delay   time.Duration
	deleted atomic.Int64
}

var (
	obsoleteRows = quorate.NewTable[int64, string]("obsolete")
	purgeStarted = quorate.NewTable[string, bool]("purge")
)

func (p *purge) service(name string) *quorate.Service {
	return quorate.Define("purging", kv.Service, obsoleteRows, purgeStarted, quorate.Trigger(name, p.run))
}

func (p *purge) run(tx *quorate.Tx) error {
	if started, _ := purgeStarted.Get(tx, ""); !started {
		return nil
	}
	for key := range obsoleteRows.Keys(tx) {
		obsoleteRows.Delete(tx, key)
		if p.deleted.Add(1)%100 == 0 {
			time.Sleep(p.delay)
			break
		}
	}
	return nil
}

func mustWrite(t testing.TB, n *node.Node, write func(tx *quorate.Tx)) {
	t.Helper()
	if err := n.Update(t.Context(), func(tx *quorate.Tx) error { write(tx); return nil }); err != nil {
		t.Fatal(err)
	}
}

// putObsolete stores a multiple of 1,000 rows.
func putObsolete(t testing.TB, n *node.Node, rows int64) {
	for first := int64(0); first < rows; first += 1000 {
		mustWrite(t, n, func(tx *quorate.Tx) {
			for i := range int64(1000) {
				obsoleteRows.Put(tx, first+i, "an old version")
			}
		})
	}
}

func startPurge(tx *quorate.Tx) { purgeStarted.Put(tx, "", true) }

// singleWriterRate returns the writes per second of one caller.
func singleWriterRate(t testing.TB, n *node.Node, more func(written int) bool) float64 {
	began, written := time.Now(), 0
	for ; more(written); written++ {
		if _, err := quorate.Do(t.Context(), n, kv.Inc{Key: "writes"}); err != nil {
			t.Fatal(err)
		}
	}
	return float64(written) / time.Since(began).Seconds()
}

func TestJobs_FailingTrigger(t *testing.T) {
	for says, mistake := range map[string]struct {
		make  func() error
		retry time.Duration
	}{
		"cannot reap": {func() error { return errors.New("cannot reap" + strings.Repeat("!", 1<<16)) }, time.Second},
		"later":       {func() error { return quorate.Errorf(quorate.CodeUnavailable, "later") }, time.Second},
		"panicked":    {func() error { panic("secret") }, time.Second},
		"exited":      {func() error { runtime.Goexit(); return nil }, time.Second},
		"took longer": {func() error { time.Sleep(2 * time.Second); return nil }, time.Minute},
	} {
		inBubble(t, func(t *testing.T) {
			var repaired atomic.Bool
			other := new(purge)
			service := quorate.Define("purging", other.service("purge"), quorate.Trigger("broken", func(tx *quorate.Tx) error {
				if started, _ := purgeStarted.Get(tx, ""); started && !repaired.Load() {
					return mistake.make()
				}
				return nil
			}))
			c := startCensus(t, service, service, service)
			defer c.close()
			putObsolete(t, c.nodes[0], 1000)
			mustWrite(t, c.nodes[0], startPurge)
			time.Sleep(2500 * time.Millisecond)
			for _, n := range c.nodes {
				jobs := n.Status(t.Context()).Jobs
				if len(jobs) != 1 || jobs[0].Name != "broken" || !strings.Contains(jobs[0].Error, says) || len(jobs[0].Error) > 2000 {
					t.Errorf("%s: the jobs are %.200v", says, jobs)
				}
			}
			if got := other.deleted.Load(); got != 1000 {
				t.Errorf("%s: the other trigger has deleted %d rows", says, got)
			}
			repaired.Store(true)
			time.Sleep(mistake.retry)
			if jobs := c.nodes[c.follower()].Status(t.Context()).Jobs; jobs != nil {
				t.Errorf("%s: after the repair, the jobs are %.200v", says, jobs)
			}
			c.mustLog("trigger failed; retrying")
			c.mustLog("job has recovered")
		})
	}
}

func TestJobs_FailingIndex(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCensus(t, plainRelease)
		defer c.close()
		c.populate(1100)
		c.put(0, Relocate{ID: 1050, City: unplaceable})
		c.upgrade(0, emailRelease)
		c.mustShow(0, "[{city citizens filling 1000}]")
		const want = `[{index city filling 1000 `
		if got := fmt.Sprint(c.nodes[0].Status(t.Context()).Jobs); !strings.HasPrefix(got, want) || !strings.Contains(got, "1050") {
			t.Errorf("the jobs are %s", got)
		}
		c.put(0, Relocate{ID: 1050})
		c.mustShow(0, "[]")
		c.mustLog("job has recovered")
	})
}

// A trigger with a backlog leaves a writer half its rate, whether runs or commits take the time. Sessions do not wait.
func TestJobs_TriggerBacklog(t *testing.T) {
	const rows = 4000
	for _, test := range []struct {
		name  string
		delay time.Duration
	}{{"purge", 0}, {"purge", time.Millisecond}, {extension.SessionTrigger, time.Millisecond}} {
		inBubble(t, func(t *testing.T) {
			p := &purge{delay: test.delay}
			service := p.service(test.name)
			c := startCensus(t, service, service, service)
			defer c.close()
			c.delayLinks(500 * time.Microsecond)
			leader := c.nodes[c.leader()]
			putObsolete(t, leader, rows)
			before := singleWriterRate(t, leader, func(written int) bool { return written < 20 })
			mustWrite(t, leader, startPurge)
			began := time.Now()
			during := singleWriterRate(t, leader, func(written int) bool { return p.deleted.Load() < rows && written < 1000 })
			switch took := time.Since(began); {
			case p.deleted.Load() < rows:
				t.Errorf("%v: the writer has starved the trigger", test)
			case test.name == extension.SessionTrigger && took > 2*rows/100*test.delay:
				t.Errorf("the trigger of sessions took %v", took)
			case test.name != extension.SessionTrigger && during <= before/2:
				t.Errorf("%v: %.0f writes a second, and %.0f before", test, during, before)
			}
		})
	}
}

// BenchmarkTriggerBacklog compares the rate of a single writer while a trigger deletes rows with the mean of its rates
// before and afterwards, on three nodes with real disks. The share that it keeps must be at least 0.5.
func BenchmarkTriggerBacklog(b *testing.B) {
	for _, rows := range []int64{20_000, 200_000} {
		b.Run(fmt.Sprint("rows=", rows), func(b *testing.B) {
			p := new(purge)
			leader, _ := threeOnDiskWith(b, p.service("purge"))
			control := func(written int) bool { return written < 1000 }
			var alone, during float64
			var deleting time.Duration
			for b.Loop() {
				mustWrite(b, leader, func(tx *quorate.Tx) { purgeStarted.Delete(tx, "") })
				putObsolete(b, leader, rows)
				p.deleted.Store(0)
				alone += singleWriterRate(b, leader, control) / 2
				began := time.Now()
				mustWrite(b, leader, startPurge)
				during += singleWriterRate(b, leader, func(int) bool { return p.deleted.Load() < rows })
				deleting += time.Since(began)
				alone += singleWriterRate(b, leader, control) / 2
			}
			b.ReportMetric(during/alone, "kept")
			b.ReportMetric(during/float64(b.N), "writes/s")
			b.ReportMetric(float64(rows)*float64(b.N)/deleting.Seconds(), "rows/s")
		})
	}
}
