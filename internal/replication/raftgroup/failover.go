package raftgroup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/dial"
)

// failover replaces a leader whose process has ended, without waiting for an election timeout.
//
//	the connection of its appends ends
//	its address refuses connections        a leader that is silent or unreachable may be alive
//	every other voter that answers agrees  it has seen the same, and has no newer log
//	raft campaigns
//
// Safety does not depend on it: votes alone decide who leads. But raft campaigns here without a
// pre-vote, and gets votes from members that still know a leader (raft.go: timeoutNow, requestVote).
// The agreement takes the place of the pre-vote, so that a broken connection never deposes a leader.
type failover struct {
	group *Group
	// appends is the context of the connection on which the last append came; nil before. A leader
	// sends appends even if there are no entries (replication.go: replicate).
	appends atomic.Pointer[context.Context]
	// woken receives a value when that connection has ended.
	woken chan struct{}
}

// noteAppend is called with the context of the connection of each append.
func (s *failover) noteAppend(connection context.Context) {
	if last := s.appends.Load(); last != nil && *last == connection {
		return
	}
	s.appends.Store(&connection)
	context.AfterFunc(connection, s.wake)
}

// wake makes this node look whether the leader has to be replaced.
func (s *failover) wake() {
	select {
	case s.woken <- struct{}{}:
	default: // it is about to look
	}
}

// isVoter reports whether a member has a vote.
func isVoter(servers []raft.Server, id transport.NodeID) bool {
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return s.Suffrage == raft.Voter && s.ID == raft.ServerID(id) })
}

// run replaces leaders until the group closes.
func (s *failover) run() {
	for {
		select {
		case <-s.woken:
			s.replaceLeader()
		case <-s.group.ctx.Done():
			return
		}
	}
}

// replaceLeader makes raft campaign if the process of the leader has ended and this node is the one
// to succeed it.
func (s *failover) replaceLeader() {
	g := s.group
	i := g.current.Load()
	leader := g.Leader()
	if i == nil || leader.ID == "" || leader.ID == g.config.Self || !isVoter(g.servers(), g.config.Self) {
		return
	}
	ctx, cancel := context.WithTimeout(g.ctx, g.config.ElectionTimeout)
	defer cancel()
	if !s.isGone(ctx, leader) {
		return
	}
	// Again if the first election fails: raft may still have been storing the last entries of the
	// leader on one of the voters when they agreed.
	for ctx.Err() == nil {
		term := i.raft.CurrentTerm()
		agreed := s.isAgreed(ctx, i, term, leader)
		if now := g.Leader(); now.ID != "" && now.ID != leader.ID {
			return
		}
		if agreed && !g.stable.saving.Load() && i.raft.CurrentTerm() == term && i.raft.State() == raft.Follower {
			i.transport.campaign()
		}
		backoff.Sleep(ctx, g.config.ElectionTimeout/20)
	}
}

// isGone reports whether the process of the leader has ended, as far as this node can see: the
// connection of its appends, if there was one, has ended, and its address refuses new ones.
func (s *failover) isGone(ctx context.Context, leader transport.Member) bool {
	if appends := s.appends.Load(); appends != nil {
		select {
		case <-(*appends).Done():
		case <-ctx.Done():
			return false
		}
	}
	pauses := backoff.Schedule{Min: time.Millisecond, Max: s.group.config.ElectionTimeout}
	for failures := 1; ctx.Err() == nil; failures++ {
		_, err := s.group.config.RPC.transport.Call(ctx, leader, transport.Control, transport.MethodConfirm, wire.EncodeTerm(0))
		if dial.IsRefused(err) {
			return true
		}
		_, answered := errors.AsType[*transport.RemoteError](err)
		_, refused := errors.AsType[*transport.RefusedError](err)
		if err == nil || answered || refused {
			return false
		}
		// The connections and the port of a process do not close at the same moment.
		backoff.Sleep(ctx, pauses.After(failures))
	}
	return false
}

// isAgreed reports whether this node is the one to succeed the leader of a term: all other voters
// that answer in time agree, and they are a majority with this node.
func (s *failover) isAgreed(ctx context.Context, i *instance, term uint64, leader transport.Member) bool {
	g := s.group
	ctx, cancel := context.WithTimeout(ctx, g.config.ElectionTimeout/4)
	defer cancel()
	last := i.raft.LastIndex()
	lastTerm, _ := g.guard.termAt(last)
	others := slices.DeleteFunc(g.OtherVoters(), func(m transport.Member) bool { return m.ID == leader.ID })
	type answer struct {
		agrees bool
		err    error
	}
	answers := make(chan answer, len(others))
	for _, other := range others {
		i.transport.start(func() {
			body, err := g.config.RPC.transport.Call(ctx, other, transport.Control, transport.MethodSucceed, wire.EncodeVote(term, last, lastTerm, false))
			a := answer{err: err}
			if err == nil {
				_, a.agrees, a.err = wire.DecodeResult(body)
			}
			answers <- a
		})
	}
	agreeing := 1
	for range others {
		select {
		case a := <-answers:
			if a.err == nil && !a.agrees {
				return false
			}
			if a.err == nil {
				agreeing++
			}
		case <-i.transport.ctx.Done():
			return false
		}
	}
	voters := len(others) + 2
	return agreeing > voters/2
}

// agrees reports whether this node wants another one to succeed the leader. Of two with equal logs,
// the one with the higher id does, so that they do not split the votes.
func (s *failover) agrees(ctx context.Context, i *instance, candidate transport.NodeID, req *raft.RequestVoteRequest) bool {
	g := s.group
	ctx, cancel := context.WithTimeout(ctx, g.config.ElectionTimeout/4)
	defer cancel()
	leader := g.Leader()
	if i.raft.CurrentTerm() > req.Term || leader.ID == g.config.Self || (leader.ID != "" && !s.isGone(ctx, leader)) {
		return false
	}
	last := i.raft.LastIndex()
	lastTerm, _ := g.guard.termAt(last)
	order := cmp.Or(cmp.Compare(lastTerm, req.LastLogTerm), cmp.Compare(last, req.LastLogIndex), cmp.Compare(g.config.Self, candidate))
	if order > 0 {
		s.wake() // it may not have noticed that the leader is gone
	}
	return order < 0
}

// handleSucceed answers a follower that wants to succeed the leader.
func (r *RPC) handleSucceed(ctx context.Context, from transport.Member, body []byte, reply func([]byte, error)) {
	req, err := wire.DecodeVote(body, headerOf(from))
	if err != nil {
		reply(nil, err)
		return
	}
	s := r.failover.Load()
	if s == nil {
		reply(nil, errNotRunning)
		return
	}
	i := s.group.current.Load()
	if i == nil || !i.transport.start(func() { reply(wire.EncodeResult(req.Term, s.agrees(ctx, i, from.ID, req)), nil) }) {
		reply(nil, errNotRunning)
	}
}

// campaign makes raft ask for votes at once, as the target of a leadership transfer does.
func (t *raftTransport) campaign() {
	request := raft.RPC{
		Command:  &raft.TimeoutNowRequest{RPCHeader: headerOf(transport.Member{ID: t.config.Self})},
		RespChan: make(chan raft.RPCResponse, 1),
	}
	t.inject(request)
}
