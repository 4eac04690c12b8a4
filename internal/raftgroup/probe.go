package raftgroup

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/transport"
)

// A leader cannot tell by itself whether another member would do better: all disks or all links may be as slow as its
// own. So it asks each voter to time a trial commit. The voter syncs its disk, and asks the other voters to sync theirs,
// until a majority has. No entry is written.
//
//	trial   u8 1 | index u64 | flags u8 (1 ask the other voters, 2 the sender is one of them)
//	timed   u8 1 | nanoseconds u64
//
// A member refuses if it is unfit or lacks the entry at the index, and so does release v0.2.0.

// trialTimeouts bounds a trial, in election timeouts. It includes the way from a leader with slow links and back.
const trialTimeouts = 3

var errNoMajority = errors.New("no majority has taken part in the trial")

// trial is the request for a trial commit.
type trial struct {
	// index is an entry that each participant must have.
	index uint64
	// asCandidate is true if the receiver leads the trial. withSender then says whether the sender may take part.
	asCandidate, withSender bool
}

// timing is the result of a trial at one member.
type timing struct {
	member transport.Member
	took   time.Duration
	err    error
}

// askAll sends a trial to some members. The channel gets one timing for each, at the latest when ctx ends.
func (g *Group) askAll(ctx context.Context, i *instance, members []transport.Member, t trial) <-chan timing {
	timings := make(chan timing, len(members))
	request := encode(9).u64(t.index).flags(t.asCandidate, t.withSender).body
	for _, member := range members {
		started := i.transport.start(func() {
			answer, err := g.config.RPC.transport.Call(ctx, member, transport.Control, methodTrial, request)
			d := decode(answer)
			took := time.Duration(d.u64())
			if err == nil {
				err = d.end()
			}
			timings <- timing{member, max(took, 0), err}
		})
		if !started {
			timings <- timing{member: member, err: errNotRunning}
		}
	}
	return timings
}

// handleTrial takes part in a trial.
func (r *RPC) handleTrial(_ context.Context, from transport.Member, body []byte, reply func([]byte, error)) {
	d := decode(body)
	index, flags := d.u64(), d.u8()
	if err := d.end(); err != nil {
		reply(nil, err)
		return
	}
	g := r.group.Load()
	if g == nil {
		reply(nil, errNotRunning)
		return
	}
	i := g.current.Load()
	serve := func() {
		ctx, cancel := context.WithTimeout(i.transport.ctx, trialTimeouts*g.config.ElectionTimeout)
		defer cancel()
		took, err := g.runTrial(ctx, i, from.ID, trial{index, flag(flags, 0), flag(flags, 1)})
		reply(encode(8).u64(uint64(took)).body, err)
	}
	if i == nil || !i.transport.start(serve) {
		reply(nil, errNotRunning)
	}
}

// runTrial returns how long the part of this node in a trial takes.
func (g *Group) runTrial(ctx context.Context, i *instance, from transport.NodeID, t trial) (time.Duration, error) {
	if err := g.unfit(); err != nil {
		return 0, err
	}
	if i.raft.LastIndex() < t.index || !isVoter(g.servers(), g.config.Self) {
		return 0, errNotCaughtUp
	}
	if !t.asCandidate {
		return g.probeDisk(ctx)
	}
	others := g.OtherVoters()
	missing := (len(others) + 1) / 2 // a majority, without this node
	if !t.withSender {
		others = slices.DeleteFunc(others, func(m transport.Member) bool { return m.ID == from })
	}
	began := time.Now()
	timings := g.askAll(ctx, i, others, trial{index: t.index})
	own, err := g.probeDisk(ctx)
	if err != nil {
		return 0, err
	}
	// A member that answers quickly may have been slow a moment ago, so later answers can improve the result.
	var times []time.Duration
	for range others {
		answer := <-timings
		if answer.err != nil {
			continue
		}
		elapsed := time.Since(began)
		times = append(times, max(answer.took, elapsed))
		slices.Sort(times)
		if len(times) >= missing && times[missing-1] <= max(elapsed, g.office.tolerated()) {
			break
		}
	}
	if missing == 0 || len(times) < missing {
		return 0, errNoMajority
	}
	return max(own, times[missing-1]), nil
}

// probeDisk syncs the disk, and returns the longest recent wait for it. Concurrent trials share one sync.
func (g *Group) probeDisk(ctx context.Context) (time.Duration, error) {
	asked := time.Now()
	select {
	case g.office.probing <- struct{}{}:
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	defer g.office.probing.unlock()
	if g.office.probed.Before(asked) {
		probe := g.Stall.io.begin()
		err := g.config.WAL.Probe()
		probe.end()
		if err != nil {
			return 0, err
		}
		g.office.probed = time.Now()
	}
	return g.Stall.worst(), nil
}
