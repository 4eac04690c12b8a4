package raftgroup

import (
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/spacegate"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

// roomPollsPerTimeout is how often a leader asks a member without room within an election timeout.
const roomPollsPerTimeout = 4

// spaceTransport is a raftTransport that sends nothing to a member while it has no room.
type spaceTransport struct {
	*raftTransport
	// snapshotGoal is an index that such a member wants a snapshot of, and hiddenIndex an entry that raft is to miss once.
	// Each is 0 if there is none.
	snapshotGoal, hiddenIndex atomic.Uint64
}

// InstallSnapshot implements raft.Transport.
func (t *spaceTransport) InstallSnapshot(id raft.ServerID, addr raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	err := t.raftTransport.InstallSnapshot(id, addr, req, resp, data)
	if spacegate.IsRefusal(err) {
		t.awaitRoom(id, req.Term, 0)
	}
	return err
}

// awaitRoom waits while a member has no room, and this node has to replicate to it in a term. Like a member that is
// silent, it is one failure for raft (see awaitContact). It returns true if the member asks for a snapshot, and
// this node has one that ends after an index.
func (t *spaceTransport) awaitRoom(id raft.ServerID, term, index uint64) (snapshot bool) {
	t.holds.Release(id)
	goal := uint64(0)
	for t.pause(id, term, t.config.ElectionTimeout/roomPollsPerTimeout) {
		answer, err := t.callControl(id, transport.MethodRoom, nil)
		if err != nil {
			return false
		}
		d := wire.Decode(answer)
		flags := d.U8()
		if d.End() != nil || !wire.Flag(flags, 0) {
			return false
		}
		if !wire.Flag(flags, 1) {
			continue
		}
		// A new snapshot: the member would have to store the entries after an old one.
		if goal <= index {
			goal = t.config.Machine.Meta().Index
		}
		if goal <= index {
			continue
		}
		if t.config.Snapshots.Index() >= goal {
			return true
		}
		t.snapshotGoal.Store(goal)
	}
	return false
}

// AppendEntries implements raft.Transport.
//
// The log may hold more than a member can store on the way to a state that fits. But raft sends a snapshot only
// if an entry is missing (replication.go: replicateTo). So the next entry of the member is hidden from raft once, as
// if it had been truncated. A snapshot covers it, so it was applied. At worst another member that needs the same
// entry gets a snapshot.
func (t *spaceTransport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	err := t.raftTransport.AppendEntries(id, addr, req, resp)
	if spacegate.IsRefusal(err) && t.awaitRoom(id, req.Term, req.PrevLogEntry) {
		t.hiddenIndex.Store(req.PrevLogEntry + 1)
	}
	return err
}

// handleRoom answers a leader that this node has refused something for lack of room. The call has no body:
//
//	answer  u8 1 | flags u8 (1 full, 2 asks for a snapshot)
func (t *raftTransport) handleRoom(in *incoming) error {
	in.reply(wire.Encode(1).Flags(t.config.SpaceGate.Demand()).Body, nil)
	return nil
}
