package feed

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// Watchers get about a twenty-fifth of the processors when they compete with writers. The intervals are 25 times
// what a page and a row cost on their way to a client on the same machine, and are divided by the processors.
const (
	pageInterval = 4 * time.Millisecond
	rowInterval  = 50 * time.Microsecond
	// pageBurst is how many pages are not delayed after a quiet time: a few changes for a thousand watchers.
	pageBurst = 4000
	// lingerMax bounds how long news are held back to fill a page.
	lingerMax = 4 * time.Second
	// fewWatchers is how many watchers can follow at any rate of writes.
	fewWatchers = 8
	// Writers are busy if entries have at least busyCalls transactions in the mean over sampleInterval: then
	// calls wait for each other.
	busyCalls      = 8
	sampleInterval = 250 * time.Millisecond
)

// pacer bounds what watchers cost.
//
// Pages: if there are too many, each watcher gets fewer and larger ones. That delays changes by seconds at most.
//
// Rows: while writers are busy, many watchers share a number of rows per second. Each waits for the rows of
// its last page before it gets the next, so only those with much to read fall behind. They read on from
// the log later.
type pacer struct {
	machine *statemachine.Machine
	// paying and lingering count the steps in pay, and between linger and its done.
	paying, lingering atomic.Int64

	// mu guards the fields below.
	mu sync.Mutex
	// refilled is when the bucket of pages is full again.
	refilled time.Time
	// sample describes the state at the time sampled, and busy the interval before.
	sample  storage.Meta
	sampled time.Time
	busy    bool
}

func perProcessor(d time.Duration) time.Duration { return d / time.Duration(runtime.GOMAXPROCS(0)) }

// notePage counts a page.
func (p *pacer) notePage() {
	p.mu.Lock()
	defer p.mu.Unlock()
	interval := perProcessor(pageInterval)
	owed := max(time.Until(p.refilled), 0) + interval
	p.refilled = time.Now().Add(min(owed, 2*pageBurst*interval))
}

// linger returns how long a step that has begun to wait must hold back news, and a function to call when it
// ends. Only a watcher whose last page had rows does so.
func (p *pacer) linger(hadRows bool) (d time.Duration, done func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	interval := perProcessor(pageInterval)
	if !hadRows {
		return 0, func() {}
	}
	if count := p.lingering.Add(1); time.Until(p.refilled) > pageBurst*interval {
		d = min(time.Duration(count)*interval, lingerMax)
	}
	return d, func() { p.lingering.Add(-1) }
}

// pay waits for some rows while writers are busy. It returns how many are left when ctx ends.
func (p *pacer) pay(ctx context.Context, rows int64) (unpaid int64) {
	if rows <= 0 {
		return 0
	}
	p.paying.Add(1)
	defer p.paying.Add(-1)
	for rows > 0 && p.isBusy() {
		watchers := p.paying.Load() + p.lingering.Load()
		if watchers <= fewWatchers {
			break
		}
		interval := perProcessor(rowInterval) * time.Duration(p.paying.Load())
		paid := min(rows, max(1, int64(time.Second/interval)))
		select {
		case <-time.After(time.Duration(paid) * interval):
			rows -= paid
		case <-ctx.Done():
			return rows
		}
	}
	return 0
}

func (p *pacer) isBusy() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.sampled) >= sampleInterval {
		now := p.machine.Meta()
		p.busy = now.Revision-p.sample.Revision > busyCalls*(now.Index-p.sample.Index)
		p.sample, p.sampled = now, time.Now()
	}
	return p.busy
}
