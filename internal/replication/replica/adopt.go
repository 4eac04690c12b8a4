package replica

import (
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/wal"
)

// AdoptState makes the state, which was built outside a group, that of a new group with some voters. Without
// voters it stays provisional: see raftgroup.SnapshotStore.Adopt. It is called before Start.
func (r *Replica) AdoptState(voters []transport.NodeID) error {
	state := r.machine.Meta()
	if r.wal.Vote().Term < state.Term {
		if err := r.wal.SaveVote(wal.Vote{Term: state.Term}); err != nil {
			return err
		}
	}
	// As after an outage since the newest stamp: the wall clock says how long that took.
	note := state.Clock.Note()
	r.clock.NoteWritten(note)
	if err := r.clock.save(note); err != nil {
		return err
	}
	return r.snapshots.Adopt(r.machine, voters)
}
