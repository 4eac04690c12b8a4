package feed_test

import (
	"context"
	"fmt"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
)

// These costs are about what a node takes. Only syncTime needs no processor.
const (
	requestTime = 20 * time.Microsecond
	pageTime    = 30 * time.Microsecond
	executeTime = 200 * time.Microsecond
	syncTime    = time.Millisecond
)

// contended is a node on which watchers and writers take turns on one processor, in virtual time.
type contended struct {
	*node
	processor chan struct{}
	// delivered counts the rows that watchers have got, and late is the longest time that a row took.
	delivered atomic.Int64
	lateMu    sync.Mutex
	late      time.Duration
}

func (c *contended) compute(d time.Duration) {
	c.processor <- struct{}{}
	time.Sleep(d)
	<-c.processor
}

func (c *contended) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	c.compute(requestTime)
	defer c.compute(pageTime)
	return c.node.Execute(ctx, calls)
}

// withWatchers runs f while some watchers follow the whole table.
func withWatchers(t *testing.T, watchers int, f func(c *contended)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // the rates depend on it
	inBubble(t, func(t *testing.T, n *node) {
		c := &contended{node: n, processor: make(chan struct{}, 1)}
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		after := n.revision()
		for range watchers {
			running.Go(func() {
				for page := range table.Watch(ctx, c, after) {
					c.receive(page)
				}
			})
		}
		time.Sleep(time.Second)
		f(c)
	})
}

func (c *contended) receive(page changes) {
	if len(page.Rows) == 0 {
		return
	}
	c.delivered.Add(int64(len(page.Rows)))
	merged, _ := strconv.ParseInt(*page.Rows[0].Row, 10, 64)
	c.lateMu.Lock()
	defer c.lateMu.Unlock()
	c.late = max(c.late, time.Since(time.Unix(0, merged)))
}

// takeLate returns the longest time that a row has taken since the last call.
func (c *contended) takeLate() time.Duration {
	c.lateMu.Lock()
	defer c.lateMu.Unlock()
	late := c.late
	c.late = 0
	return late
}

// writeEntry commits some transactions. Each writes a row with the time of its merge.
func (c *contended) writeEntry(calls, rows int) {
	time.Sleep(pageTime) // the writer gets its last reply, while watchers queue up for the processor
	c.compute(executeTime)
	c.writing.Store(true)
	time.Sleep(syncTime)
	c.compute(requestTime)
	var batch []func(*quorate.Tx)
	for call := range calls {
		batch = append(batch, func(tx *quorate.Tx) {
			for row := range rows {
				table.Put(tx, fmt.Sprint(call, "/", row), fmt.Sprint(time.Now().UnixNano()))
			}
		})
	}
	c.writing.Store(false)
	c.write(batch...)
}

// writeFor commits entries without a pause, and returns their number.
func (c *contended) writeFor(d time.Duration, calls int) (entries int) {
	for end := time.Now().Add(d); time.Now().Before(end); entries++ {
		c.writeEntry(calls, 1)
	}
	return entries
}

// writeAtRate commits entries of one transaction at a rate.
func (c *contended) writeAtRate(entries, perSecond, rows int) {
	for range entries {
		next := time.Now().Add(time.Second / time.Duration(perSecond))
		c.writeEntry(1, rows)
		time.Sleep(time.Until(next))
	}
	synctest.Wait()
}

// While no write waits for the processor, a change takes only as long as its pages do.
func TestWatch_BetweenWrites_IsNotDelayed(t *testing.T) {
	for _, load := range []struct{ watchers, perSecond, rows int }{{100, 100, 1}, {1000, 10, 1}, {20, 300, 1}, {30, 50, 200}} {
		t.Run(fmt.Sprintf("%+v", load), func(t *testing.T) {
			withWatchers(t, load.watchers, func(c *contended) {
				entries := 8000 / load.watchers / (1 + load.rows/50)
				c.writeAtRate(entries, load.perSecond, load.rows)
				if late, most := c.takeLate(), time.Duration(load.watchers)*(pageTime+requestTime); late > most {
					t.Errorf("a change took %v, and its pages only %v", late, most)
				}
				if got, want := c.delivered.Load(), int64(entries*load.watchers*load.rows); got != want {
					t.Errorf("the watchers got %d of %d rows", got, want)
				}
			})
		})
	}
}

// Writers that never pause keep most of their rate, however many watchers follow their rows.
func TestWatch_Many_CannotStarveWriters(t *testing.T) {
	const window = time.Second
	alone := int(window / (pageTime + executeTime + syncTime + requestTime))
	for _, load := range []struct{ watchers, calls int }{{10, 1}, {100, 1}, {100, 16}, {1000, 1}} {
		t.Run(fmt.Sprintf("%+v", load), func(t *testing.T) {
			if load.watchers > 100 {
				testkit.Long(t)
			}
			withWatchers(t, load.watchers, func(c *contended) {
				c.writeFor(window, load.calls) // the debt builds up
				entries := c.writeFor(window, load.calls)
				if entries < alone*9/10 {
					t.Errorf("%d entries were written, and %d without watchers", entries, alone)
				}
			})
		})
	}
}

func TestWatch_AfterWritersPause_IsNotDelayed(t *testing.T) {
	const watchers = 100
	withWatchers(t, watchers, func(c *contended) {
		c.writeFor(time.Second, 1)
		c.writeAtRate(300, 100, 1)
		c.takeLate()
		c.writeAtRate(20, 100, 1)
		if late := c.takeLate(); late > watchers*(pageTime+requestTime) {
			t.Errorf("a change took %v", late)
		}
	})
}
