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

// Syncer keeps a clock in agreement with the clocks of the other voters.
type Syncer struct {
	*Clock
	Port *transport.Transport
	// Locate returns the address of a member.
	Locate func(transport.NodeID) string
}

// exchange tells another member what this node knows of log time, and returns what that one knows.
func (c Syncer) exchange(ctx context.Context, member transport.Member, known logtime.Reading) (a logtime.Answer, err error) {
	request := binary.LittleEndian.AppendUint64(known.Append(nil), uint64(c.Target()))
	body, err := c.Port.Call(ctx, member, transport.Control, transport.MethodTime, request)
	if err != nil {
		return a, err
	}
	if a.Estimate, body, err = logtime.ReadReading(body); err != nil {
		return a, err
	}
	if a.Note, body, err = logtime.ReadReading(body); err != nil {
		return a, err
	}
	if len(body) != 8 {
		return a, fmt.Errorf("the log time reply has %d trailing bytes", len(body)-8)
	}
	a.Wall = logtime.Wall(binary.LittleEndian.Uint64(body))
	return c.Received(a), nil
}

// OpenTerm finds out the log time in a term that this node has begun to lead. Nothing is stamped until
// it returns. State is the log time of the state. See logtime.Choose.
func (c Syncer) OpenTerm(ctx context.Context, term uint64, state logtime.State, others []transport.Member) error {
	answers := c.collect(ctx, state, others)
	if err := ctx.Err(); err != nil {
		return err
	}
	choice, _ := c.Choose(state, answers, len(others)+1, true)
	c.StartTerm(term, choice.Anchor, state)
	c.AdjustOffset(answers, len(others)+1)
	if choice.Changed >= logtime.ChangedMin {
		c.log.Warn("the wall clocks do not agree on how long all nodes were down: some were adjusted in the meantime, and keys with a TTL may expire late or early by the difference",
			"difference", choice.Changed.Round(time.Millisecond).String())
	}
	// Before anything is stamped: if the power fails right after a stamp, this node must not
	// have forgotten the time.
	c.saveNote()
	return nil
}

// collect asks the other voters what they know of log time, until a majority has answered and more
// answers would not help, or moreAnswersWait has passed, or ctx ends.
func (c Syncer) collect(ctx context.Context, state logtime.State, others []transport.Member) []logtime.Answer {
	type heard struct {
		member int
		answer logtime.Answer
	}
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	arrived := make(chan heard)
	for i, other := range others {
		asking.Go(func() {
			for again := true; again; again = backoff.Sleep(ctx, askAgainAfter) {
				other.Addr = c.Locate(other.ID) // the member may have moved
				answer, err := c.exchange(ctx, other, logtime.Reading{})
				if err != nil {
					continue
				}
				select {
				case arrived <- heard{i, answer}:
				case <-ctx.Done():
				}
				if !answer.Behind(state) {
					return
				}
			}
		})
	}
	latest := make(map[int]logtime.Answer)
	patience := time.NewTimer(moreAnswersWait)
	defer patience.Stop()
	for late := false; ; {
		all, behind := []logtime.Answer{c.Answer()}, false
		for _, answer := range latest {
			all, behind = append(all, answer), behind || answer.Behind(state)
		}
		if voters := len(others) + 1; len(all) > voters/2 {
			choice, known := c.Choose(state, all, voters, !behind || late)
			if known && (choice.Sure || len(all) == voters || late) {
				return all
			}
		}
		select {
		case h := <-arrived:
			latest[h.member] = h.answer
		case <-patience.C:
			late = true
		case <-ctx.Done():
			return all
		}
	}
}

// Run tells the other members the log time while this node leads, and corrects the time of
// day by the wall clocks of the voters. A node that has just started and follows asks the leader immediately: it may
// be the next leader.
func (c Syncer) Run(ctx context.Context, group *raftgroup.Group) {
	for ctx.Err() == nil {
		changed := group.Changed()
		again := cadence.After(syncInterval)
		if _, err := group.LeaderTerm(); err == nil {
			c.broadcast(ctx, group.OtherVoters(), group.Members())
		} else if leader := group.Leader(); leader.ID != "" && c.Reading().Term == 0 {
			asking, cancel := context.WithTimeout(ctx, syncInterval)
			if answer, err := c.exchange(asking, leader, logtime.Reading{}); err == nil {
				c.Update(answer.Estimate)
			}
			cancel()
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-again:
		}
	}
}

// broadcast is one round of Run on the leader. It waits for replies for syncInterval at most.
func (c Syncer) broadcast(ctx context.Context, others []transport.Member, members []raftgroup.Member) {
	ctx, cancel := context.WithTimeout(ctx, syncInterval)
	defer cancel()
	arrived := make(chan logtime.Answer, len(others))
	var asking sync.WaitGroup
	for _, other := range others {
		asking.Go(func() {
			if answer, err := c.exchange(ctx, other, c.Reading()); err == nil {
				arrived <- answer
			}
		})
	}
	for _, member := range members {
		if !member.Voter { // it serves dates too, but its clock has no say
			asking.Go(func() { _, _ = c.exchange(ctx, member.Member, c.Reading()) })
		}
	}
	asking.Wait()
	close(arrived)
	answers := []logtime.Answer{c.Answer()}
	for answer := range arrived {
		answers = append(answers, answer)
	}
	c.AdjustOffset(answers, len(others)+1)
}
