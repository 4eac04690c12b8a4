package localdata

import (
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/wal"
)

// Stored(v0.1.0): this file adopts a state that package migrate has built from the data of that release.

// AdoptState makes the state, which was built outside a group, that of a new group with some voters. Without
// voters it stays provisional: see snapshots.Store.Adopt. It is called before raft starts.
func (d *Data) AdoptState(voters []transport.NodeID) error {
	state := d.Machine.Meta()
	if d.WAL.Vote().Term < state.Term {
		if err := d.WAL.SaveVote(wal.Vote{Term: state.Term}); err != nil {
			return err
		}
	}
	if err := d.Clock.ResumeFrom(state.Clock); err != nil {
		return err
	}
	return d.Snapshots.Adopt(d.Machine, voters)
}
