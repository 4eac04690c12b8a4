package snapshots

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/wal"
)

// MatchLog deletes the log if it does not agree with a snapshot: rule 7 of InstallSnapshot in
// figure 13 of the Raft paper.
func MatchLog(log *wal.Log, index, term uint64) error {
	switch first, last := log.FirstIndex(), log.LastIndex(); {
	case last == 0 || first == index+1:
		return nil
	case last < index:
		// The entries before the snapshot may conflict with it, and a leader would send them.
		return log.TruncateFront(last + 1)
	case first > index+1:
		return fmt.Errorf("the log begins at entry %d, but the newest snapshot (0: none) ends at %d: files are missing; put back the newest copy of the whole data directory", first, index)
	}
	if s, ok := log.Summary(index); !ok || s.Term == term { // the repair of the log may have just removed the entry
		return nil
	}
	return log.TruncateFront(log.LastIndex() + 1)
}

// MergeLog merges the entries from one index to another into the state.
func MergeLog(log *wal.Log, machine *statemachine.Machine, from, to uint64) error {
	for index := from; index <= to; index++ {
		e, err := log.Entry(index)
		if err == nil && raft.LogType(e.Kind) == raft.LogCommand {
			_, err = machine.Merge([]statemachine.Entry{{Index: e.Index, Term: e.Term, Data: e.Data}})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// IsAheadOf reports whether a state reflects entries after the newest snapshot that the log does not have. A
// snapshot from another node has the current state of that node under an older index. The entries in that state are
// committed, so a log with other entries in their place has nothing to add.
func (s *Store) IsAheadOf(log *wal.Log, state storage.Meta) bool {
	if state.Index <= s.Index() || state.Index > s.FlushedIndex() {
		return false
	}
	e, ok := log.Summary(state.Index)
	return !ok || e.Term != state.Term
}

// CheckLogEnd returns an error if a state reflects entries that a log with a last index has lost.
func (s *Store) CheckLogEnd(state, last uint64) error {
	if state <= max(s.FlushedIndex(), last) {
		return nil
	}
	return fmt.Errorf("the state reflects the log up to entry %d, but the log ends at %d: the log is older than the state", state, last)
}
