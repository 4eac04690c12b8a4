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

// incoming is an RPC from another node.
type incoming struct {
	ctx    context.Context
	header raft.RPCHeader
	body   []byte
	reply  func([]byte, error)
}

// dispatch passes an RPC to raft's main goroutine, after all earlier ones from the same connection,
// and replies when raft has responded. Before that it calls done with the response, if done is not
// nil.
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

func (t *raftTransport) handleAppend(in *incoming) error {
	req, err := wire.DecodeAppend(in.body, in.header)
	if err == nil {
		err = t.checkLeader(req.Term)
	}
	if err == nil {
		err = wire.CheckAppend(req)
	}
	if err == nil && t.config.NeverVote && t.configurations.group.unawareLeader.leads(req.Term) {
		err = errUnawareLeader
	}
	if last := wire.LeaderLastIndex(in.body); err == nil && last > 0 {
		err = t.guard.checkLastIndex(raft.ServerID(in.header.ID), req.Term, last)
	}
	if err != nil {
		return err
	}
	t.skipCovered(req)
	return t.dispatch(in, req, func(response any) error {
		t.applyCommitHint()
		resp, ok := response.(*raft.AppendEntriesResponse)
		if ok && !resp.Success && resp.Term == req.Term {
			if err := t.guard.checkTerm(raft.ServerID(in.header.ID), req.Term, req.PrevLogEntry, req.PrevLogTerm); err != nil {
				return err
			}
		}
		if err := t.waitDurable(); err != nil {
			return err
		}
		if ok && resp.Success {
			t.config.SetStoredIndex(transport.NodeID(in.header.ID), storedCommit(req))
			t.config.SetStoredIndex(t.config.Self, storedCommit(req))
		}
		return nil
	})
}

func (t *raftTransport) handleHeartbeat(in *incoming) error { return t.receiveHeartbeat(in, false) }

func (t *raftTransport) handleObserverHeartbeat(in *incoming) error {
	return t.receiveHeartbeat(in, true)
}

// receiveHeartbeat calls raft's heartbeat handler directly where that is safe, and otherwise passes
// the heartbeat to raft's main goroutine.
//
// The handler runs concurrently with the main goroutine and writes raft's state and term (raft.go:
// processHeartbeat, appendEntries). A leader that is deposed that way could stamp its own entries
// with the term of its successor (raft.go: dispatchLogs). On a follower whose term is that of the
// heartbeat, and cannot change meanwhile, the handler has nothing to write. So a follower responds
// even while its main goroutine waits for the disk, and the state of a leader or a candidate
// changes only on its main goroutine.
func (t *raftTransport) receiveHeartbeat(in *incoming, asObserver bool) error {
	req, err := wire.DecodeAppend(in.body, in.header)
	if err != nil {
		return err
	}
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
			if handled = (*state).State() == raft.Follower; handled {
				t.heartbeatHandler(raft.RPC{Command: req, RespChan: responses})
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

// raft refuses a candidate that is no voter in the newest configuration of this node. But a member that
// was away may not know those that have taken the place of others meanwhile, and they may need its vote.
// So the RPCs of candidates reach raft without their id, or with that of a voter. The address, by which
// raft records votes, stays.
// Source: D. Ongaro, "Consensus: Bridging Theory and Practice", section 4.1.

func (t *raftTransport) handleVote(in *incoming) error {
	req, err := t.readVote(in)
	if err != nil {
		return err
	}
	req.ID = nil
	return t.dispatchVote(in, req, nil)
}

func (t *raftTransport) handlePreVote(in *incoming) error {
	vote, err := t.readVote(in)
	if err != nil {
		return err
	}
	if t.stable.saving.Load() {
		return errVoting
	}
	req := &raft.RequestPreVoteRequest{RPCHeader: vote.RPCHeader, Term: vote.Term,
		LastLogIndex: vote.LastLogIndex, LastLogTerm: vote.LastLogTerm}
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

func (t *raftTransport) handleTimeoutNow(in *incoming) error {
	if err := wire.Decode(in.body).End(); err != nil {
		return err
	}
	if err := t.checkOtherLeader(in.header); err != nil {
		return err
	}
	if t.config.NeverVote && t.configurations.group.Observes() { // raft would campaign without a vote (raft.go: timeoutNow)
		return errors.New("an observer does not lead")
	}
	return t.dispatch(in, &raft.TimeoutNowRequest{RPCHeader: in.header}, nil)
}

// handleSnapshot passes a snapshot to raft and returns when it is installed.
func (t *raftTransport) handleSnapshot(ctx context.Context, from raft.RPCHeader, header []byte, body io.Reader) ([]byte, error) {
	req, err := wire.DecodeSnapshot(header, from)
	if err == nil {
		err = t.checkLeader(req.Term)
	}
	if err == nil {
		err = wire.CheckSnapshot(req)
	}
	if err == nil && req.Term == t.stable.term.Load() {
		err = t.checkOtherLeader(from)
	}
	if err == nil {
		err = t.guard.checkTerm(raft.ServerID(from.ID), req.Term, req.LastLogIndex, req.LastLogTerm)
	}
	if err != nil {
		return nil, err
	}
	if applied := t.guard.appliedIndex(); applied > req.LastLogIndex {
		_ = t.guard.suspect(raft.ServerID(from.ID), applied) // why else would it not send entries?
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

// countedBody writes the size of a snapshot into its request when all of it was read. raft compares
// the two at the end (raft.go: installSnapshot), and the size of a stream is not known before. An
// aborted stream does not end with io.EOF.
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
