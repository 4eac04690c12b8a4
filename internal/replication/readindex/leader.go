package readindex

import (
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate"
)

// A leader may have been deposed without knowing it, and would then answer reads from an outdated state. This file
// proves that it still led after a read arrived. The proof is a round: the leader asks other voters whether they
// know a later term. All reads that were waiting when the round began share it (readindex.go).
//
// Invariants. When a read is confirmed:
//
//   - A majority of the voters in the leader's newest configuration, the leader included, knew no later term at
//     some moment after the read arrived. Each voter counts once, and a learner never counts.
//   - The leader's state reflects every entry that was committed when the read arrived.
//   - The node still leads the term that was confirmed.
//
// A follower's request for a read index carries the follower's term, so the request can stand in for that
// follower's answer (Witness). With up to three voters, a read on a follower then needs no round on the leader.
//
// Goroutines: ConfirmFor runs on the goroutine of a follower's request, and confirmLeadership on the goroutine of
// its round. The answers of the voters arrive on the goroutines of their connections, perhaps after the round has
// ended. They share only channels, so this file takes no lock.

// Quorum is the raft group as a leader needs it to confirm its leadership.
type Quorum interface {
	// LeaderTerm returns the term that this node leads, once the no-op entry of that term was
	// applied. Its error is a *quorate.Error.
	LeaderTerm() (term uint64, err error)
	// Committed returns the commit index that this node knows.
	Committed() uint64
	// WaitApplied returns nil once the state of this node reflects the log up to an index that
	// Committed returned while the node led, or a *quorate.Error.
	WaitApplied(ctx context.Context, index uint64) error
	// Voters returns all other voters of the newest configuration.
	Voters() []string
	// Confirm asks a voter whether it knows no term later than term, and does not wait. It calls answer at most once, on any
	// goroutine. An error is no confirmation.
	Confirm(voter string, term uint64, answer func(error))
}

// Witness is what the request of a follower proves: after the reads of the request had arrived, the follower had
// voted in no term later than Term. A voter's answer to a round proves the same, but for all reads of that round.
// A witness never counts for other reads, because its request may have been sent before they arrived.
//
// A witness counts if it names the term that the leader leads, and is a voter in the leader's newest
// configuration. That configuration need not be committed: the first later leader was elected in it or in an
// adjacent configuration, and their majorities overlap. A candidate with an older configuration lacks a committed
// entry, and loses. The configuration of the follower never matters.
type Witness struct {
	Member string
	// Term is the durable term of the member when it sent the request; 0 if the request names none.
	Term uint64
}

// witnessedRead is the request of a follower that waits for a round. It needs one answer fewer than the other reads
// of that round.
type witnessedRead struct {
	voter string
	// confirmed is closed once the leader, this voter and the voters that have answered are a majority.
	confirmed chan struct{}
}

// ConfirmFor is Confirm on a leader, for the reads of a follower's request. If the follower and the leader are a
// majority of the voters, it needs no round. If ctx has ended, it does not block and begins no round, but still
// succeeds if there is nothing to wait for.
func (c *Coalescer) ConfirmFor(ctx context.Context, witness Witness) error {
	term, err := c.quorum.LeaderTerm()
	if err != nil {
		return err
	}
	committed := c.quorum.Committed()
	voters := c.quorum.Voters()
	if witness.Term != term || !slices.Contains(voters, witness.Member) {
		// The request does not count, so it needs a whole round. A follower with a later term may have elected
		// another leader. Elections do not need a learner, so a deposed leader may still reach one that knows no
		// later term. An earlier term would be safe, but is rare.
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

// awaitOthers joins the next round. It returns nil once the voters that have answered that round are a majority
// together with the leader and the given voter.
func (c *Coalescer) awaitOthers(ctx context.Context, voter string) error {
	if ctx.Err() != nil {
		return errNotConfirmed(ctx) // without the cost of a round
	}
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
	// Both channels may be closed by now. A round that lacked only one answer has failed for its other reads, but
	// may have confirmed this read.
	select {
	case <-read.confirmed:
		return nil
	default:
		return joined.err
	}
}

// confirmationsNeeded returns how many of the other voters are a majority together with the leader. A leader is
// always a voter, because it never removes or demotes itself.
func confirmationsNeeded(others []string) int { return (len(others) + 1) / 2 }

// confirmLeadership runs one round of a leader.
func (c *Coalescer) confirmLeadership(ctx context.Context, r *round) error {
	term, err := c.quorum.LeaderTerm()
	if err != nil {
		return err
	}
	// All reads of the round have arrived, so this index covers every entry that they must see.
	committed := c.quorum.Committed()
	if !c.askVoters(ctx, term, r.witnessed) {
		return quorate.Errorf(quorate.CodeUnavailable, "no majority confirmed this node as the leader")
	}
	return c.awaitState(ctx, term, committed)
}

// awaitState waits until the state of the leader of a confirmed term reflects a commit index.
func (c *Coalescer) awaitState(ctx context.Context, term, committed uint64) error {
	// The leader answers a write only after it has applied it, but that is not enough. A follower may apply a
	// committed entry first and show it to a reader, and every later read must then see that entry too.
	if err := c.quorum.WaitApplied(ctx, committed); err != nil {
		return err
	}
	// The node may have been deposed and elected again meanwhile. It then leads another term, for which neither
	// the confirmation nor the commit index holds.
	current, err := c.quorum.LeaderTerm()
	if err != nil || current != term {
		return quorate.Errorf(quorate.CodeUnavailable, "the leader changed before it was confirmed")
	}
	return nil
}

// askVoters asks the other voters, and reports whether a majority knows no term later than term. It returns as soon
// as it has that majority. One answer earlier, it confirms the witnessed reads.
//
// If a recent round has shown which voters answer first, it begins with those (shortlist.go). That decides only when
// a voter is asked. Every voter of the configuration is asked at most once, and all answers count alike.
func (c *Coalescer) askVoters(ctx context.Context, term uint64, witnessed []*witnessedRead) bool {
	type answer struct {
		voter string
		err   error
	}
	voters := c.quorum.Voters()
	answers := make(chan answer, len(voters)) // a late answer must not block its connection
	ask := func(some []string) {
		for _, voter := range some {
			c.quorum.Confirm(voter, term, func(err error) { answers <- answer{voter, err} })
		}
	}
	began := time.Now()
	first, reserves, expired := c.shortlist.split(voters)
	askedAll := len(reserves) == 0
	ask(first)

	needed := confirmationsNeeded(voters)
	confirmed := make([]string, 0, needed)
	for unanswered := len(voters); len(confirmed) < needed; {
		if len(confirmed) == needed-1 {
			// A witness can supply the last confirmation for its own reads, unless its answer to this round is
			// counted already: one voter must not count twice. Such a read waits for the whole round.
			confirmWitnessed(witnessed, voters, confirmed)
			witnessed = nil // each channel is closed only once
		}
		if unanswered == 0 {
			return false
		}
		select {
		case a := <-answers:
			unanswered--
			if a.err == nil {
				confirmed = append(confirmed, a.voter)
				continue
			}
		case <-expired:
		case <-ctx.Done():
			return false
		}
		// A voter has failed or is late.
		ask(reserves)
		reserves, expired = nil, nil
	}
	if askedAll {
		c.shortlist.set(confirmed, began)
	}
	return true
}

// confirmWitnessed confirms the reads whose witness is a voter that is not counted yet.
func confirmWitnessed(reads []*witnessedRead, voters, counted []string) {
	for _, read := range reads {
		if slices.Contains(voters, read.voter) && !slices.Contains(counted, read.voter) {
			close(read.confirmed)
		}
	}
}
