package datadir

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A restore or a recovery begins a new history, whose revisions and terms continue from the wall clock
// (snapshots/history.go). The node that begins it is its only member, unless init names more.

const (
	// VotersDefaultMin is the lowest default for the number of voters: fewer survive no failure.
	VotersDefaultMin = 3
	// clockBehindMax is how far the clock may be behind the times in a state without a warning.
	clockBehindMax = time.Minute
	// backupAgeMax is the age of a backup from which a clock that is ahead is the likelier explanation.
	backupAgeMax = 366 * 24 * time.Hour
)

// History begins the histories of a node before its raft group starts.
type History struct {
	Dir  *Dir
	Data *localdata.Data
	Log  *slog.Logger
	// First is the nodes that init offers a restored cluster as voters, and Voters the number that it names, or 0.
	First  []InitialMember
	Voters int
}

// begin takes the numbers of a new history from the clock, and returns its first index. made is when the
// backup was made; zero if there is none. unseen is true if the numbers of the state are from a restore.
func (h History) begin(self transport.NodeID, made time.Time, unseen bool) (index uint64, err error) {
	now := h.Dir.platform.Now()
	voters := []transport.NodeID{self}
	for _, m := range h.First {
		if m.Node != self {
			voters = append(voters, m.Node)
		}
	}
	next, err := h.Data.BeginHistory(voters, unseen, now)
	if err != nil {
		return 0, err
	}
	clock := h.Data.Machine.Meta().Clock
	newest := clock.Time.Date(clock.Offset)
	if made.After(newest) {
		newest = made
	}
	log := h.Log.With("clock", now.UTC(), "data_time", newest.UTC(), "revision", next.Revision, "term", next.Term)
	switch {
	case next.Ahead || newest.Sub(now) > clockBehindMax:
		log.Warn("this machine's clock is behind the data: revisions and fencing tokens may be lower than after another restore or recovery; check the clock")
	case !made.IsZero() && now.Sub(newest) > backupAgeMax:
		log.Warn("the backup is over a year old by the clock of this machine: if the clock is ahead, set it and restore again before clients connect")
	default:
		log.Info("revisions and terms continue from the clock")
	}
	return next.Revision, nil
}

// Fork makes a restored state that of a new cluster with a lineage. A directory that was forked before keeps its
// numbers while they are above the clock.
func (h History) Fork(lineage []Ancestor) error {
	lineage = slices.Clone(lineage)
	var made time.Time
	if len(lineage) > 0 {
		parent := &lineage[len(lineage)-1]
		made, parent.Forked = parent.When, h.Dir.platform.Now().UTC()
	}
	switch stored := h.Data.Machine.StoredVoters(); {
	case h.Voters > 0: // the operator's number needs its level
		if err := h.Dir.RaiseLevel(min(level.Voters, h.Dir.LevelMax)); err != nil {
			return err
		}
	case stored > 0:
		h.First = h.First[:min(stored, len(h.First))]
	case len(h.First) > 0:
		h.Voters = max(len(h.First), VotersDefaultMin)
	}
	own := h.Dir.Identity()
	index, err := h.begin(own.Node, made, own.Cluster != "")
	if err != nil {
		return err
	}
	return h.Dir.Update(func(id *Identity) {
		id.Cluster, id.Since, id.Lineage = transport.NewClusterID().String(), index, lineage
		id.SetInitial(h.First, h.Voters)
	})
}

// BeginRestored forks a directory from node.Restore again at its first start: other histories may have begun since the
// restore, and the directory may be one of several copies.
func (h History) BeginRestored() error {
	id := h.Dir.Identity()
	if !id.IsRestored() {
		return nil
	}
	if err := h.Fork(id.Lineage); err != nil {
		return fmt.Errorf("start the restored cluster: %w", err)
	}
	return nil
}

// BeginRecovered begins the history of a cluster that this node has recovered, unless it has begun. Since is then
// the index after the last entry of the old cluster.
func (h History) BeginRecovered() error {
	id := h.Dir.Identity()
	if len(id.InitialMembers) != 1 || id.Since <= 1 {
		return nil
	}
	if begun, err := h.Data.HasBegun(id.Since); begun || err != nil {
		return err
	}
	end := h.Data.LogEnd().Index
	if max(end, h.Data.Machine.Meta().Index) < id.Since-1 {
		return fmt.Errorf("the cluster was formed after entry %d, but the log ends at %d: put back the newest copy of the whole data directory", id.Since-1, end)
	}
	if _, err := h.begin(id.Node, time.Time{}, false); err != nil {
		return fmt.Errorf("start the recovered cluster: %w", err)
	}
	return nil
}

// CheckLogEnd finds a log whose whole end was destroyed, which looks like a shorter one. While a history begins, after a
// restore, a recovery or a migration, a crash may leave the state ahead of a sound log.
func (h History) CheckLogEnd() error {
	id := h.Dir.Identity()
	if id.Cluster == "" {
		return nil
	}
	if id.Starts.Count == 0 || id.Choice != nil { // a restore and a migration leave a snapshot
		if h.Data.Snapshots.Index() == 0 && h.Data.Machine.Meta().Index > 0 {
			return h.Data.Snapshots.MissingNote()
		}
		return nil
	}
	if len(id.InitialMembers) == 1 && id.Since > 1 {
		if begun, err := h.Data.HasBegun(id.Since); !begun || err != nil {
			return err
		}
	}
	return h.Data.CheckLogEnd()
}
