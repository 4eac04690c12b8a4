package raftgroup

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

// This file passes the RPCs of other nodes to hashicorp/raft, and returns raft's responses. raft believes every message and
// stores the result on disk, where a restart does not undo it. So each handler first checks its message.
//
// Invariants:
//
//   - raft receives only messages that a correct member could have sent (check.go, package wire).
//   - raft handles the appends of one connection in the order of their arrival.
//   - An append is acknowledged only once the whole log is durable.
//   - A heartbeat bypasses raft's main goroutine only if it cannot change the term or depose a leader.
//
// A handler runs on the goroutine that reads its connection, and the next message waits until it has returned. So a handler
// does not wait for raft's response; dispatch leaves that to another goroutine. A handler either returns an error, which its
// caller sends as the reply, or sees to it that incoming.reply is called. A snapshot has its own connection, and its handler
// waits for the response.

// incoming is an RPC from another node.
type incoming struct {
	ctx    context.Context // ends with the connection
	header raft.RPCHeader  // names the sender, which the connection's handshake has identified
	body   []byte
	reply  func([]byte, error)
}

// dispatch passes an RPC to raft's main goroutine, and returns once raft has taken it. Another goroutine waits for the
// response, calls done with it unless done is nil, and replies. An error of done replaces the response.
func (t *raftTransport) dispatch(in *incoming, command any, done func(response any) error) error {
	responses := make(chan raft.RPCResponse, 1)
	select {
	case t.consumer <- raft.RPC{Command: command, RespChan: responses}:
	case <-in.ctx.Done():
		return in.ctx.Err()
	case <-t.ctx.Done():
		return errNotRunning
	}
	started := t.start(func() {
		inflight.GrowStack()
		select {
		case response := <-responses:
			if response.Error == nil && done != nil {
				response.Error = done(response.Response)
			}
			in.reply(wire.EncodeResponse(response))
		case <-t.ctx.Done():
			in.reply(nil, errNotRunning)
		}
	})
	if !started {
		return errNotRunning
	}
	return nil
}

// handleAppend receives an AppendEntries RPC that is not a heartbeat.
func (t *raftTransport) handleAppend(in *incoming) error {
	req, err := wire.DecodeAppend(in.body, in.header)
	if err != nil {
		return err
	}
	if err := t.checkLeader(req.Term); err != nil {
		return err
	}
	if err := wire.CheckAppend(req); err != nil {
		return err
	}
	// A node that must never vote refuses a leader that does not know this, because that leader might promote it.
	if t.config.NeverVote && t.configurations.group.unawareLeader.leads(req.Term) {
		return errUnawareLeader
	}
	// A leader has every committed entry. If its log ends before an entry that this node has applied, some member has lost
	// acknowledged data. raft would not notice; the guard asks the leader, and stops this node if that is true.
	if leaderLast := wire.LeaderLastIndex(in.body); leaderLast > 0 {
		if err := t.guard.checkLastIndex(raft.ServerID(in.header.ID), req.Term, leaderLast); err != nil {
			return err
		}
	}
	t.skipCovered(req)
	return t.dispatch(in, req, func(response any) error { return t.finishAppend(in, req, response) })
}

// finishAppend runs after raft has handled an append, and before the leader gets the response.
func (t *raftTransport) finishAppend(in *incoming, req *raft.AppendEntriesRequest, response any) error {
	t.applyCommitHint() // a commit index may have been waiting for these entries
	resp, ok := response.(*raft.AppendEntriesResponse)
	if ok && !resp.Success && resp.Term == req.Term {
		// raft has refused the current leader, usually because the logs differ at the previous entry. That is normal for an
		// uncommitted entry. For an applied entry it means that the leader has lost committed data.
		if err := t.guard.checkTerm(raft.ServerID(in.header.ID), req.Term, req.PrevLogEntry, req.PrevLogTerm); err != nil {
			return err
		}
	}
	// If this node has just been the leader, it may still be syncing its last entries (async_append.go). raft takes them for
	// stored, and the new leader would count this node towards their majority.
	if err := t.waitDurable(); err != nil {
		return err
	}
	if ok && resp.Success {
		// A leader sends only a commit index that is durable on its own disk, so both nodes have the log up to there.
		t.config.SetStoredIndex(transport.NodeID(in.header.ID), storedCommit(req))
		t.config.SetStoredIndex(t.config.Self, storedCommit(req))
	}
	return nil
}

func (t *raftTransport) handleHeartbeat(in *incoming) error { return t.receiveHeartbeat(in, false) }

// handleObserverHeartbeat receives the heartbeat of a leader that knows that this node must never vote.
func (t *raftTransport) handleObserverHeartbeat(in *incoming) error {
	return t.receiveHeartbeat(in, true)
}

// receiveHeartbeat calls raft's heartbeat handler directly where that is safe, and otherwise passes the heartbeat to raft's
// main goroutine. The direct call lets a follower respond while its main goroutine waits for the disk.
//
// The handler runs concurrently with the main goroutine, and writes raft's role and term (raft.go: processHeartbeat,
// appendEntries). If it deposed a leader, the main goroutine could stamp that leader's next entries with the term of its
// successor (raft.go: dispatchLogs). Two different entries would then have the same index and term, and the logs would
// diverge unnoticed. So the handler runs only on a follower whose term is already the heartbeat's term, and only while
// that term cannot change. The node cannot become the leader meanwhile, because that needs a new term.
func (t *raftTransport) receiveHeartbeat(in *incoming, asObserver bool) error {
	req, err := wire.DecodeAppend(in.body, in.header)
	if err != nil {
		return err
	}
	// Any other append would make the handler change the log or the commit index, beside the main goroutine.
	if !wire.IsHeartbeat(req) {
		return wire.ErrBody
	}
	if err := t.checkLeader(req.Term); err != nil {
		return err
	}
	if t.config.NeverVote {
		if err := t.configurations.group.admitHeartbeat(req.Term, asObserver); err != nil {
			return err
		}
	}
	responses := make(chan raft.RPCResponse, 1)
	handled := false
	if state := t.raft.Load(); state != nil {
		t.stable.withFixedTerm(req.Term, func() {
			if (*state).State() == raft.Follower {
				t.heartbeatHandler(raft.RPC{Command: req, RespChan: responses})
				handled = true
			}
		})
	}
	if !handled {
		return t.dispatch(in, req, nil)
	}
	select {
	case response := <-responses:
		in.reply(wire.EncodeResponse(response))
		return nil
	default:
		return errNotRunning // raft is shutting down and did not respond
	}
}

// handleVote receives a RequestVote RPC.
//
// raft refuses a candidate that is no voter in this node's newest configuration. But a member that was away may not know
// the members that have replaced others meanwhile, and they may need its vote. Raft requires a node to vote without
// consulting its configuration (D. Ongaro, "Consensus: Bridging Theory and Practice", section 4.1). raft skips its check for
// a request without an id (raft.go: requestVote). The candidate's address, by which raft records the vote, stays.
func (t *raftTransport) handleVote(in *incoming) error {
	req, err := t.readVote(in)
	if err != nil {
		return err
	}
	req.ID = nil
	return t.dispatchVote(in, req, nil)
}

// handlePreVote receives a RequestPreVote RPC, with which a node asks whether it could win an election.
func (t *raftTransport) handlePreVote(in *incoming) error {
	vote, err := t.readVote(in)
	if err != nil {
		return err
	}
	// This node is storing a new term, so an election is under way. With slow disks, a second candidate would disrupt it.
	if t.stable.saving.Load() {
		return errVoting
	}
	req := &raft.RequestPreVoteRequest{RPCHeader: vote.RPCHeader, Term: vote.Term,
		LastLogIndex: vote.LastLogIndex, LastLogTerm: vote.LastLogTerm}
	// An unknown candidate must be heard, as in handleVote. For a pre-vote raft always checks the id (raft.go: requestPreVote),
	// so the request gets the id of any known voter.
	if state := t.raft.Load(); state != nil {
		for _, s := range (*state).GetConfiguration().Configuration().Servers {
			if s.Suffrage == raft.Voter {
				req.ID = []byte(s.ID)
			}
		}
	}
	return t.dispatchVote(in, req, func(response any) error {
		if resp, ok := response.(*raft.RequestPreVoteResponse); ok && resp.Granted {
			t.election.supported.Store(new(time.Now()))
		}
		return nil
	})
}

// handleTimeoutNow receives the request of a leader that this node campaign immediately, and so succeed it.
func (t *raftTransport) handleTimeoutNow(in *incoming) error {
	if err := wire.Decode(in.body).End(); err != nil {
		return err
	}
	// raft checks neither the sender nor its own vote (raft.go: timeoutNow). A late request of a deposed leader would depose
	// the current leader, and an observer, which must never vote, would campaign.
	if err := t.checkOtherLeader(in.header); err != nil {
		return err
	}
	if t.config.NeverVote && t.configurations.group.Observes() {
		return errors.New("an observer does not lead")
	}
	return t.dispatch(in, &raft.TimeoutNowRequest{RPCHeader: in.header}, nil)
}

// handleSnapshot passes a snapshot to raft and returns when it is installed.
func (t *raftTransport) handleSnapshot(ctx context.Context, from raft.RPCHeader, header []byte, body io.Reader) ([]byte, error) {
	req, err := wire.DecodeSnapshot(header, from)
	if err != nil {
		return nil, err
	}
	if err := t.checkSnapshot(from, req); err != nil {
		return nil, err
	}
	if applied := t.guard.appliedIndex(); applied > req.LastLogIndex {
		// A leader that has this node's entries would normally send the next entries, and not an older snapshot. So the guard
		// asks the leader whether it has them. That is only a suspicion, so raft still gets the snapshot.
		_ = t.guard.suspect(raft.ServerID(from.ID), applied)
	}
	responses := make(chan raft.RPCResponse, 1)
	counted := &countedBody{from: body, size: &req.Size, done: t.ctx.Done()}
	select {
	case t.consumer <- raft.RPC{Command: req, Reader: counted, RespChan: responses}:
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-t.ctx.Done():
		return nil, errNotRunning
	}
	// raft reads from body on its own goroutine, so this one waits until raft has responded or
	// stopped.
	select {
	case response := <-responses:
		return wire.EncodeResponse(response)
	case <-t.ctx.Done():
		return nil, errNotRunning
	}
}

// checkSnapshot returns an error if no correct leader could have sent a snapshot.
func (t *raftTransport) checkSnapshot(from raft.RPCHeader, req *raft.InstallSnapshotRequest) error {
	if err := t.checkLeader(req.Term); err != nil {
		return err
	}
	if err := wire.CheckSnapshot(req); err != nil {
		return err
	}
	// A term has one leader. In a later term, the sender may be a leader that this node does not know yet.
	if req.Term == t.stable.term.Load() {
		if err := t.checkOtherLeader(from); err != nil {
			return err
		}
	}
	// The snapshot must not contradict an entry that this node has applied.
	return t.guard.checkTerm(raft.ServerID(from.ID), req.Term, req.LastLogIndex, req.LastLogTerm)
}

// countedBody writes the size of a snapshot into its request when all of it was read. raft compares that size with the bytes
// that it has read (raft.go: installSnapshot), and the sender does not know the size of its stream in advance. An incomplete
// snapshot is still refused, because an aborted stream does not end with io.EOF.
type countedBody struct {
	from io.Reader
	size *int64
	done <-chan struct{}
	read int64
}

func (c *countedBody) Read(p []byte) (int, error) {
	select {
	case <-c.done:
		return 0, errNotRunning
	default:
	}
	n, err := c.from.Read(p)
	c.read += int64(n)
	if errors.Is(err, io.EOF) {
		*c.size = c.read
	}
	return n, err
}
