package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/stall"
)

// A damaged state is replaced by a snapshot, which is sent, received and installed like any other. Only the occasion
// differs: raft sends a snapshot when entries are missing, and the receiver can neither vote nor append meanwhile. Here the
// member asks for it, from any other member, and raft is not involved:
//
//	request  u8 1 | token u64 | position u64   the state must reflect the log up to position
//	stream   u8 1 | token u64                  the header, which the snapshot follows
//
// The log, the vote and the index of the newest snapshot stay as they are.

// refill is a snapshot that this node has asked for.
type refill struct {
	source transport.NodeID
	token  uint64
	body   *io.PipeWriter
	cancel context.CancelCauseFunc
}

var errRaftSnapshot = errors.New("the leader is sending a snapshot")

// Refill replaces the damaged state of this node by the state of another member.
func (g *Group) Refill(ctx context.Context, source transport.Member) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	body, sent := io.Pipe()
	r := &refill{source: source.ID, token: rand.Uint64(), body: sent, cancel: cancel}
	g.refill.Store(r) // first, so that a snapshot of the leader either finds it or has the lock
	defer g.refill.Store(nil)
	if !g.receiveMu.TryLock() {
		return errRaftSnapshot
	}
	defer g.receiveMu.Unlock()
	defer context.AfterFunc(ctx, func() { sent.CloseWithError(context.Cause(ctx)) })()

	position := g.position()
	var asking sync.WaitGroup
	asking.Go(func() {
		request := wire.Encode(16).U64(r.token).U64(position)
		if _, err := g.config.RPC.transport.Call(ctx, source, transport.Calls, transport.MethodSendState, request.Body); err != nil {
			sent.CloseWithError(err)
		}
	})
	sink := g.config.Snapshots.NewRefill()
	_, err := sink.ReadFrom(g.config.SpaceGate.Bound(g.config.Snapshots, body))
	body.CloseWithError(err)
	if err == nil {
		err = g.installRefill(ctx, sink, position)
	} else {
		err = errors.Join(err, sink.Cancel())
	}
	cancel(nil)
	asking.Wait()
	return err
}

// position returns up to which entry the state reflects the log, or would if it were usable.
func (g *Group) position() uint64 { return max(g.appliedOrCovered(), g.config.Machine.Meta().Index) }

func (g *Group) appliedOrCovered() uint64 {
	return max(g.applied.Index(), g.config.Snapshots.Index())
}

// installRefill makes a received state, which reflects the log up to a position, the state of this node. It waits until
// this node knows that the entries in that state are committed. It fails on a leader, whose calls belong to its state.
func (g *Group) installRefill(ctx context.Context, sink *snapshots.Sink, position uint64) error {
	for ctx.Err() == nil {
		if err := g.catchUp(sink.State(), position); err != nil { // most of the work, while entries are merged
			return errors.Join(err, sink.Cancel())
		}
		g.mergeMu.Lock()
		if g.IsLeader() {
			g.mergeMu.Unlock()
			return errors.Join(errors.New("this node has become the leader"), sink.Cancel())
		}
		if g.appliedOrCovered() >= sink.State().Meta().Index {
			defer g.mergeMu.Unlock()
			return g.replaceDamaged(sink, position)
		}
		g.mergeMu.Unlock()
		backoff.Sleep(ctx, g.config.ElectionTimeout/20)
	}
	return errors.Join(context.Cause(ctx), sink.Cancel())
}

// replaceDamaged is the last step of installRefill. The caller holds mergeMu.
func (g *Group) replaceDamaged(sink *snapshots.Sink, position uint64) error {
	if err := g.catchUp(sink.State(), position); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.State().Flush(); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := g.config.Snapshots.InstallRefill(sink); err != nil {
		g.fail(err)
		return err
	}
	g.config.Counters.Snapshots.Received.Add(1)
	return nil
}

// catchUp merges the applied entries after a position into a received state that lacks them.
func (g *Group) catchUp(state *storage.Store, position uint64) error {
	from, to := max(state.Meta().Index, position)+1, g.applied.Index()
	if from > to {
		return nil
	}
	// An entry that does not fit makes the source suspect, so it is an error here.
	machine := statemachine.New(statemachine.Config{Store: state})
	if err := snapshots.MergeLog(g.config.WAL, machine, from, to); err != nil {
		return fmt.Errorf("merge the log into the received state: %w", err)
	}
	return nil
}

// receiveFromRaft runs the receipt of a snapshot that raft has sent. It takes the place of a refill, which could not end
// without the missing entries.
func (g *Group) receiveFromRaft(receive func() ([]byte, error)) ([]byte, error) {
	for !g.receiveMu.TryLock() {
		if r := g.refill.Load(); r != nil {
			r.cancel(errRaftSnapshot)
		}
		if !backoff.Sleep(g.ctx, g.config.ElectionTimeout/100) {
			return nil, errNotRunning
		}
	}
	defer g.receiveMu.Unlock()
	return receive()
}

// handleState passes the snapshot that this node has asked for to Refill.
func (r *RPC) handleState(_ context.Context, from transport.Member, header []byte, body io.Reader) ([]byte, error) {
	var asked *refill
	if g := r.group.Load(); g != nil {
		asked = g.refill.Load()
	}
	d := wire.Decode(header)
	if token := d.U64(); d.End() != nil || asked == nil || asked.source != from.ID || asked.token != token {
		return nil, errors.New("this node has not asked for that state")
	}
	_, err := io.Copy(asked.body, body)
	asked.body.CloseWithError(err)
	return nil, err
}

// handleSendState answers the request of Refill once the state was sent.
func (r *RPC) handleSendState(t *raftTransport, in *incoming) error {
	d := wire.Decode(in.body)
	token := d.U64()
	position := d.U64()
	if err := d.End(); err != nil {
		return err
	}
	started := t.start(func() {
		ctx, cancel := context.WithCancel(in.ctx)
		defer cancel()
		defer context.AfterFunc(t.ctx, cancel)()
		in.reply(nil, r.group.Load().sendState(ctx, t.config.member(raft.ServerID(in.header.ID)), token, position))
	})
	if !started {
		return errNotRunning
	}
	return nil
}

func (g *Group) sendState(ctx context.Context, to transport.Member, token, position uint64) error {
	const pollsPerTimeout = 20
	for polls := 0; g.position() < position; polls++ {
		if polls == stall.HangTimeouts*pollsPerTimeout || !backoff.Sleep(ctx, g.config.ElectionTimeout/pollsPerTimeout) {
			return fmt.Errorf("the state of this member has not reached entry %d", position)
		}
	}
	state, err := g.config.Snapshots.OpenState()
	if err != nil {
		return err
	}
	_, err = g.config.RPC.transport.Stream(ctx, to, transport.MethodState, wire.Encode(8).U64(token).Body, state)
	if err == nil {
		g.config.Counters.Snapshots.Sent.Add(1)
	}
	return errors.Join(err, state.Close())
}
