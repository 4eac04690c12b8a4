package snapshots

import (
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage/wal"
)

// RemainingVotes returns the members of the newest configuration in the snapshot and in what is left of a damaged log, and
// whether each votes.
func (s *Store) RemainingVotes(log wal.Options) (map[string]bool, error) {
	_, servers := s.Configuration()
	err := wal.ReadRemains(log, s.Index(), func(e wal.Entry) error {
		if raft.LogType(e.Kind) == raft.LogConfiguration {
			servers = raft.DecodeConfiguration(e.Data).Servers
		}
		return nil
	})
	votes := make(map[string]bool)
	for _, server := range servers {
		votes[string(server.ID)] = server.Suffrage == raft.Voter
	}
	return votes, err
}

// AdoptRemains merges what is left of a damaged log, which ends at an index and a term, and makes the state a snapshot
// without voters. BeginHistory must follow before the group starts.
func (s *Store) AdoptRemains(log wal.Options, machine *statemachine.Machine, index, term uint64) error {
	err := wal.ReadRemains(log, max(machine.Meta().Index, s.Index()), func(e wal.Entry) (err error) {
		if raft.LogType(e.Kind) == raft.LogCommand {
			_, err = machine.Merge([]statemachine.Entry{{Index: e.Index, Term: e.Term, Data: e.Data}})
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.renumber(machine, index, term, machine.Meta().Revision, nil)
}
