// Package readindex confirms that a read is linearizable, without a log entry and without a lease.
//
// A node that believes that it leads may have been deposed, and its state may then lack acknowledged writes. So a
// leader serves a read only once all of this holds:
//
//   - A majority of the voters has confirmed, after the read arrived, that it knows no later term. Then no later
//     leader can have acknowledged a write before the read arrived.
//   - The leader has applied the no-op entry of its own term. Then its state has the writes of all earlier leaders.
//   - Its state reflects all entries that were committed when it began to ask. A follower may have applied those
//     entries earlier than the leader, and shown them to another reader.
//
// A follower asks the leader for a read index, which is the leader's applied index after such a confirmation. The
// follower serves the read once its own state reflects the log up to that index. If the follower is a voter, its
// request is itself one of the confirmations: see [Witness].
//
// No clocks are compared, and a leader that was paused is safe, because only the answers to questions that were
// asked after the read arrived count.
//
// The source is section 6.4 of D. Ongaro, "Consensus: Bridging Theory and Practice". This package sends a request
// of its own in place of the round of heartbeats.
//
// To test the package alone, and in clusters:
//
//	go test ./internal/replication/readindex
//	go test ./node -run '^TestRead_'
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

// A confirmation for each read would cost more than the read, so concurrent reads share a round. A round is one
// exchange over the network: a leader asks the voters (leader.go), or a follower asks the leader. This file decides
// which round a read belongs to, and when each round begins.
//
// Invariant: a read joins only a round that has not begun. The answers to a round in flight may be older than a
// write that was acknowledged before the read arrived. Reads join Coalescer.next, and beginRound detaches that round
// under the same mutex before anything is sent.
//
// Timers decide when a round begins, but never whether a read is confirmed. Between near nodes one round is in
// flight, and the next round begins when it ends. Between distant nodes that would cost a read up to two round
// trips, so several rounds overlap at even intervals (pace.go).
//
// Goroutines: each read waits on the goroutine of its caller. A read that finds the Coalescer idle runs its round
// there too, because waking another goroutine takes a large part of a round trip between near nodes. Any other round
// in flight has a goroutine in runRounds, which schedule starts. Close waits for both. An idle Coalescer has no
// goroutine.

// roundTimeout bounds one round. A voter answers from memory, so if a majority takes longer, a retry on another
// leader will serve the reads sooner.
const roundTimeout = 2 * time.Second

// Ask runs one round of a follower: it asks the leader for a read index. Its error is a *quorate.Error. Up to
// roundsMax calls overlap.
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
	// gate briefly delays the next round on a busy node, so that more reads share it.
	gate *linger.Gate
	// shortlist has the voters that a leader asks first.
	shortlist shortlist

	// mu guards the fields below.
	mu sync.Mutex
	// next is the round that new reads join. It has not begun, and is nil if no read waits. If it is not nil,
	// running is not 0, so some goroutine will begin it or call schedule.
	next *round
	// running counts the goroutines that run rounds.
	running int
	// lastBegan is when the newest round began.
	lastBegan time.Time
	// pacer measures the round trip, and derives the interval between overlapping rounds from it.
	pacer pacer
	// timer calls schedule when the next round is due; nil until it is needed.
	timer  *time.Timer
	closed bool
}

// round is one call of Coalescer.ask, shared by all reads that joined before it began.
type round struct {
	done chan struct{} // closed when Confirmed and err are set
	// reads counts the reads that have joined. witnessed holds the requests of followers among them, which need
	// one answer fewer. Coalescer.mu guards both fields until the round begins, and they never change afterwards.
	reads     int
	witnessed []*witnessedRead
	Confirmed
	err error
}

// Confirmed is the result of a round.
type Confirmed struct {
	// Answer has the read index: a state that reflects the log up to that index has all writes that were
	// acknowledged before Asked. On a leader the index is 0, because the round itself waits for the state.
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
	if ctx.Err() != nil {
		return Confirmed{}, errNotConfirmed(ctx) // without the cost of a round
	}
	if own := c.beginIfIdle(); own != nil {
		return c.runOwn(ctx, own)
	}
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

// beginIfIdle begins a round for one read if no round is in flight, and otherwise returns nil. No other read waits
// then, and none can join. The caller must call runOwn.
func (c *Coalescer) beginIfIdle() *round {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running > 0 || c.closed {
		return nil
	}
	c.running++
	c.goroutines.Add(1)
	c.lastBegan = time.Now()
	return &round{Confirmed: Confirmed{Asked: c.lastBegan}}
}

// runOwn runs the round of beginIfIdle. No other read depends on that round, so it may end with ctx.
func (c *Coalescer) runOwn(ctx context.Context, own *round) (Confirmed, error) {
	defer c.endOwn()
	asking, cancel := context.WithTimeout(c.ctx, roundTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	c.runRound(asking, own)
	if own.err != nil && ctx.Err() != nil {
		return Confirmed{}, errNotConfirmed(ctx)
	}
	return own.Confirmed, own.err
}

// endOwn undoes beginIfIdle, and sees to the reads that have arrived meanwhile.
func (c *Coalescer) endOwn() {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.goroutines.Done()
	if c.next != nil && c.running == 1 {
		// A new goroutine takes this one's place, even after Close: nothing else would answer those reads.
		c.goroutines.Go(c.runRounds)
		return
	}
	c.running--
	c.schedule()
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

// schedule starts a goroutine for the next round if that round is due, and sets the timer if it is due later. The
// caller holds mu.
func (c *Coalescer) schedule() {
	if c.next == nil || c.closed {
		return
	}
	if c.running > 0 {
		pace, overlap := c.pacer.pace()
		if !overlap || c.running >= roundsMax {
			return // the next round begins when a round in flight ends
		}
		wait := pace - time.Since(c.lastBegan)
		if wait > 0 {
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

// runRounds runs the next round. It continues with further rounds while reads wait and no other round is in flight.
func (c *Coalescer) runRounds() {
	for current := c.beginRound(true); current != nil; current = c.beginRound(false) {
		ctx, cancel := context.WithTimeout(c.ctx, roundTimeout)
		waiting, alone := c.runRound(ctx, current)
		cancel()
		if !alone {
			close(current.done)
			continue
		}
		// The readers of this round often return with their next reads. On a busy node they would just miss the
		// next round, so it waits briefly for them. The gate must expect them before they are woken.
		c.gate.Expect(current.reads, waiting)
		close(current.done)
		c.gate.Wait(time.Since(current.Asked))
	}
}

// beginRound begins the next round: no read can join it from now on. If it returns nil, the calling goroutine no
// longer counts as running, and must end. scheduled is true for the first round of a goroutine, which schedule has
// found due.
func (c *Coalescer) beginRound(scheduled bool) *round {
	c.mu.Lock()
	defer c.mu.Unlock()
	current := c.next
	// While other rounds are in flight, only schedule may begin a round, because it keeps the interval between
	// rounds. The last goroutine never leaves a waiting read behind.
	mustKeepPace := !scheduled && c.running > 1
	if current == nil || mustKeepPace {
		c.running--
		c.schedule()
		return nil
	}
	c.next = nil
	c.lastBegan = time.Now()
	current.Asked = c.lastBegan
	return current
}

// runRound sets the result of a round that has begun, and records how long it took. It returns how many reads wait for
// the next round, and whether no other round is in flight.
func (c *Coalescer) runRound(ctx context.Context, r *round) (waiting int, alone bool) {
	r.Answer, r.err = c.ask(ctx, r)
	c.Rounds.Since(r.Asked)
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.err == nil { // the duration of a failure says nothing about the round trip
		c.pacer.add(r.Asked, time.Since(r.Asked))
	}
	if c.next != nil {
		waiting = c.next.reads
	}
	return waiting, c.running == 1
}
