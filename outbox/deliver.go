package outbox

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/core"
)

// A delivery lasts for one term. A watch tells it the row keys of the messages: see lanes.go. One goroutine then repeats a round: it
// looks up the first message of some keys in one View, passes those to the senders (senders.go), and deletes the messages that they
// have delivered in one Update.
//
// It keeps one rule: a key has at most one message between that read and the commit of its deletion. So the table alone says what
// comes next, and a new leader needs nothing else. The Update has the fence of RunOnLeader, so a deposed leader deletes nothing.

// Node is a *node.Node. It is an interface so that a package which declares an outbox does not link a node.
type Node interface {
	quorate.DB
	RunOnLeader(ctx context.Context, run func(ctx context.Context, term uint64) error) error
}

// Option changes how Deliver works.
type Option func(*settings)

type settings struct {
	// concurrency is the number of senders, and slowMax the number of slow attempts that may continue beside them.
	concurrency, slowMax int
	timeout              time.Duration
}

// Concurrency sets a strict limit on the messages that are sent at a time, from 1 to 1,024. Retries take at most half of it, or one.
// If the first attempts for n keys hang, all other keys wait for their Timeout.
//
// Without this option, 16 messages are sent at a time, and an attempt no longer counts once it has taken a second, up to 1,024 in all.
// So keys that hang delay the others by a second for each 16 of them.
func Concurrency(n int) Option { return func(s *settings) { s.concurrency, s.slowMax = n, 0 } }

// Timeout sets after how long the context of an attempt ends. The default is 30 s.
func Timeout(d time.Duration) Option { return func(s *settings) { s.timeout = d } }

const (
	concurrencyDefault = 16
	concurrencyMax     = 1024
	// attemptsMax and attemptBytesMax bound the messages that are read and not deleted yet. One transaction deletes them in a few milliseconds.
	attemptsMax     = 4 * concurrencyMax
	attemptBytesMax = 16 << 20
	// pagesMax is how many pages the watch may be ahead, so that a round finds many keys.
	pagesMax = 16
	// errorPause follows an error of the cluster.
	errorPause = 250 * time.Millisecond
)

// sender sends the message in a slot.
type sender func(ctx context.Context, row *core.Slot) error

func (q *queue) deliver(ctx context.Context, n Node, send sender, options []Option) error {
	s := settings{concurrency: concurrencyDefault, slowMax: concurrencyMax - concurrencyDefault, timeout: 30 * time.Second}
	for _, option := range options {
		option(&s)
	}
	switch {
	case q == nil:
		return errors.New("deliver: this is the zero Outbox: create it with outbox.New")
	case bridge.Service(n.Service()).ListedTable(q.name) != q.table:
		return fmt.Errorf("outbox %q is not part of service %q: list it in quorate.Define(%[2]q, …)", q.name, n.Service().Name())
	case send == nil, s.concurrency < 1, s.concurrency > concurrencyMax, s.timeout <= 0:
		return fmt.Errorf("outbox %q: Deliver needs a function, a concurrency from 1 to %d, and a positive timeout", q.name, concurrencyMax)
	}
	if _, running := q.nodes.LoadOrStore(n, true); running {
		return fmt.Errorf("outbox %q: Deliver is already running on this node, and a second call would break the order of the messages", q.name)
	}
	defer q.nodes.Delete(n)
	err := n.RunOnLeader(ctx, func(ctx context.Context, _ uint64) error {
		d := &delivery{
			queue: q, settings: s, node: n, send: send, lanes: newLanes(),
			changes: make(chan []core.ChangedKey, pagesMax), unsent: make(chan *attempt, attemptsMax), finished: make(chan *attempt, attemptsMax),
			slowed: make(chan *attempt, attemptsMax), hanging: make(chan *attempt, attemptsMax), slowSlots: make(chan struct{}, s.slowMax),
		}
		d.run(ctx)
		return ctx.Err()
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// delivery is the work of one term. Only the goroutine of run uses the fields after the channels.
type delivery struct {
	*queue
	settings
	node Node
	send sender
	// changes has the pages of the watch. unsent leads to the senders, and finished back. Neither is ever full.
	// slowed and hanging have the attempts whose senders have been replaced. They may finish later. An attempt enters each before
	// it enters finished, and a round empties them after finished and before it begins attempts, so they are never full either.
	changes                           chan []core.ChangedKey
	unsent, finished, slowed, hanging chan *attempt
	// slowSlots has an element for each slow attempt that continues beside the senders.
	slowSlots chan struct{}
	// running counts the senders.
	running sync.WaitGroup

	lanes *lanes
	// attempts counts the attempts until they have failed or their deletion is committed, and bytes is their size.
	// retries counts those for failed messages, until they have finished or their senders are replaced.
	attempts, bytes, retries int
	// delivered has the attempts whose messages must be deleted, and deleted counts those that are.
	delivered []*attempt
	deleted   uint64
}

// attempt is one attempt to send the first message of a lane.
type attempt struct {
	core.QueuedRow // its Err becomes the error of the sender
	lane           *lane
	rowKey         string
	at             position
	isRetry        bool
	// changed is set once the watch has shown a write to the message, and dropped if one has deleted it. skipped is set by a sender
	// that has not sent the message for that reason.
	changed          atomic.Bool
	dropped, skipped bool
	progress         progress
}

func (d *delivery) run(ctx context.Context) {
	var watching sync.WaitGroup
	defer watching.Wait()
	defer d.awaitSenders()
	defer d.report(nodeinfo.OutboxReport{Ended: true})
	watching.Go(func() { d.watch(ctx) })
	for range d.concurrency {
		d.startSender(ctx)
	}
	for ctx.Err() == nil {
		d.collect()
		err := errors.Join(d.dispatch(ctx), d.deleteDelivered(ctx))
		if ctx.Err() != nil {
			return
		}
		d.report(nodeinfo.OutboxReport{Delivered: d.deleted, Failed: d.lanes.failedRows(d.queue), Err: err})
		if err != nil {
			backoff.Sleep(ctx, errorPause)
		} else {
			d.await(ctx)
		}
	}
}

func (d *delivery) report(report nodeinfo.OutboxReport) {
	if reporter, ok := inner.As[nodeinfo.OutboxReporter](d.node); ok {
		report.Name = d.name
		reporter.ReportOutbox(report)
	}
}

// watch passes on the keys of all messages, and then those that change. If it has to begin again, it repeats all keys.
func (d *delivery) watch(ctx context.Context) {
	for ; ctx.Err() == nil; backoff.Sleep(ctx, errorPause) {
		for keys, err := range d.table.WatchKeys(ctx, bridge.Executor(d.node)) {
			if err != nil { // the watch continues or ends by itself, and the status shows why the node cannot serve
				continue
			}
			select {
			case d.changes <- keys:
			case <-ctx.Done():
				return
			}
		}
	}
}

// watched returns d.changes, or nil while the lanes have no room. The watch then falls behind, which loses nothing.
func (d *delivery) watched() <-chan []core.ChangedKey {
	if d.lanes.isFull() {
		return nil
	}
	return d.changes
}

// await returns when the next round has something to do.
func (d *delivery) await(ctx context.Context) {
	if d.hasRoom() && d.lanes.hasReady() {
		return
	}
	var retry <-chan time.Time
	if at, found := d.lanes.nextRetry(); found && d.hasRoom() && d.mayRetry() {
		retry = time.After(time.Until(at))
	}
	select {
	case keys := <-d.watched():
		d.lanes.noteChanges(keys)
	case a := <-d.finished:
		d.finish(a)
	case a := <-d.slowed:
		d.endRetry(a)
	case a := <-d.hanging:
		d.noteHanging(a)
	case <-retry:
	case <-ctx.Done():
	}
}

// collect takes what has happened since the last round, without waiting.
func (d *delivery) collect() {
	for pages := len(d.changes); pages > 0 && !d.lanes.isFull(); pages-- {
		d.lanes.noteChanges(<-d.changes)
	}
	for range len(d.finished) {
		d.finish(<-d.finished)
	}
	for range len(d.slowed) {
		d.endRetry(<-d.slowed)
	}
	for range len(d.hanging) {
		d.noteHanging(<-d.hanging)
	}
}

func (d *delivery) hasRoom() bool { return d.attempts < attemptsMax && d.bytes < attemptBytesMax }

// mayRetry leaves half of the senders to other keys, in case the failed messages hang until their timeout.
func (d *delivery) mayRetry() bool { return d.retries < max(d.concurrency/2, 1) }

// nextAttempt takes a lane whose first message may be sent now. It returns nil if there is none.
func (d *delivery) nextAttempt() *attempt {
	if at, found := d.lanes.nextRetry(); found && d.mayRetry() && !at.After(time.Now()) {
		d.retries++
		return &attempt{lane: d.lanes.takeRetry(), isRetry: true}
	}
	if d.lanes.hasReady() {
		return &attempt{lane: d.lanes.takeReady()}
	}
	return nil
}

// dispatch reads the first messages of the lanes whose turn it is, and passes them to the senders.
func (d *delivery) dispatch(ctx context.Context) error {
	var read []*attempt
	for d.hasRoom() && d.attempts+len(read) < attemptsMax {
		a := d.nextAttempt()
		if a == nil {
			break
		}
		read = append(read, a)
	}
	if len(read) == 0 {
		return nil
	}
	count, err := d.readHeads(ctx, read)
	for i, a := range read {
		if i < count && a.Row != nil {
			d.begin(a)
			continue
		}
		d.endRetry(a)
		if i < count {
			d.lanes.advance(a.lane)
		} else {
			d.lanes.putBack(a.lane)
		}
	}
	return err
}

// readHeads reads the messages of the first attempts, as far as there is room for them, and returns the number of those attempts.
func (d *delivery) readHeads(ctx context.Context, attempts []*attempt) (count int, err error) {
	err = d.node.View(ctx, func(view *quorate.View) error {
		count = 0
		for bytes := d.bytes; count < len(attempts) && bytes < attemptBytesMax; count++ {
			d.readHead(bridge.Handle(view), attempts[count])
			bytes += attempts[count].Bytes
		}
		return nil
	})
	if err != nil { // a state that was closed meanwhile has looked empty
		for _, a := range attempts {
			d.lanes.distrust(a.lane)
		}
		return 0, err
	}
	return count, nil
}

// readHead reads the first message of a lane, if it has one. The View is newer than each change so far.
func (d *delivery) readHead(view *core.Handle, a *attempt) {
	a.QueuedRow = core.QueuedRow{}
	l := a.lane
	if len(l.known) == 0 && l.hasMore {
		rowKeys, hasMore := d.table.FirstKeys(view, within(l.key), d.lanes.scanLimit())
		d.lanes.noteScan(l, rowKeys, hasMore)
	}
	for len(l.known) > 0 {
		a.rowKey = l.known[0]
		if a.QueuedRow = d.table.ReadQueued(view, a.rowKey); a.Row != nil {
			return
		}
		d.lanes.forget(l, a.rowKey)
	}
}

func (d *delivery) begin(a *attempt) {
	a.at = *a.Row.Key.(*position)
	d.attempts++
	d.bytes += a.Bytes
	d.lanes.begin(a)
	d.unsent <- a
}

var errHangs = errors.New("the function has not returned after its timeout: it must end with its context")

// noteHanging names an attempt in the status. Its lane stays taken, since the message may still arrive.
func (d *delivery) noteHanging(a *attempt) {
	if a.lane.attempt != a { // it has ended meanwhile
		return
	}
	d.endRetry(a)
	d.lanes.noteFailure(a, errHangs)
}

func (d *delivery) endRetry(a *attempt) {
	if a.isRetry {
		a.isRetry = false
		d.retries--
	}
}

// finish takes an attempt back from its sender.
func (d *delivery) finish(a *attempt) {
	d.endRetry(a)
	switch {
	case a.skipped, a.dropped: // an operator may have restored a dropped message since, so it must not be deleted
		d.end(a)
		d.lanes.advance(a.lane)
	case a.Err != nil:
		d.end(a)
		d.lanes.fail(a)
	default:
		d.delivered = append(d.delivered, a)
	}
}

func (d *delivery) end(a *attempt) {
	d.attempts--
	d.bytes -= a.Bytes
}

// deleteDelivered deletes the delivered messages, and lets their lanes continue. After an error the next round repeats it.
func (d *delivery) deleteDelivered(ctx context.Context) error {
	delivered := d.delivered // the function may outlive an Update that has failed
	if len(delivered) == 0 {
		return nil
	}
	err := d.node.Update(ctx, func(tx *quorate.Tx) error {
		for _, a := range delivered {
			d.table.Delete(bridge.Handle(&tx.View), d.slotAt(a.at))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, a := range delivered {
		d.end(a)
		d.lanes.forget(a.lane, a.rowKey)
		d.lanes.advance(a.lane)
	}
	d.delivered, d.deleted = nil, d.deleted+uint64(len(delivered))
	return nil
}
