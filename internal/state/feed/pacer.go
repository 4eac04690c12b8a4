package feed

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// The intervals are for one processor. A page costs about 0.15 ms on its way to a client on the same machine, and a
// row 1 µs. So watchers get about a hundredth of a node while writers are busy.
const (
	pageInterval     = 4 * time.Millisecond
	busyPageInterval = 25 * time.Millisecond
	busyRowInterval  = 200 * time.Microsecond
	// pageBurst is how many pages are not delayed after a quiet time: a few changes for a thousand watchers.
	pageBurst = 4000
	// quietPageInterval is for the pages that quiet watchers get early: at most another 1.5 % of a node. Their hold for
	// each row is rowHoldMin, and doubles with each doublingPages beyond that rate, up to doublingsMax times.
	quietPageInterval           = 10 * time.Millisecond
	rowHoldMin                  = 100 * time.Microsecond
	doublingPages, doublingsMax = 256, 16
	// lingerMax bounds how long news are held back to fill a page.
	lingerMax = 4 * time.Second
	// It takes about 1 µs to look for the keys of a waiter in a block. The rest after that is restMin, and restEach or
	// busyRestEach for each waiter, up to restMax.
	restMin, restMax       = time.Millisecond, 500 * time.Millisecond
	restEach, busyRestEach = 20 * time.Microsecond, 500 * time.Microsecond
	// fewWatchers is how many watchers can follow at any rate of writes.
	fewWatchers = 8
	// pacedRowsMax is the number of rows at which a page ends if it has to be paid for.
	pacedRowsMax = 128
	// Writers are busy if entries have more than busyCalls transactions in the mean over sampleInterval: then
	// calls wait for each other.
	busyCalls      = 8
	sampleInterval = 50 * time.Millisecond
)

// pacer bounds what watchers cost.
//
// Pages: if there are too many, each watcher gets fewer and larger ones. That delays changes by seconds at most.
//
// Rows: while writers are busy, many watchers share a number of rows per second. Each waits for the rows of
// its last page before it gets the next, so only those with much to read fall behind. They read on from
// the log later.
//
// Quiet watchers are exempt from both. News is held back for a time for each row of the watcher's last page. If its rows
// arrive less often than that, its pages shrink to one row, and the hold is over before the next row. Otherwise its
// pages grow until the limits above apply. That time rises while there are too many early pages, so the busiest
// watchers lose the exemption first.
type pacer struct {
	machine *statemachine.Machine
	// active counts the steps of watchers whose last page had rows, and paying those of them that wait in pay.
	active, paying atomic.Int64

	// mu guards the fields below.
	mu                sync.Mutex
	pages, quietPages bucket
	// sample describes the state at the time sampled, and busy the interval before.
	sample  storage.Meta
	sampled time.Time
	busy    bool
}

func perProcessor(d time.Duration) time.Duration { return d / time.Duration(runtime.GOMAXPROCS(0)) }

// bucket counts the pages beyond a rate.
type bucket struct{ refilled time.Time }

func (b *bucket) take(interval time.Duration, owedMax int) {
	owed := max(time.Until(b.refilled), 0) + interval
	b.refilled = time.Now().Add(min(owed, time.Duration(owedMax)*interval))
}

func (b *bucket) owed(interval time.Duration) int {
	return int(max(time.Until(b.refilled), 0) / interval)
}

// notePage counts a page. An early one has used the exemption of quiet watchers.
func (p *pacer) notePage(early bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pages.take(perProcessor(pageInterval), 2*pageBurst)
	if early {
		p.quietPages.take(perProcessor(quietPageInterval), doublingPages*doublingsMax)
	}
}

// hold returns how long a step holds back news after a page with some rows, and whether its watcher is quiet.
func (p *pacer) hold(rows int64) (_ time.Duration, quiet bool) {
	if rows <= 0 {
		return 0, true
	}
	linger := p.linger()
	if linger == 0 || rows >= pacedRowsMax {
		return linger, rows < pacedRowsMax
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	doublings := p.quietPages.owed(perProcessor(quietPageInterval)) / doublingPages
	hold := time.Duration(rows) * rowHoldMin << min(doublings, doublingsMax)
	return min(hold, linger), hold < linger
}

// linger returns how long the step of an active watcher holds back news.
func (p *pacer) linger() time.Duration {
	busy := p.isBusy()
	p.mu.Lock()
	defer p.mu.Unlock()
	interval := perProcessor(pageInterval)
	if busy {
		interval = perProcessor(busyPageInterval)
	} else if p.pages.owed(interval) <= pageBurst {
		return 0
	}
	return min(time.Duration(p.active.Load())*interval, lingerMax)
}

// rest returns the pause after new entries were passed on to some waiters.
func (p *pacer) rest(waiters int) time.Duration {
	each := restEach
	if p.isBusy() {
		each = busyRestEach
	}
	return min(restMin+time.Duration(waiters)*each, restMax)
}

// limitsRows reports whether rows have to be paid for.
func (p *pacer) limitsRows() bool { return p.active.Load() > fewWatchers && p.isBusy() }

// pay waits for some rows while they are limited. It returns how many are left when ctx ends.
func (p *pacer) pay(ctx context.Context, rows int64) (unpaid int64) {
	p.paying.Add(1)
	defer p.paying.Add(-1)
	for rows > 0 && p.limitsRows() {
		interval := perProcessor(busyRowInterval) * time.Duration(p.paying.Load())
		paid := min(rows, max(1, int64(time.Second/interval)))
		if !backoff.Sleep(ctx, time.Duration(paid)*interval) {
			return rows
		}
		rows -= paid
	}
	return 0
}

func (p *pacer) isBusy() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.machine.Meta()
	// A pause of the writers, such as a slow sync, must not release all watchers at once.
	if since := time.Since(p.sampled); since >= sampleInterval && now.Index > p.sample.Index || since >= time.Second {
		p.busy = now.Revision-p.sample.Revision > busyCalls*(now.Index-p.sample.Index)
		p.sample, p.sampled = now, time.Now()
	}
	return p.busy
}
