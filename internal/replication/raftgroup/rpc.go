package raftgroup

import (
	"context"
	"errors"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

// This file routes the calls of other nodes to their handlers. The handlers must be registered before the transport between
// nodes starts, which is before the group exists, and they remain while the group replaces its instance of hashicorp/raft. So
// each call looks up its receiver, and is refused if there is none yet.
//
// Invariants:
//
//   - The sender that raft sees is the member that the connection's handshake has identified, never a field of the message.
//   - While the disk hangs, raft gets no append, heartbeat or request for a vote. The other members then treat this node as down.
//
// The handlers run on the goroutines that read the connections. The group sets the fields of RPC, which are atomic.

// errNotRunning answers RPCs that arrive before raft runs or after it has stopped.
var errNotRunning = errors.New("raft is not running on this node")

// RPC serves the RPCs of raft. It is created before the transport starts, and passes each RPC to
// the raft instance that runs.
type RPC struct {
	transport *transport.Transport
	// raft belongs to the running raft instance; nil if there is none.
	raft atomic.Pointer[raftTransport]
	// stable has the current term, for MethodConfirm; nil until the group starts.
	stable atomic.Pointer[stableStore]
	// group and failover are nil until the group starts.
	group    atomic.Pointer[Group]
	failover atomic.Pointer[failover]
}

// NewRPC registers the methods of raft on a transport that has not started.
func NewRPC(t *transport.Transport) *RPC {
	r := &RPC{transport: t}
	t.Handle(transport.Log, transport.MethodAppend, r.handle(r.handleAppend))
	t.HandleNotice(transport.Log, transport.MethodCommit, r.handleCommit)
	t.Handle(transport.Control, transport.MethodHeartbeat, r.handle((*raftTransport).handleHeartbeat))
	t.Handle(transport.Control, transport.MethodObserverHeartbeat, r.handle((*raftTransport).handleObserverHeartbeat))
	t.Handle(transport.Control, transport.MethodVote, r.handle((*raftTransport).handleVote))
	t.Handle(transport.Control, transport.MethodPreVote, r.handle((*raftTransport).handlePreVote))
	t.Handle(transport.Control, transport.MethodTimeoutNow, r.handle((*raftTransport).handleTimeoutNow))
	t.Handle(transport.Control, transport.MethodConfirm, r.handleConfirm)
	t.Handle(transport.Control, transport.MethodSucceed, r.handleSucceed)
	t.Handle(transport.Control, transport.MethodCompare, r.handle((*raftTransport).handleCompare))
	t.Handle(transport.Control, transport.MethodProbe, r.handleProbe)
	t.Handle(transport.Control, transport.MethodCheckIn, r.handleCheckIn)
	t.Handle(transport.Control, transport.MethodRoom, r.handle((*raftTransport).handleRoom))
	t.Handle(transport.Control, transport.MethodHandover, r.handleHandover)
	t.Handle(transport.Control, transport.MethodBandwidth, r.handle(r.handleBandwidth))
	t.Handle(transport.Calls, transport.MethodSendState, r.handle(r.handleSendState))
	t.HandleStream(transport.MethodState, r.handleState)
	t.HandleStream(transport.MethodDiscard, handleDiscard)
	t.HandleStream(transport.MethodSnapshot, r.handleSnapshot)
	return r
}

// handleAppend notes the leader's connection, whose end may show that the leader's process has exited. It refuses entries that
// the disk cannot hold before raft sees them, because a failed write would stop the node.
func (r *RPC) handleAppend(t *raftTransport, in *incoming) error {
	if s := r.failover.Load(); s != nil {
		s.noteAppend(in.ctx)
	}
	if err := t.config.SpaceGate.AdmitAppend(in.body, t.lastIndex()); err != nil {
		return err
	}
	return t.handleAppend(in)
}

// handle passes RPCs to a method of the running raftTransport.
func (r *RPC) handle(method func(*raftTransport, *incoming) error) transport.Handler {
	return func(ctx context.Context, from transport.Member, body []byte, reply func([]byte, error)) {
		t := r.raft.Load()
		if t == nil {
			reply(nil, errNotRunning)
			return
		}
		if err := t.stall.Err(); err != nil {
			reply(nil, err)
			return
		}
		if err := method(t, &incoming{ctx: ctx, header: headerOf(from), body: body, reply: reply}); err != nil {
			t.noteRefusal(headerOf(from), err)
			reply(nil, err)
		}
	}
}

// handleConfirm answers Group.Confirm with the durable term of this node. raft makes a term durable before it grants a vote or
// accepts an entry in it (raft.go: requestVote, appendEntries). So if a majority answers a leader with no later term, no later
// leader had acknowledged anything when that leader asked. The answer waits neither for raft nor for the disk.
func (r *RPC) handleConfirm(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
	stable := r.stable.Load()
	if stable == nil {
		reply(nil, errNotRunning)
		return
	}
	reply(wire.EncodeTerm(stable.term.Load()), nil)
}

func (r *RPC) handleSnapshot(ctx context.Context, from transport.Member, header []byte, body io.Reader) ([]byte, error) {
	t := r.raft.Load()
	if t == nil {
		return nil, errNotRunning
	}
	answer, err := t.config.SpaceGate.ReceiveSnapshot(t.config.Snapshots, body, func(body io.Reader) ([]byte, error) {
		return r.group.Load().receiveFromRaft(func() ([]byte, error) { return t.handleSnapshot(ctx, headerOf(from), header, body) })
	})
	t.noteRefusal(headerOf(from), err)
	return answer, err
}

// headerOf names the sender of an RPC to raft. The address in it is derived from the id, because raft records a vote by the
// candidate's address, and a network address may later belong to another member.
func headerOf(from transport.Member) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(from.ID), Addr: []byte(wire.AddressOf(from.ID))}
}
