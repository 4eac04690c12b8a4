// Package readindex confirms that a read is linearizable.
//
// A leader may serve a read once a majority of the voters has confirmed, after the read arrived,
// that they know no later term. Then no later leader can have acknowledged a write before the read
// arrived. Writes acknowledged by earlier leaders are in the state, because a leader first applies
// the no-op entry of its own term. The leader also waits until its state reflects what was
// committed when the round began: a follower may have applied that earlier and shown it to another
// reader. No clocks are compared, and a paused leader is safe: only answers to questions asked
// after the read arrived count.
//
// A follower may serve a read once its state reflects the log up to the index that the state of the
// confirmed leader reflected.
//
// The follower's request is itself a confirmation, if the follower is a voter: see Witness.
//
// One round confirms leadership for all reads that wait for it. Reads that arrive during a round
// share the next one, and never one that has begun. Between distant nodes the next round begins while others are
// in flight (pace.go). Otherwise it begins after the last one, and on a busy node it also waits a little for the
// readers of that one (package linger). Time decides when a round begins, but never whether a read is confirmed.
//
// Source: D. Ongaro, "Consensus: Bridging Theory and Practice", section 6.4, with a request of its
// own in place of the round of heartbeats.
package readindex

import (
	"context"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/linger"
	"github.com/quorate/quorate/internal/stats"
)

// roundTimeout bounds one round. A voter answers from memory; if a majority takes longer, another
// leader serves the reads sooner.
const roundTimeout = 2 * time.Second

// Ask runs one round. Its error is an *quorate.Error. Up to roundsMax calls overlap.
type Ask func(ctx context.Context) (Answer, error)

// Answer is the result of a successful Ask.
type Answer struct {
	// Index is the log index that a state must reflect before it is read.
	Index uint64
}

// Coalescer runs rounds that concurrent reads share. It must be closed.
type Coalescer struct {
	// Rounds gets the duration of each round. It may be replaced before the first one.
	Rounds *stats.Durations

	ask        func(ctx context.Context, r *round) (Answer, error)
	quorum     Quorum          // nil on a follower
	ctx        context.Context // ends with Close
	cancel     context.CancelFunc
	goroutines sync.WaitGroup
	gate       *linger.Gate

	// mu guards the fields below.
	mu sync.Mutex
	// next is the round that new reads join; nil if none waits. If it is not nil, running is not 0.
	next *round
	// running counts the goroutines that run rounds.
	running int
	// lastBegan is when the newest round began.
	lastBegan time.Time
	pacer     pacer
	// timer calls schedule when the next round is due; nil until it is needed.
	timer  *time.Timer
	closed bool
}

// round is one call of Ask, shared by all reads that joined before it began.
type round struct {
	done chan struct{} // closed when Confirmed and err are set
	// reads counts those that have joined, and witnessed holds those among them that have a witness. Coalescer.mu
	// guards both until the round begins.
	reads     int
	witnessed []*witnessedRead
	Confirmed
	err error
}

// Confirmed is the result of a round.
type Confirmed struct {
	// Answer has the index: a state that reflects the log up to there reflects all writes
	// acknowledged before Asked.
	Answer
	// Asked is when the round began, by the clock of this node.
	Asked time.Time
}

// New returns a Coalescer for the reads of a leader, which asks the voters.
func New(quorum Quorum) *Coalescer {
	c := newCoalescer()
	c.quorum = quorum
	c.ask = func(ctx context.Context, r *round) (Answer, error) { return Answer{}, c.confirmLeadership(ctx, r) }
	return c
}

// ForFollower returns a Coalescer for the reads of a follower, which asks the leader.
func ForFollower(ask Ask) *Coalescer {
	c := newCoalescer()
	c.ask = func(ctx context.Context, _ *round) (Answer, error) { return ask(ctx) }
	return c
}

func newCoalescer() *Coalescer {
	ctx, cancel := context.WithCancel(context.Background())
	return &Coalescer{Rounds: new(stats.Durations), ctx: ctx, cancel: cancel, gate: linger.New()}
}

// Close aborts the rounds in flight and waits for their goroutines.
func (c *Coalescer) Close() {
	c.mu.Lock()
	c.closed = true
	if c.timer != nil {
		c.timer.Stop()
	}
	c.mu.Unlock()
	c.cancel()
	c.goroutines.Wait()
}

// Confirm returns nil once a round that began after the call has succeeded. A read of the leader's
// state after that is linearizable.
func (c *Coalescer) Confirm(ctx context.Context) error {
	_, err := c.Index(ctx)
	return err
}

// Index returns the result of a round that began after the call. A read of any state that reflects
// the log up to the index is linearizable.
func (c *Coalescer) Index(ctx context.Context) (Confirmed, error) {
	joined := c.join(nil)
	if joined == nil {
		return Confirmed{}, errClosing()
	}
	select {
	case <-joined.done:
		return joined.Confirmed, joined.err
	case <-ctx.Done():
		return Confirmed{}, errNotConfirmed(ctx)
	}
}

func errClosing() error { return quorate.Errorf(quorate.CodeUnavailable, "the node is closing") }

func errNotConfirmed(ctx context.Context) error {
	return quorate.Errorf(quorate.CodeUnavailable, "%s before the leader was confirmed", retry.Ended(ctx))
}

// join adds a read to the next round, which has not begun yet. witnessed may be nil. It returns nil after Close.
func (c *Coalescer) join(witnessed *witnessedRead) *round {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil
	}
	if c.next == nil {
		c.next = &round{done: make(chan struct{})}
		c.schedule()
	}
	joined := c.next
	joined.reads++
	if witnessed != nil {
		joined.witnessed = append(joined.witnessed, witnessed)
	}
	c.gate.Arrive(1)
	return joined
}

// schedule starts a goroutine for the next round if that is due, or else sets the timer. If rounds may not overlap,
// or too many do, the end of a round begins the next one. The caller holds mu.
func (c *Coalescer) schedule() {
	if c.next == nil || c.closed {
		return
	}
	if c.running > 0 {
		pace, overlap := c.pacer.pace()
		if !overlap || c.running >= roundsMax {
			return
		}
		if wait := pace - time.Since(c.lastBegan); wait > 0 {
			c.scheduleAfter(wait)
			return
		}
	}
	c.running++
	c.lastBegan = time.Now()
	c.goroutines.Go(c.runRounds)
}

// scheduleAfter sets the timer. The caller holds mu.
func (c *Coalescer) scheduleAfter(wait time.Duration) {
	if c.timer != nil {
		c.timer.Reset(wait)
		return
	}
	c.timer = time.AfterFunc(wait, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.schedule()
	})
}

// runRounds runs the next round. While reads wait and no other round is in flight, it runs further ones.
func (c *Coalescer) runRounds() {
	for current := c.beginRound(true); current != nil; current = c.beginRound(false) {
		ctx, cancel := context.WithTimeout(c.ctx, roundTimeout)
		current.Answer, current.err = c.ask(ctx, current)
		cancel()
		c.Rounds.Since(current.Asked)
		waiting, alone := c.endRound(current)
		if !alone {
			close(current.done)
			continue
		}
		c.gate.Expect(current.reads, waiting)
		close(current.done)
		c.gate.Wait(time.Since(current.Asked))
	}
}

// beginRound begins the next round: no read can join it from now on. If it returns nil, the calling goroutine must end.
// first is set for the first call of a goroutine.
func (c *Coalescer) beginRound(first bool) *round {
	c.mu.Lock()
	defer c.mu.Unlock()
	current := c.next
	if current == nil || !first && c.running > 1 {
		c.running--
		c.schedule()
		return nil
	}
	c.next = nil
	c.lastBegan = time.Now()
	current.Asked = c.lastBegan
	return current
}

// endRound notes how long a round took. It returns how many reads wait for the next one, and whether no other round
// is in flight.
func (c *Coalescer) endRound(ended *round) (waiting int, alone bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ended.err == nil {
		c.pacer.add(ended.Asked, time.Since(ended.Asked))
	}
	if c.next != nil {
		waiting = c.next.reads
	}
	return waiting, c.running == 1
}
