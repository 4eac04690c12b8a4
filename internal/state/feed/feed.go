// Package feed answers the steps of watches: it reads the changes of a table from the log, and all its rows
// from a snapshot of the state.
//
// The rules it keeps: a page has whole entries, only those that were merged, and in their order. A watcher
// that is not in a step costs nothing, since the page tells it where to go on. Merging does not know of
// watchers, and they share what was decoded:
//
//	log.go      finds a revision in the log, and decodes the entries after it into blocks
//	cursor.go   collects the changes for one step, and completes values that were logged as patches
//	waiters.go  one goroutine passes new blocks to the steps that wait
//	pacer.go    delays watchers while they compete with writers
//	listing.go  pages of all rows
//	memory.go   charges a page to its caller while it is read
//	watchdog.go ends the steps that wait on a node that cannot serve
//
// A watcher has all rows that its user may read, and no others. So it gets a listing if those keys may have changed since the
// revision of its step. The log tells that, since a user is a key of the state: a step follows its user's key like its own keys.
//
// Its own tests need no cluster. The tests across restarts and partitions are in node/feed_watch_test.go:
//
//	go test ./node -run 'TestWatch_'
package feed

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/rangeindex"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/types/packed"
)

// Log is the log of a node.
type Log interface {
	// FirstIndex returns the index of the oldest entry; 0 if there is none.
	FirstIndex() uint64
	// HasAfter reports whether the log has an entry after an index, or is writing one.
	HasAfter(index uint64) bool
	// Entry returns an entry that the state reflects. Its Data is nil unless it is for the state machine. The
	// error is ErrGone if the log does not have it.
	Entry(ctx context.Context, index uint64) (statemachine.Entry, error)
}

// ErrGone says that changes cannot be read from the log. The watcher gets all rows instead.
var ErrGone = errors.New("the log does not have the changes")

// Feed serves the watches of one node.
type Feed struct {
	machine *statemachine.Machine
	log     Log
	fresh   func(ctx context.Context, age time.Duration) error
	// Each class of steps has waiters and blocks of its own, so that no other class delays it.
	paced, quiet, eager *waiters
	listings            *listings
	pacer               *pacer
	watchdog            *watchdog
}

// New returns the feed of a state and its log. Fresh waits until the state is no older than an age; 0 for one
// that reflects all acknowledged writes.
func New(machine *statemachine.Machine, log Log, memory share.Budget, fresh func(ctx context.Context, age time.Duration) error) *Feed {
	p := &pacer{machine: machine}
	f := &Feed{
		machine: machine, log: log, fresh: fresh, pacer: p, listings: newListings(machine),
		watchdog: newWatchdog(func() error { return nil }, freshMax),
		paced:    newWaiters(machine, log, memory), quiet: newWaiters(machine, log, memory), eager: newWaiters(machine, log, memory),
	}
	f.paced.rest = func(int) time.Duration { return p.rest() }
	f.quiet.rest = restIfUnwanted
	f.quiet.byKey = new(rangeindex.Index[*waiter])
	return f
}

// RequireHealth makes steps that wait for a change fail while health has been returning errors for two election
// timeouts, and 2 s at least. Health must not block. Call RequireHealth before the first step.
func (f *Feed) RequireHealth(health func() error, electionTimeout time.Duration) {
	f.watchdog = newWatchdog(health, max(2*electionTimeout, freshMax))
}

// Close releases the snapshots and ends the goroutine. Steps fail from then on.
func (f *Feed) Close() {
	f.paced.close()
	f.quiet.close()
	f.eager.close()
	f.listings.close()
	f.watchdog.close()
}

// Waiting returns the number of steps that wait for a change.
func (f *Feed) Waiting() int { return f.paced.count() + f.quiet.count() + f.eager.count() }

const (
	// ageMax is how old the state may be when an eager step begins to wait: clients keep caches by these steps.
	ageMax = 2 * time.Second
	// freshMax bounds the wait for a fresh state, unless the node can serve. It covers an election.
	freshMax = 2 * time.Second
	// readMax is how long a step that does not wait reads the log.
	readMax = time.Second
)

// Execute answers a call of a watch, which has been checked.
func (f *Feed) Execute(ctx context.Context, call *quorate.Call) quorate.Reply {
	memory := &reservation{account: bridge.Raw(call).Memory}
	defer memory.release()
	page, err := f.page(ctx, call, memory)
	if err == nil {
		page.Changes, err = f.machine.ChangesFor(call, page.Changes)
	}
	if err != nil {
		if _, ok := errors.AsType[*quorate.Error](err); !ok {
			err = quorate.Errorf(quorate.CodeUnavailable, "the watch was interrupted: %v", err)
		}
		return quorate.Reply{Err: err}
	}
	reply := quorate.Reply{Revision: page.Revision}
	reply.Value, reply.Err = packed.Of(page)
	memory.release()
	if !callreply.Hold(call, &reply) {
		return quorate.Reply{Err: callreply.ErrNoMemory}
	}
	return reply
}

func (f *Feed) page(ctx context.Context, call *quorate.Call, memory *reservation) (page watchstep.Page, err error) {
	basis := f.machine.StepBasis()
	step, keys, err := f.machine.ReadStep(call)
	if err != nil {
		return page, err
	}
	step.Eager = step.Eager && bridge.Raw(call).Address == "" // it is for the servers of this process
	listing := listingStep{keys: keys, turns: bridge.Raw(call).Turns, memory: memory}
	switch {
	case len(step.From) > 0:
		page, err = f.listings.next(step.After, step.From, listing)
	case step.After > 0:
		page, err = f.changes(ctx, &step, newCursor(&step, keys, bridge.Raw(call).Login, memory))
		if err == nil && f.machine.HasOlderRows(call, page.Changes) {
			err = ErrGone // this release cannot tell which fields of those rows are hidden
		}
	default:
		err = ErrGone
	}
	if errors.Is(err, ErrGone) {
		memory.release()
		if err = f.refresh(ctx, &step, 0); err == nil {
			page, err = f.listings.first(ctx, listing)
		}
	}
	if err != nil || f.machine.StepBasis() == basis {
		return page, err
	}
	// The page may have been written after the user lost a right, or after a migration began.
	if _, now, err := f.machine.ReadStep(call); err != nil || slices.Equal(now, keys) {
		return page, err
	}
	if page.Reset || len(step.From) > 0 {
		return page, quorate.Errorf(quorate.CodeUnavailable, "the rights of the user have changed")
	}
	return watchstep.Page{Revision: step.After}, nil // the next step finds the change of the user, and lists the rows
}

// refresh waits until the state is no older than an age.
func (f *Feed) refresh(ctx context.Context, step *watchstep.Step, age time.Duration) error {
	limit := f.watchdog.grace
	if step.Eager {
		limit = freshMax
	} else if f.watchdog.health() == nil {
		limit = max(limit, watchstep.StepWaitMax) // its links may be slow
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return f.fresh(ctx, age)
}

// changes returns the next changes for a new cursor.
func (f *Feed) changes(ctx context.Context, step *watchstep.Step, c *cursor) (watchstep.Page, error) {
	var err error
	if step.Wait <= 0 || step.After > f.machine.Meta().Revision {
		err = f.refresh(ctx, step, 0)
	} else if step.Eager {
		err = f.refresh(ctx, step, ageMax)
	}
	if err != nil {
		return watchstep.Page{}, err
	}
	state := f.machine.Meta()
	present := state.Revision
	if step.After > present {
		return watchstep.Page{}, ErrGone // it is a revision of another cluster
	}
	waiting, cancel := context.WithTimeout(ctx, min(max(step.Wait, readMax), watchstep.StepWaitMax))
	defer cancel()
	serving := context.Background()
	if step.Wait > 0 && !step.Eager {
		serving = f.watchdog.enter()
		defer f.watchdog.leave()
		defer context.AfterFunc(serving, cancel)()
	}
	if step.Unpaid > 0 {
		f.pacer.active.Add(1)
		defer f.pacer.active.Add(-1)
	}
	hold, paced := f.pacer.hold(step.Unpaid, present > step.After || f.log.HasAfter(state.Index))
	earliest := time.Now().Add(hold)
	var unpaid int64
	waiters := f.paced
	switch {
	case step.Eager:
		waiters = f.eager
	case paced:
		unpaid = f.pacer.pay(waiting, step.Unpaid)
	case step.Wait > 0:
		waiters = f.quiet
	}
	if !step.Eager && f.pacer.limitsRows() {
		c.rowsMax = pacedRowsMax
	}
	switch {
	case unpaid > 0:
	case step.Wait <= 0:
		err = c.readUpTo(waiting, waiters.blocks, present)
	default:
		err = waiters.follow(waiting, c, earliest)
	}
	if serving.Err() != nil {
		return watchstep.Page{}, context.Cause(serving)
	}
	if err == nil || errors.Is(err, waiting.Err()) {
		err = c.resolve(ctx, waiters.blocks)
	}
	if c.userChanged != 0 && c.userChanged <= present {
		// The user has changed before this step began, so its earlier rights are unknown. After a later change, page compares
		// the keys, and a new password does not disturb the watcher.
		return watchstep.Page{}, ErrGone
	}
	if err != nil {
		return watchstep.Page{}, err
	}
	page := watchstep.Page{Revision: c.revision, Current: c.revision >= present, Changes: c.encode(), Unpaid: unpaid}
	cost := len(c.rows)
	if c.isFull() || !page.Current && waiting.Err() != nil {
		cost += c.decoded // a watcher that catches up has decoded only what it would have shared by waiting
	}
	if cost > 0 && !step.Eager {
		page.Unpaid = int64(cost)
	}
	return page, ctx.Err()
}
