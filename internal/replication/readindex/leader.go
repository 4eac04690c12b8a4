package readindex

import (
	"context"
	"slices"

	"github.com/quorate/quorate"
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

// Witness is what the request of a follower proves: after the reads of the request had arrived, the follower had
// voted in no term later than Term. That is what a voter's answer to a round proves, but only for those reads. So a
// witness never counts for other reads, such as those of the leader.
//
// A witness counts if it names the term that the leader leads, and is a voter in the newest configuration of the
// leader, committed or not. docs/internals/decisions/raft.md has the reasons.
type Witness struct {
	Member string
	// Term is the durable term of the member when it sent the request; 0 if the request names none.
	Term uint64
}

// witnessedRead is a request of a follower that waits for a round, of which it needs one answer fewer.
type witnessedRead struct {
	voter string
	// confirmed is closed once the answers to the round and the voter are a majority with the leader.
	confirmed chan struct{}
}

// ConfirmFor is Confirm on a leader, for the reads of a follower's request. If the follower and the leader are a
// majority of the voters, it needs no round.
func (c *Coalescer) ConfirmFor(ctx context.Context, witness Witness) error {
	term, err := c.quorum.LeaderTerm()
	if err != nil {
		return err
	}
	committed, voters := c.quorum.Committed(), c.quorum.Voters()
	if witness.Term != term || !slices.Contains(voters, witness.Member) {
		return c.Confirm(ctx)
	}
	if confirmationsNeeded(voters) > 1 {
		if err := c.awaitOthers(ctx, witness.Member); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	return c.awaitState(ctx, term, committed)
}

// awaitOthers returns nil once the answers to the next round are a majority together with a voter.
func (c *Coalescer) awaitOthers(ctx context.Context, voter string) error {
	read := &witnessedRead{voter: voter, confirmed: make(chan struct{})}
	joined := c.join(read)
	if joined == nil {
		return errClosing()
	}
	select {
	case <-read.confirmed:
		return nil
	case <-joined.done:
	case <-ctx.Done():
		return errNotConfirmed(ctx)
	}
	select {
	case <-read.confirmed: // although the round may have failed for the other reads
		return nil
	default:
		return joined.err
	}
}

// confirmationsNeeded returns how many of the other voters are a majority together with the leader. A leader is
// always a voter: it never removes itself.
func confirmationsNeeded(others []string) int { return (len(others) + 1) / 2 }

// confirmLeadership is the round of a leader.
func (c *Coalescer) confirmLeadership(ctx context.Context, r *round) error {
	term, err := c.quorum.LeaderTerm()
	if err != nil {
		return err
	}
	committed := c.quorum.Committed()
	if !c.askVoters(ctx, term, r.witnessed) {
		return quorate.Errorf(quorate.CodeUnavailable, "no majority confirmed this node as the leader")
	}
	return c.awaitState(ctx, term, committed)
}

// awaitState waits until the state of the leader of a confirmed term reflects a commit index.
func (c *Coalescer) awaitState(ctx context.Context, term, committed uint64) error {
	if err := c.quorum.WaitApplied(ctx, committed); err != nil {
		return err
	}
	// Compare terms again: a leader that was deposed and re-elected meanwhile leads another term,
	// whose no-op entry may not be applied yet.
	if now, err := c.quorum.LeaderTerm(); err != nil || now != term {
		return quorate.Errorf(quorate.CodeUnavailable, "the leader changed before it was confirmed")
	}
	return nil
}

// askVoters asks all voters at once and reports whether a majority knows no term later than term.
// It does not wait for the others. When one answer is missing, it confirms the reads whose witness can give it.
func (c *Coalescer) askVoters(ctx context.Context, term uint64, witnessed []*witnessedRead) bool {
	type answer struct {
		voter string
		err   error
	}
	voters := c.quorum.Voters()
	answers := make(chan answer, len(voters))
	for _, voter := range voters {
		c.goroutines.Go(func() { answers <- answer{voter, c.quorum.Confirm(ctx, voter, term)} })
	}
	missing := confirmationsNeeded(voters)
	var uncounted []string
	if len(witnessed) > 0 {
		uncounted = slices.Clone(voters)
	}
	for outstanding := len(voters); missing > 0; outstanding-- {
		if missing == 1 {
			confirmWitnessed(witnessed, uncounted)
			witnessed = nil
		}
		if outstanding == 0 {
			return false
		}
		if a := <-answers; a.err == nil {
			missing--
			uncounted = slices.DeleteFunc(uncounted, func(voter string) bool { return voter == a.voter })
		}
	}
	return true
}

// confirmWitnessed confirms the reads whose witness is among some voters.
func confirmWitnessed(reads []*witnessedRead, voters []string) {
	for _, read := range reads {
		if slices.Contains(voters, read.voter) {
			close(read.confirmed)
		}
	}
}
