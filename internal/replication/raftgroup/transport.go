package raftgroup

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/loghold"
	"github.com/quorate/quorate/internal/replication/raftgroup/termlimit"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/stall"
)

// raftTransport implements raft.Transport for one raft instance, on the transport between nodes.
type raftTransport struct {
	config *Config
	stable *stableStore
	guard  *overwriteGuard
	stall  *stall.Watchdog
	// members is told when a member has accepted a heartbeat.
	members   *Configurations
	holds     *loghold.Holds
	snapshots snapshotQueue
	followers followers
	terms     termlimit.Limit
	election  *election
	consumer  chan raft.RPC
	// pipelines is the set of *pipeline that are not closed.
	pipelines sync.Map

	// heartbeatHandler handles heartbeats concurrently with raft's main goroutine. NewRaft sets it,
	// before raft is set.
	heartbeatHandler func(raft.RPC)
	// raft is the state of the raft instance; nil until it runs.
	raft atomic.Pointer[raftState]
	// hint is the newest commit index that raft was not told yet; may be nil.
	hint atomic.Pointer[commitHint]
	// leaderTerm is the term of the last leader that was heard, also if raft refused it; 0 if none was.
	leaderTerm atomic.Uint64
	// refused is when a refused RPC was last logged; nil if none was.
	refused atomic.Pointer[time.Time]

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	pending sync.WaitGroup // goroutines that wait for raft

	// mu guards closed, so that no goroutine is started after Close.
	mu     sync.Mutex
	closed bool
}

// raftState is implemented by raft.Raft.
type raftState interface {
	State() raft.RaftState
	CommitIndex() uint64
	LastIndex() uint64
	LeaderWithID() (raft.ServerAddress, raft.ServerID)
	GetConfiguration() raft.ConfigurationFuture
}

func newTransport(config *Config, stable *stableStore, guard *overwriteGuard, stall *stall.Watchdog, members *Configurations) *raftTransport {
	ctx, cancel := context.WithCancel(context.Background())
	return &raftTransport{
		config: config, stable: stable, guard: guard, stall: stall, members: members,
		election: &election{config: config, stall: stall},
		holds:    loghold.New(config.Log, config.HeldBytesMax, config.lastProgress), consumer: make(chan raft.RPC), ctx: ctx, cancel: cancel,
	}
}

// Close implements raft.WithClose.
func (t *raftTransport) Close() error {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.cancel()
	t.pending.Wait()
	return nil
}

// start runs f on a goroutine that Close waits for. It returns false if the transport is closed.
func (t *raftTransport) start(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.pending.Go(f)
	}
	return !t.closed
}

// Consumer implements raft.Transport.
func (t *raftTransport) Consumer() <-chan raft.RPC { return t.consumer }

// LocalAddr implements raft.Transport.
func (t *raftTransport) LocalAddr() raft.ServerAddress { return wire.AddressOf(t.config.Self) }

// EncodePeer implements raft.Transport.
func (t *raftTransport) EncodePeer(id raft.ServerID, _ raft.ServerAddress) []byte { return []byte(id) }

// DecodePeer implements raft.Transport.
func (t *raftTransport) DecodePeer(addr []byte) raft.ServerAddress { return raft.ServerAddress(addr) }

// SetHeartbeatHandler implements raft.Transport.
func (t *raftTransport) SetHeartbeatHandler(f func(raft.RPC)) { t.heartbeatHandler = f }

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
	if err == nil && t.config.NeverVote && t.members.group.unaware.leads(req.Term) {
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

func (t *raftTransport) handleHeartbeat(in *incoming) error { return t.takeHeartbeat(in, false) }

func (t *raftTransport) handleObserverHeartbeat(in *incoming) error { return t.takeHeartbeat(in, true) }

// takeHeartbeat calls raft's heartbeat handler directly where that is safe, and otherwise passes
// the heartbeat to raft's main goroutine.
//
// The handler runs concurrently with the main goroutine and writes raft's state and term (raft.go:
// processHeartbeat, appendEntries). A leader that is deposed that way could stamp its own entries
// with the term of its successor (raft.go: dispatchLogs). On a follower whose term is that of the
// heartbeat, and cannot change meanwhile, the handler has nothing to write. So a follower responds
// even while its main goroutine waits for the disk, and the state of a leader or a candidate
// changes only on its main goroutine.
func (t *raftTransport) takeHeartbeat(in *incoming, asObserver bool) error {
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
		if err := t.members.group.admitHeartbeat(req.Term, asObserver); err != nil {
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
	if t.config.NeverVote && t.members.group.Observes() { // raft would campaign without a vote (raft.go: timeoutNow)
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

// lastIndex returns the last index of this node, 0 before raft runs.
func (t *raftTransport) lastIndex() uint64 {
	if state := t.raft.Load(); state != nil {
		return (*state).LastIndex()
	}
	return 0
}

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
		t.members.noteContact(transport.NodeID(id), sent)
		t.followers.update(transport.NodeID(id), func(f *follower) { f.noteHeartbeat(sent) })
	case resp.Success:
		t.accepted(id, req.Term, lastEntry(req), storedCommit(req))
	case heartbeat && resp.Term > req.Term:
		t.learnTerm(transport.NodeID(id), resp.Term)
	}
	return nil
}

// hasSteppedDown reports whether this node no longer leads a term.
//
// raft goes on sending heartbeats until the goroutine that replicates has returned (replication.go: replicate), and that
// may wait for answers which never come. Followers that still hear those heartbeats would elect no successor.
func (t *raftTransport) hasSteppedDown(term uint64) bool {
	state := t.raft.Load()
	return state != nil && ((*state).State() != raft.Leader || t.stable.term.Load() != term)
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

// accepted is called when a follower has accepted an append. It has the leader's log up to last,
// and the committed log up to stored on its disk.
func (t *raftTransport) accepted(id raft.ServerID, term, last, stored uint64) {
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
