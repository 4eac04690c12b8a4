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
// One round confirms leadership for all reads that wait for it. Reads that arrive during a round
// share the next one, which on a busy node also waits a little for the readers of the last (package linger).
//
// Source: D. Ongaro, "Consensus: Bridging Theory and Practice", section 6.4, with a request of its
// own in place of the round of heartbeats.
package readindex

import (
	"context"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/linger"
	"github.com/quorate/quorate/internal/stats"
)

// Quorum is the raft group as a leader needs it to confirm its leadership.
type Quorum interface {
	// LeaderTerm returns the term that this node leads, once the no-op entry of that term was
	// applied. Its error is an *quorate.Error.
	LeaderTerm() (term uint64, err error)
	// Committed returns the commit index that this node knows.
	Committed() uint64
	// WaitApplied returns nil once the state of this node reflects the log up to an index that
	// Committed returned while the node led, or an *quorate.Error.
	WaitApplied(ctx context.Context, index uint64) error
	// Voters returns all other voters of the newest configuration.
	Voters() []string
	// Confirm asks a voter whether it knows no term later than term. An error is no confirmation.
	Confirm(ctx context.Context, voter string, term uint64) error
}

// roundTimeout bounds one round. A voter answers from memory; if a majority takes longer, another
// leader serves the reads sooner.
const roundTimeout = 2 * time.Second

// Ask runs one round. Its error is an *quorate.Error. Calls never overlap.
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

	ask        Ask
	ctx        context.Context // ends with Close
	cancel     context.CancelFunc
	goroutines sync.WaitGroup
	gate       *linger.Gate

	// mu guards the fields below.
	mu      sync.Mutex
	next    *round // the round that new reads join; nil if none waits
	running bool
	closed  bool
}

// round is one call of Ask, shared by all reads that joined before it began.
type round struct {
	done chan struct{} // closed when Confirmed and err are set
	// reads counts those that have joined, guarded by Coalescer.mu until the round begins.
	reads int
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
	c := ForFollower(nil)
	c.ask = func(ctx context.Context) (Answer, error) { return Answer{}, c.confirmLeadership(ctx, quorum) }
	return c
}

// ForFollower returns a Coalescer for the reads of a follower, which asks the leader.
func ForFollower(ask Ask) *Coalescer {
	ctx, cancel := context.WithCancel(context.Background())
	return &Coalescer{Rounds: new(stats.Durations), ask: ask, ctx: ctx, cancel: cancel, gate: linger.New()}
}

// Close aborts the current round and waits for its goroutines.
func (c *Coalescer) Close() {
	c.mu.Lock()
	c.closed = true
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
	joined := c.join()
	if joined == nil {
		return Confirmed{}, quorate.Errorf(quorate.CodeUnavailable, "the node is closing")
	}
	select {
	case <-joined.done:
		return joined.Confirmed, joined.err
	case <-ctx.Done():
		return Confirmed{}, quorate.Errorf(quorate.CodeUnavailable, "the deadline passed before the leader was confirmed")
	}
}

// join adds a read to the next round, which has not begun yet. It returns nil after Close.
func (c *Coalescer) join() *round {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil
	}
	if c.next == nil {
		c.next = &round{done: make(chan struct{})}
	}
	joined := c.next
	joined.reads++
	c.gate.Arrive(1)
	if !c.running {
		c.running = true
		c.goroutines.Go(c.run)
	}
	return joined
}

// run runs one round after the other while reads wait.
func (c *Coalescer) run() {
	for {
		c.mu.Lock()
		current := c.next
		c.next = nil
		if current == nil {
			c.running = false
			c.mu.Unlock()
			return
		}
		c.mu.Unlock()
		current.run(c.ctx, c.ask)
		c.Rounds.Since(current.Asked)
		c.gate.Expect(current.reads, c.waiting())
		close(current.done)
		c.gate.Wait(time.Since(current.Asked))
	}
}

// waiting returns how many reads wait for the next round.
func (c *Coalescer) waiting() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next == nil {
		return 0
	}
	return c.next.reads
}

func (r *round) run(ctx context.Context, ask Ask) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	r.Asked = time.Now()
	r.Answer, r.err = ask(ctx)
}

// confirmLeadership is the round of a leader.
func (c *Coalescer) confirmLeadership(ctx context.Context, quorum Quorum) error {
	term, err := quorum.LeaderTerm()
	if err != nil {
		return err
	}
	committed := quorum.Committed()
	if !c.askVoters(ctx, quorum, term) {
		return quorate.Errorf(quorate.CodeUnavailable, "no majority confirmed this node as the leader")
	}
	if err := quorum.WaitApplied(ctx, committed); err != nil {
		return err
	}
	// Compare terms again: a leader that was deposed and re-elected meanwhile leads another term,
	// whose no-op entry may not be applied yet.
	if now, err := quorum.LeaderTerm(); err != nil || now != term {
		return quorate.Errorf(quorate.CodeUnavailable, "the leader changed before it was confirmed")
	}
	return nil
}

// askVoters asks all voters at once and reports whether a majority knows no term later than term.
// It does not wait for the others.
func (c *Coalescer) askVoters(ctx context.Context, quorum Quorum, term uint64) bool {
	voters := quorum.Voters()
	answers := make(chan error, len(voters))
	for _, voter := range voters {
		c.goroutines.Go(func() { answers <- quorum.Confirm(ctx, voter, term) })
	}
	// This node is a voter too, and counts for the majority.
	missing := (len(voters) + 1) / 2
	for range voters {
		if missing == 0 {
			break
		}
		if err := <-answers; err == nil {
			missing--
		}
	}
	return missing == 0
}
