package raftgroup

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

func (t *raftTransport) call(ctx context.Context, to raft.ServerID, class transport.Class, method transport.Method, body []byte) ([]byte, error) {
	if err := t.stall.Err(); err != nil {
		return nil, err
	}
	return t.config.RPC.transport.Call(ctx, t.config.member(to), class, method, body)
}

// callControl makes a call that waits for no disk, and must not take longer than an election timeout.
func (t *raftTransport) callControl(to raft.ServerID, method transport.Method, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(t.ctx, t.config.ElectionTimeout)
	defer cancel()
	return t.call(ctx, to, transport.Control, method, body)
}

// AppendEntries implements raft.Transport.
func (t *raftTransport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.hasSteppedDown(req.Term) {
		return raft.ErrNotLeader
	}
	var answer []byte
	var err error
	sent, heartbeat := time.Now(), wire.IsHeartbeat(req)
	if heartbeat {
		answer, err = t.callControl(id, t.config.heartbeatMethod(id), wire.EncodeAppend(req, 0))
	} else {
		answer, err = t.sendAppend(id, req)
	}
	if err != nil {
		return err
	}
	if err := t.readAppendResponse(answer, resp); err != nil {
		return err
	}
	switch {
	case resp.Success && heartbeat:
		t.configurations.noteContact(transport.NodeID(id), sent)
		t.followers.update(transport.NodeID(id), func(f *follower) { f.noteHeartbeat(sent) })
	case resp.Success:
		t.noteAccepted(id, req.Term, lastEntry(req), storedCommit(req))
	case heartbeat && resp.Term > req.Term:
		t.learnTerm(transport.NodeID(id), resp.Term)
	}
	return nil
}

// learnTerm makes raft step down for a later term that a member has.
//
// raft ignores the term in the answer to a heartbeat, and counts the refusal as contact (replication.go: heartbeat).
// The member would never take part again. So raft receives the request of a candidate with an empty log, for which it
// adopts the term and refuses its vote (raft.go: requestVote).
func (t *raftTransport) learnTerm(from transport.NodeID, term uint64) {
	request := raft.RPC{
		Command:  &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, Addr: []byte(wire.AddressOf(from))}, Term: term, LeadershipTransfer: true},
		RespChan: make(chan raft.RPCResponse, 1),
	}
	t.inject(request)
}

// noteAccepted is called when a follower has accepted an append. It has the leader's log up to last,
// and the committed log up to stored on its disk.
func (t *raftTransport) noteAccepted(id raft.ServerID, term, last, stored uint64) {
	t.holds.Advance(id, last)
	t.followers.update(transport.NodeID(id), func(f *follower) { f.noteStored(term, last) })
	t.config.SetStoredIndex(transport.NodeID(id), stored)
}

// lastEntry returns the index up to which the log of a follower that accepts an append is that of
// the leader.
func lastEntry(req *raft.AppendEntriesRequest) uint64 {
	return req.PrevLogEntry + uint64(len(req.Entries))
}

// storedCommit returns the index up to which a follower that accepted an append has the committed
// log on its disk.
func storedCommit(req *raft.AppendEntriesRequest) uint64 {
	return min(req.LeaderCommitIndex, lastEntry(req))
}

// RequestVote implements raft.Transport.
func (t *raftTransport) RequestVote(id raft.ServerID, _ raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	answer, err := t.askForVote(id, req.Term, wire.EncodeVote(req.Term, req.LastLogIndex, req.LastLogTerm, req.LeadershipTransfer))
	if err != nil {
		return err
	}
	resp.Term, resp.Granted, err = t.readResult(answer)
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (t *raftTransport) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if t.election.defers() {
		return errVoting
	}
	t.election.fitTimer() // raft may store its own vote next
	answer, err := t.askForPreVote(id, wire.EncodeVote(req.Term, req.LastLogIndex, req.LastLogTerm, false))
	if err != nil {
		return err
	}
	resp.Term, resp.Granted, err = t.readResult(answer)
	return err
}

// TimeoutNow implements raft.Transport. Only raft's own leadership transfer calls it, which is not used: see handover.
func (t *raftTransport) TimeoutNow(raft.ServerID, raft.ServerAddress, *raft.TimeoutNowRequest, *raft.TimeoutNowResponse) error {
	return errors.ErrUnsupported
}

// InstallSnapshot implements raft.Transport. It has no timeout: the transport between nodes gives
// up a receiver that no longer responds. A deposed sender cancels, because the receiver cannot vote
// or accept entries meanwhile.
func (t *raftTransport) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := t.takeTurn(id, req.Term, data); err != nil {
		return err
	}
	t.holds.Begin(id, req.LastLogIndex)
	ctx, stop := t.whileReplicating(id, req.Term)
	defer stop()
	answer, err := t.config.RPC.transport.Stream(ctx, t.config.member(id), transport.MethodSnapshot, wire.EncodeSnapshot(req), data)
	t.snapshots.leave(id)
	if err == nil {
		resp.Term, resp.Success, err = t.readResult(answer)
	}
	if err == nil && resp.Success {
		t.holds.Advance(id, req.LastLogIndex)
		t.followers.update(transport.NodeID(id), func(f *follower) { f.noteStored(req.Term, req.LastLogIndex) })
		t.config.Counters.Snapshots.Sent.Add(1)
	} else {
		t.config.Counters.Snapshots.Failed.Add(1)
		t.holds.Release(id) // the next attempt sends the newest snapshot
		t.followers.update(transport.NodeID(id), func(f *follower) {
			if time.Since(f.heartbeat) < contactTimeouts*t.config.ElectionTimeout {
				f.snapshotFailedTerm = req.Term
			}
		})
	}
	if err != nil {
		if reader, ok := data.(io.Closer); ok {
			_ = reader.Close() // it pins files of the state; raft closes it again
		}
		t.awaitContact(id, req.Term)
	}
	return err
}
