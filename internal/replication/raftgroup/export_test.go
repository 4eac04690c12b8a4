package raftgroup

import (
	"context"
	"encoding/binary"
	"io"
	"reflect"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

// RestartRaft replaces the raft instance soon.
func (g *Group) RestartRaft() { g.requestRestart() }

// Transferrer returns a function that queues a future in the current raft instance. It can be called after Close.
func (g *Group) Transferrer() func() error {
	i := g.current.Load()
	return func() error { return i.await(i.raft.LeadershipTransfer()) }
}

// SetLastSnapshot changes which snapshot raft remembers as its newest one. raft must be idle.
func (g *Group) SetLastSnapshot(index, term uint64) {
	memory := reflect.ValueOf(g.current.Load().raft).Elem().FieldByName("raftState")
	for name, n := range map[string]uint64{"lastSnapshotIndex": index, "lastSnapshotTerm": term} {
		*(*uint64)(memory.FieldByName(name).Addr().UnsafePointer()) = n
	}
}

// AskForVote sends a RequestVote to a node.
func AskForVote(ctx context.Context, t *transport.Transport, to transport.Member, term, lastIndex, lastTerm uint64, transfer bool) (granted bool, err error) {
	answer, err := t.Call(ctx, to, transport.Control, transport.MethodVote, wire.EncodeVote(term, lastIndex, lastTerm, transfer))
	if err != nil {
		return false, err
	}
	_, granted, err = wire.DecodeResult(answer)
	return granted, err
}

// AskForPreVote sends a RequestPreVote to a node.
func AskForPreVote(ctx context.Context, t *transport.Transport, to transport.Member, term, lastIndex, lastTerm uint64) (granted bool, err error) {
	answer, err := t.Call(ctx, to, transport.Control, transport.MethodPreVote, wire.EncodeVote(term, lastIndex, lastTerm, false))
	if err != nil {
		return false, err
	}
	_, granted, err = wire.DecodeResult(answer)
	return granted, err
}

// TimeoutNow sends a TimeoutNow to a node, which then campaigns.
func TimeoutNow(ctx context.Context, t *transport.Transport, to transport.Member) error {
	_, err := t.Call(ctx, to, transport.Control, transport.MethodTimeoutNow, wire.Encode(0).Body)
	return err
}

// Seal gives an entry the checksum that its leader stores with it.
func Seal(e *raft.Log) *raft.Log {
	e.Extensions = binary.LittleEndian.AppendUint32(nil, wire.EntrySum(e))
	return e
}

// StallSnapshot sends the beginning of a snapshot of the entry at index and then nothing more, until
// ctx ends or the node gives up.
func StallSnapshot(ctx context.Context, t *transport.Transport, to transport.Member, term, index uint64, servers []raft.Server) error {
	header := wire.EncodeSnapshot(&raft.InstallSnapshotRequest{Term: term, LastLogIndex: index, LastLogTerm: term, ConfigurationIndex: 1,
		SnapshotVersion: 1, Configuration: raft.EncodeConfiguration(raft.Configuration{Servers: servers})})
	body, end := io.Pipe()
	defer context.AfterFunc(ctx, func() { end.CloseWithError(ctx.Err()) })()
	_, err := t.Stream(ctx, to, transport.MethodSnapshot, header, body)
	return err
}

// Append sends an AppendEntries to a node, from a leader whose log ends at last; 0: unknown.
func Append(ctx context.Context, t *transport.Transport, to transport.Member, req *raft.AppendEntriesRequest, last uint64) (success bool, err error) {
	answer, err := t.Call(ctx, to, transport.Log, transport.MethodAppend, wire.EncodeAppend(req, last))
	if err != nil {
		return false, err
	}
	var resp raft.AppendEntriesResponse
	err = wire.DecodeAppendResponse(answer, &resp)
	return resp.Success, err
}

// Propose submits an entry and waits for it.
func (g *Group) Propose(data []byte) error {
	_, err := g.Submit(data).Wait()
	return err
}
