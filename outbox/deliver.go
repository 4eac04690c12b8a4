package outbox

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
)

// A delivery lasts for one term. A watch tells it which keys have messages. One goroutine then repeats a round: it reads the first
// message of some keys in one View, passes those to the senders, and deletes the messages that they have delivered in one Update.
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
	concurrency int
	timeout     time.Duration
}

// Concurrency sets how many messages are sent at a time, from 1 to 1,024. The default is 16. Retries take at most half of that, or one.
func Concurrency(n int) Option { return func(s *settings) { s.concurrency = n } }

// Timeout sets after how long the context of an attempt ends. The default is 30 s.
func Timeout(d time.Duration) Option { return func(s *settings) { s.timeout = d } }

const (
	// attemptsMax and attemptBytesMax bound the messages that are read and not deleted yet. One transaction deletes them in a few milliseconds.
	attemptsMax     = 1024
	attemptBytesMax = 16 << 20
	// hangPause is how long after the end of its context a sender counts as hanging.
	hangPause = time.Second
	// errorPause follows an error of the cluster.
	errorPause = 250 * time.Millisecond
)

// sender sends the message in a slot.
type sender func(ctx context.Context, row *core.Slot) error

func (q *queue) deliver(ctx context.Context, n Node, send sender, options []Option) error {
	s := settings{concurrency: 16, timeout: 30 * time.Second}
	for _, option := range options {
		option(&s)
	}
	switch {
	case q == nil:
		return errors.New("deliver: this is the zero Outbox: create it with outbox.New")
	case bridge.Service(n.Service()).ListedTable(q.name) != q.table:
		return fmt.Errorf("outbox %q is not part of service %q: list it in quorate.Define(%[2]q, …)", q.name, n.Service().Name())
	case send == nil, s.concurrency < 1, s.concurrency > attemptsMax, s.timeout <= 0:
		return fmt.Errorf("outbox %q: Deliver needs a function, a concurrency from 1 to %d, and a positive timeout", q.name, attemptsMax)
	}
	if _, running := q.nodes.LoadOrStore(n, true); running {
		return fmt.Errorf("outbox %q: Deliver is already running on this node, and a second call would break the order of the messages", q.name)
	}
	defer q.nodes.Delete(n)
	err := n.RunOnLeader(ctx, func(ctx context.Context, _ uint64) error {
		d := &delivery{
			queue: q, settings: s, node: n, send: send, lanes: newLanes(),
			changes: make(chan []core.ChangedKey), unsent: make(chan *attempt, attemptsMax), finished: make(chan *attempt, attemptsMax),
			hanging: make(chan *attempt, attemptsMax),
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
	// hanging has the attempts whose senders have been replaced. They may finish later.
	changes                   chan []core.ChangedKey
	unsent, finished, hanging chan *attempt
	// running counts the watch and the senders, but no sender that hangs.
	running sync.WaitGroup

	lanes *lanes
	// attempts counts the attempts until they have failed or their deletion is committed, and bytes is their size.
	// retries counts those for failed messages, until they have finished.
	attempts, bytes, retries int
	// delivered has the attempts whose messages must be deleted, and deleted counts those that are.
	delivered []*attempt
	deleted   uint64
}

// attempt is one attempt to send the first message of a lane.
type attempt struct {
	core.Head // its Err becomes the error of the sender
	lane      *lane
	at        position
	isRetry   bool
	// dropped is set once the watch has shown that the message is deleted.
	dropped atomic.Bool
	// settled is set by whoever first finds that the function has returned, or that it hangs.
	settled atomic.Bool
}

func (d *delivery) run(ctx context.Context) {
	defer d.running.Wait()
	defer d.report(nodeinfo.OutboxReport{Ended: true})
	d.running.Go(func() { d.watch(ctx) })
	d.running.Add(d.concurrency)
	for range d.concurrency {
		go d.sendAll(ctx)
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
	case a := <-d.hanging:
		d.noteHanging(a)
	case <-retry:
	case <-ctx.Done():
	}
}

// collect takes what has happened since the last round, without waiting.
func (d *delivery) collect() {
	select {
	case keys := <-d.watched():
		d.lanes.noteChanges(keys)
	default:
	}
	for range len(d.finished) {
		d.finish(<-d.finished)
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
			d.lanes.remove(a.lane) // the View is newer than each change so far, and the watch will show any later one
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
			a := attempts[count]
			a.Head = d.table.Head(bridge.Handle(view), within(a.lane.key))
			bytes += a.Bytes
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return count, nil
}

func (d *delivery) begin(a *attempt) {
	a.at = *a.Row.Key.(*position)
	d.attempts++
	d.bytes += a.Bytes
	d.lanes.begin(a)
	d.unsent <- a
}

// sendAll is the loop of a sender. A sender that is replaced leaves its count in d.running to its successor.
func (d *delivery) sendAll(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case a := <-d.unsent:
			isReplaced := a.Err == nil && !a.dropped.Load() && d.sendOne(ctx, a)
			a.Row.Release()
			d.finished <- a
			if isReplaced {
				return
			}
		case <-ctx.Done():
		}
	}
	d.running.Done()
}

// sendOne sets the error of an attempt. Go cannot stop a function that ignores its context, so another goroutine then takes the place
// of this sender. sendOne reports whether that has happened.
func (d *delivery) sendOne(term context.Context, a *attempt) (isReplaced bool) {
	ctx, cancel := context.WithTimeout(term, d.timeout)
	defer cancel()
	replace := func() {
		if a.settled.CompareAndSwap(false, true) {
			select {
			case d.hanging <- a:
			case <-term.Done():
			}
			d.sendAll(term)
		}
	}
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(hangPause, replace) })
	a.Err = d.call(ctx, a.Row)
	stop()
	return !a.settled.CompareAndSwap(false, true)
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

func (d *delivery) call(ctx context.Context, row *core.Slot) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
			usercode.Of(d.node).Log().Error("operation panicked", "operation", "outbox "+d.name, "panic", fmt.Sprintf("%v\n%s", p, debug.Stack()))
		}
	}()
	if err := ctx.Err(); err != nil { // the term has ended while the message was waiting
		return err
	}
	return d.send(ctx, row)
}

// finish takes an attempt back from its sender.
func (d *delivery) finish(a *attempt) {
	d.endRetry(a)
	switch {
	case a.dropped.Load(): // an operator may have restored the message since, so it must not be deleted
		d.end(a)
		d.lanes.advance(a.lane, true)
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
		d.lanes.advance(a.lane, a.More)
	}
	d.delivered, d.deleted = nil, d.deleted+uint64(len(delivered))
	return nil
}
