package clocksync

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Log time is the clock that a leader stamps into log entries, and by which keys expire. A new leader cannot take it
// from its wall clock, which may be ahead and would expire keys early. The newest stamp in its state is safe, but
// lacks all time since the last write. So the new leader asks the voters (OpenTerm). Afterwards it tells all members
// the time once a second, so that they can answer the next leader (Run).
//
// A member answers with two values. Its estimate is the log time that it learned from a leader, advanced by a
// monotonic clock; it is precise, but lost in a restart. Its note is a log time that it saved on disk, advanced by
// its wall clock; it survives a restart, but is wrong if that clock was set. logtime.Choose picks the time from the
// answers, and prefers estimates.
//
// Invariants:
//
//   - A leader stamps nothing in its term before a majority of the voters, itself included, has answered.
//   - Only voters have a say in log time and in the time of day. Learners are told both.
//
// Goroutines: the raft group calls OpenTerm after the no-op entry of a term is applied, and serves no call until it
// returns. One goroutine on each node calls Run. Both start a goroutine for each member that they ask, and wait for
// those goroutines. A Syncer has no mutable state outside its Clock, which is safe for concurrent use.

// Syncer keeps a clock in agreement with the clocks of the other members.
type Syncer struct {
	*Clock
	Port *transport.Transport
	// Locate returns the address of a member.
	Locate func(transport.NodeID) string
}

// exchange tells a member the log time, and returns what the member knows. With a zero reading, it only asks.
func (c Syncer) exchange(ctx context.Context, member transport.Member, known logtime.Reading) (a logtime.Answer, err error) {
	request := binary.LittleEndian.AppendUint64(known.Append(nil), uint64(c.Target()))
	body, err := c.Port.Call(ctx, member, transport.Control, transport.MethodTime, request)
	if err != nil {
		return a, err
	}
	a.Estimate, body, err = logtime.ReadReading(body)
	if err != nil {
		return a, err
	}
	a.Note, body, err = logtime.ReadReading(body)
	if err != nil {
		return a, err
	}
	if len(body) != 8 {
		return a, fmt.Errorf("the log time reply has %d trailing bytes", len(body)-8)
	}
	a.Wall = logtime.Wall(binary.LittleEndian.Uint64(body))
	return c.Received(a), nil
}

// OpenTerm chooses the log time for a term that this node has begun to lead. stored is the log time of the last
// merged entry, and others are the other voters. OpenTerm waits for a majority until ctx ends.
func (c Syncer) OpenTerm(ctx context.Context, term uint64, stored logtime.State, others []transport.Member) error {
	answers := c.collect(ctx, stored, others)
	if err := ctx.Err(); err != nil {
		return err // the answers may be fewer than a majority
	}
	voters := len(others) + 1
	const useNotes = true // so there always is a choice
	choice, _ := c.Choose(stored, answers, voters, useNotes)
	c.StartTerm(term, choice.Anchor, stored)
	c.AdjustOffset(answers, voters)
	if choice.Changed >= logtime.ChangedMin {
		c.log.Warn("the wall clocks do not agree on how long all nodes were down: some were adjusted in the meantime, and keys with a TTL may expire late or early by the difference",
			"difference", choice.Changed.Round(time.Millisecond).String())
	}
	// The note is saved before anything is stamped: if the power fails right after the first stamp, this node must
	// still know the time of its term.
	c.saveNote()
	return nil
}

// voterAnswer is an answer, and the position of its sender in a list of voters.
type voterAnswer struct {
	voter  int
	answer logtime.Answer
}

// collect asks the other voters what they know of log time, until the answers are enough or ctx ends. The result
// includes the answer of this node.
func (c Syncer) collect(ctx context.Context, stored logtime.State, others []transport.Member) []logtime.Answer {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	arrived := make(chan voterAnswer)
	for i, other := range others {
		asking.Go(func() { c.askVoter(ctx, stored, i, other, arrived) })
	}

	newest := make(map[int]logtime.Answer) // a voter may answer several times, and counts once
	timer := time.NewTimer(moreAnswersWait)
	defer timer.Stop()
	waitIsOver := false
	for {
		answers := []logtime.Answer{c.Answer()}
		someAreBehind := false
		for _, answer := range newest {
			answers = append(answers, answer)
			someAreBehind = someAreBehind || answer.Behind(stored)
		}
		// The timer never ends the wait for a majority.
		if voters := len(others) + 1; len(answers) > voters/2 {
			// A voter that is behind will have a usable estimate once it has merged the newest stamp. That
			// estimate depends on no wall clock, so it is worth waiting for before the notes decide.
			useNotes := !someAreBehind || waitIsOver
			choice, ok := c.Choose(stored, answers, voters, useNotes)
			// A choice is not sure if it rests on too few notes, or on notes that disagree. The remaining
			// voters may settle it, but a voter that is down must not keep the cluster from serving.
			if ok && (choice.Sure || len(answers) == voters || waitIsOver) {
				return answers
			}
		}
		select {
		case a := <-arrived:
			newest[a.voter] = a.answer
		case <-timer.C:
			waitIsOver = true
		case <-ctx.Done():
			return answers
		}
	}
}

// askVoter sends the answers of one voter to arrived. It asks again after an error, and while the voter is behind:
// an estimate counts only once the voter has merged the newest stamp.
func (c Syncer) askVoter(ctx context.Context, stored logtime.State, position int, voter transport.Member, arrived chan<- voterAnswer) {
	for {
		// The voter may restart at another address, and the majority may depend on it.
		voter.Addr = c.Locate(voter.ID)
		answer, err := c.exchange(ctx, voter, logtime.Reading{})
		if err == nil {
			select {
			case arrived <- voterAnswer{position, answer}:
			case <-ctx.Done():
			}
			if !answer.Behind(stored) {
				return
			}
		}
		if !backoff.Sleep(ctx, askAgainAfter) {
			return
		}
	}
}

// Run tells the other members the log time whenever this node leads, until ctx ends.
func (c Syncer) Run(ctx context.Context, group *raftgroup.Group) {
	for ctx.Err() == nil {
		changed := group.Changed() // before the role is read, so that no change is missed
		again := cadence.After(syncInterval)
		if _, err := group.LeaderTerm(); err == nil {
			c.broadcast(ctx, group.OtherVoters(), group.Members())
		} else if leader := group.Leader(); leader.ID != "" && c.Reading().Term == 0 {
			// This follower has just started and has no estimate. It may be the next leader, so it does not
			// wait for the next broadcast.
			c.askLeader(ctx, leader)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-again:
		}
	}
}

// askLeader gets an estimate from the leader. After a failure, Run asks again.
func (c Syncer) askLeader(ctx context.Context, leader transport.Member) {
	ctx, cancel := context.WithTimeout(ctx, syncInterval)
	defer cancel()
	answer, err := c.exchange(ctx, leader, logtime.Reading{})
	if err == nil {
		c.Update(answer.Estimate)
	}
}

// broadcast tells all other members the log time, and waits for their answers for syncInterval at most. It then
// corrects the time of day, which is log time plus an offset, by the median of the voters' wall clocks. That
// correction moves no TTL.
func (c Syncer) broadcast(ctx context.Context, otherVoters []transport.Member, members []raftgroup.Member) {
	ctx, cancel := context.WithTimeout(ctx, syncInterval)
	defer cancel()
	arrived := make(chan logtime.Answer, len(otherVoters))
	var asking sync.WaitGroup
	for _, voter := range otherVoters {
		asking.Go(func() {
			answer, err := c.exchange(ctx, voter, c.Reading())
			if err == nil {
				arrived <- answer
			}
		})
	}
	for _, member := range members {
		if !member.Voter {
			// A learner reports dates to its clients too, so it needs the offset. Its own clock has no say.
			asking.Go(func() { _, _ = c.exchange(ctx, member.Member, c.Reading()) })
		}
	}
	asking.Wait()
	close(arrived)
	answers := []logtime.Answer{c.Answer()}
	for answer := range arrived {
		answers = append(answers, answer)
	}
	c.AdjustOffset(answers, len(otherVoters)+1)
}
