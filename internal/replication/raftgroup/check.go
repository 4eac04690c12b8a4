package raftgroup

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/termlimit"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
)

// Members have bugs too, and memory has errors. raft believes what a member sends: it stores
// entries with a gap before them and panics when it commits them, it adopts the highest possible
// term, after which there is no election, and it stores what no node can merge. All of that is on
// disk, so no restart helps. So an RPC reaches raft only if a leader or candidate without a bug
// could have sent it.

// refusalInterval is how often refused RPCs are logged.
const refusalInterval = time.Minute

// noteRefusal logs that an RPC of another member was refused.
func (t *raftTransport) noteRefusal(from raft.RPCHeader, err error) {
	last := t.refusalLogged.Load()
	now := time.Now()
	due := last == nil || now.Sub(*last) >= refusalInterval
	if !errors.Is(err, wire.ErrRefused) || !due {
		return
	}
	if t.refusalLogged.CompareAndSwap(last, &now) {
		t.config.Log.Error("rejected a message from a member: one of the two nodes has a bug or corrupt memory, or this node runs an older release",
			"member", string(from.ID), "error", err)
	}
}

// checkTerm checks the term of any RPC or response.
func (t *raftTransport) checkTerm(term uint64) error {
	if own := t.stable.term.Load(); !t.terms.Admits(own, term) {
		return wire.Impossible("term %d after term %d: too many elections to be plausible; if this lasts, give the member with that term an empty data directory", term, own)
	}
	return nil
}

// checkLeader checks the term of an RPC that only the leader of that term sends.
func (t *raftTransport) checkLeader(term uint64) error {
	t.leaderTerm.Store(term)
	// The state is read last: raft leaves it before it changes the term.
	if state := t.raft.Load(); t.stable.term.Load() == term && state != nil && (*state).State() == raft.Leader {
		return wire.Impossible("this node itself leads term %d", term)
	}
	return t.checkTerm(term)
}

// checkOtherLeader returns an error if this node follows another leader than the sender. raft may
// still name the previous leader for a moment, until the next heartbeat, so this is only for what is
// sent again.
func (t *raftTransport) checkOtherLeader(from raft.RPCHeader) error {
	if state := t.raft.Load(); state != nil {
		if _, leader := (*state).LeaderWithID(); leader != "" && string(leader) != string(from.ID) {
			return wire.Impossible("node %s acts as the leader, which is node %s", from.ID, leader)
		}
	}
	return nil
}

// readVote reads the request for a vote, or for a pre-vote.
func (t *raftTransport) readVote(in *incoming) (*raft.RequestVoteRequest, error) {
	req, err := wire.DecodeVote(in.body, in.header)
	if err == nil && req.LastLogTerm >= req.Term {
		err = wire.Impossible("a candidate of term %d has an entry of term %d", req.Term, req.LastLogTerm)
	}
	if err == nil {
		err = t.checkTerm(req.Term)
	}
	return req, err
}

// readAppendResponse sets resp, unless it returns an error.
func (t *raftTransport) readAppendResponse(body []byte, resp *raft.AppendEntriesResponse) error {
	var read raft.AppendEntriesResponse
	err := wire.DecodeAppendResponse(body, &read)
	if err == nil {
		err = t.checkTerm(read.Term)
	}
	if err == nil {
		*resp = read
	}
	return err
}

// readResult reads the response to a vote, a pre-vote or a snapshot.
func (t *raftTransport) readResult(body []byte) (term uint64, ok bool, err error) {
	term, ok, err = wire.DecodeResult(body)
	if err == nil {
		err = t.checkTerm(term)
	}
	if err != nil {
		return 0, false, err
	}
	return term, ok, nil
}

// checkOwnTerm returns an error if this node has no leader, and the last one that was heard does not believe its term.
func (g *Group) checkOwnTerm() error {
	t := g.config.RPC.raft.Load()
	if t == nil {
		return nil
	}
	leader := t.leaderTerm.Load()
	own := t.stable.term.Load()
	if leader == 0 || new(termlimit.Limit).Admits(leader, own) || g.Leader().ID != "" {
		return nil
	}
	return fmt.Errorf("the term of this node, %d, is implausibly far above the leader's, %d: if this lasts, start it with an empty data directory", own, leader)
}
