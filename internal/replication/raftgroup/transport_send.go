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

// This file sends the RPCs of hashicorp/raft and waits for their responses: heartbeats, requests for votes, snapshots, and
// the appends to a follower that has no pipeline (pipeline.go). It also records what the responses show of each follower,
// which raft does not expose. Decisions about leadership, members and the length of the log use those records.
//
// Invariants:
//
//   - A node that no longer leads a term begins no append or heartbeat in that term.
//   - A node whose disk hangs sends no heartbeat, append or request for a vote, so that the others elect a leader without it.
//   - raft gets a response only if its term is plausible (readAppendResponse, readResult).
//   - A leader steps down if a response has a later term, even the response to a heartbeat.
//   - An append or a snapshot has no fixed timeout, after which a slow transfer would start again and never end.
//
// raft calls these methods concurrently. For each follower it has one goroutine for heartbeats and one for appends and
// snapshots, and it starts one goroutine for each request for a vote. The records have their own locks.

// call sends a request to a member and waits for the response. Each class has its own connection.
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

// AppendEntries implements raft.Transport. raft uses it both for heartbeats and for entries.
func (t *raftTransport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.hasSteppedDown(req.Term) {
		return raft.ErrNotLeader
	}
	var answer []byte
	var err error
	sent := time.Now()
	heartbeat := wire.IsHeartbeat(req)
	if heartbeat {
		// Heartbeats use another connection than entries, so that they never wait behind a large append.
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
		// The response proves only that the member followed this leader at some moment after the heartbeat was sent.
		t.configurations.noteContact(transport.NodeID(id), sent)
		t.followers.update(transport.NodeID(id), func(f *follower) { f.noteHeartbeat(sent) })
	case resp.Success:
		t.noteAccepted(id, req.Term, lastEntry(req), storedCommit(req))
	case heartbeat && resp.Term > req.Term:
		t.learnTerm(transport.NodeID(id), resp.Term)
	}
	return nil
}

// learnTerm makes raft step down, because a member has answered a heartbeat with a later term.
//
// raft ignores the term in such a response, and even counts the refusal as contact (replication.go: heartbeat). The member
// would refuse this leader forever, and never take part again. raft cannot be told a term directly, so it receives a made-up
// request for a vote. It adopts the term, and refuses the vote because the candidate's log is empty (raft.go: requestVote).
func (t *raftTransport) learnTerm(from transport.NodeID, term uint64) {
	request := &raft.RequestVoteRequest{
		// Without an id, raft does not check whether the sender is in its configuration.
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, Addr: []byte(wire.AddressOf(from))},
		Term:      term,
		// Without this flag, raft ignores a candidate for as long as it knows a leader, including itself.
		LeadershipTransfer: true,
	}
	t.inject(raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)})
}

// noteAccepted records that a follower has accepted an append. Its log matches the leader's up to last, and it has the
// committed log up to stored on its disk.
func (t *raftTransport) noteAccepted(id raft.ServerID, term, last, stored uint64) {
	t.holds.Advance(id, last)
	t.followers.update(transport.NodeID(id), func(f *follower) { f.noteStored(term, last) })
	t.config.SetStoredIndex(transport.NodeID(id), stored)
}

// lastEntry returns the index up to which the log of a follower matches the leader's log once it has accepted an append.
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
	// This node has just supported another candidate, which may still be storing its own vote on a slow disk. A second
	// candidate would split the votes.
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

// InstallSnapshot implements raft.Transport. It has no timeout: the connection ends if the receiver no longer responds.
func (t *raftTransport) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := t.takeTurn(id, req.Term, data); err != nil {
		return err
	}
	// The log keeps the entries after this snapshot. Otherwise they might be gone when the snapshot has arrived, and the
	// member would need another snapshot: under load, forever.
	t.holds.Begin(id, req.LastLogIndex)
	// A deposed leader cancels the transfer, because the receiver can neither vote nor accept entries during it.
	ctx, stop := t.whileReplicating(id, req.Term)
	defer stop()
	answer, err := t.config.RPC.transport.Stream(ctx, t.config.member(id), transport.MethodSnapshot, wire.EncodeSnapshot(req), data)
	t.snapshots.leave(id)
	if err == nil {
		resp.Term, resp.Success, err = t.readResult(answer)
	}
	if err == nil && resp.Success {
		t.noteSnapshotSent(id, req)
	} else {
		t.noteSnapshotFailed(id, req.Term)
	}
	if err != nil {
		// raft doubles its pause after each failure, up to 10 s (replication.go: replicateTo). So an absence of the member is
		// reported as one failure, when it has ended. The snapshot is closed first, because it keeps files from being deleted.
		if reader, ok := data.(io.Closer); ok {
			_ = reader.Close() // raft closes it again
		}
		t.awaitContact(id, req.Term)
	}
	return err
}

func (t *raftTransport) noteSnapshotSent(id raft.ServerID, req *raft.InstallSnapshotRequest) {
	t.holds.Advance(id, req.LastLogIndex)
	t.followers.update(transport.NodeID(id), func(f *follower) { f.noteStored(req.Term, req.LastLogIndex) })
	t.config.Counters.Snapshots.Sent.Add(1)
}

func (t *raftTransport) noteSnapshotFailed(id raft.ServerID, term uint64) {
	t.config.Counters.Snapshots.Failed.Add(1)
	t.holds.Release(id) // the next attempt sends the newest snapshot
	t.followers.update(transport.NodeID(id), func(f *follower) {
		// If the member answers heartbeats, every further attempt may fail too. A transfer of leadership to a preferred voter
		// waits for a snapshot in transit, and must not wait for such attempts.
		if time.Since(f.heartbeat) < contactTimeouts*t.config.ElectionTimeout {
			f.snapshotFailedTerm = term
		}
	})
}
