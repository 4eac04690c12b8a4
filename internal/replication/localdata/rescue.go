package localdata

import (
	"cmp"
	"errors"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage/wal"
)

// Rescue continues from the state of a node whose log cannot be opened, and from the intact entries that follow the state.
// It passes the last entry that this saves and the votes of the members to confirm, and changes nothing unless confirm returns true.
// It then moves the log into a folder in LogDir. The node has lost its vote and its configuration, so it must begin a new history.
func Rescue(c Config, folder string, confirm func(end raftgroup.LogEnd, votes map[string]bool) (bool, error)) (err error) {
	c = New(c).config
	fs := c.Platform.FS
	log := wal.Options{FS: fs, Dir: fs.PathJoin(c.Dir, LogDir), Group: c.Group}
	var end raftgroup.LogEnd
	check := func(readOnly *snapshots.Store) (err error) {
		if end, err = raftgroup.EndOfRemains(log, readOnly, readOnly.State().Meta()); err != nil {
			return err
		}
		votes, err := readOnly.RemainingVotes(log)
		if err != nil {
			return err
		}
		if confirmed, err := confirm(end, votes); err != nil || !confirmed {
			return cmp.Or(err, errInspected)
		}
		return nil
	}
	store, err := snapshots.Open(snapshots.Options{FS: fs, Dir: c.Dir, Group: c.Group, Log: c.Log, Failed: c.Failed, Check: check})
	if errors.Is(err, errInspected) {
		return nil
	} else if err != nil {
		return err
	}
	machine := statemachine.New(statemachine.Config{Service: c.Service, Store: store.State(), Limits: statemachine.DefaultLimits, Log: c.Log, LevelRecord: c.LevelRecord})
	defer func() { err = errors.Join(err, machine.Close()) }()
	if err := store.AdoptRemains(log, machine, end.Index, end.Term); err != nil {
		return err
	}
	return wal.SetAside(log, folder)
}
