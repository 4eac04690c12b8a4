package snapshots

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// ErrSnapshot is wrapped by the errors of Restore for the snapshot, and not for what follows it.
var ErrSnapshot = errors.New("the state cannot be read")

// Restore makes the state of another group that of this node, which must not be in a group yet. It reads a
// snapshot, which archived log entries may follow, and returns the description of the state. BeginHistory must
// follow before the group starts. Each write that is left out is logged on warn.
func (s *Store) Restore(machine *statemachine.Machine, self transport.NodeID, r io.Reader, warn *slog.Logger) (state storage.Meta, err error) {
	s.machine = machine
	sink := &Sink{store: s, generation: s.newest.generation}
	if _, err = sink.receive(r); err != nil {
		err = fmt.Errorf("%w: %w", ErrSnapshot, err)
	} else {
		err = mergeArchived(sink.received, r, warn)
	}
	if err == nil {
		err = sink.received.Flush()
	}
	if err != nil {
		return state, errors.Join(err, sink.discard())
	}
	state = sink.received.Meta()
	sink.meta = snapshotMeta{index: state.Index, term: state.Term, configurationIndex: state.Index, configuration: encodeVoters([]transport.NodeID{self})}
	s.disk.Lock()
	defer s.disk.Unlock()
	return state, s.replaceState(sink)
}

// mergeArchived merges archived log entries into a state. They may begin before its index.
func mergeArchived(state *storage.Store, r io.Reader, log *slog.Logger) error {
	// The members have left out such a patch too. Another hash of all entries shows that the log is not that of the backup.
	tolerate := func(m statemachine.Mismatch) bool {
		if m.Key != nil {
			log.Warn("a log entry changes a value that differs in the backup, and that change is left out: the leader or the backup was damaged, so check the table",
				"index", m.Index, "table", storage.TableName(m.Key))
		}
		return m.Key != nil
	}
	machine := statemachine.New(statemachine.Config{Store: state, Tolerate: tolerate})
	r = bufio.NewReader(r)
	for next := state.Meta().Index + 1; ; {
		e, err := entry.ReadArchived(r)
		switch {
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case e.Index < next:
			continue
		case e.Index > next:
			return fmt.Errorf("log entries %d to %d are missing", next, e.Index-1)
		}
		if next++; len(e.Data) > 0 {
			if _, err := machine.Merge([]statemachine.Entry{statemachine.Entry(e)}); err != nil {
				return err
			}
		}
	}
}
