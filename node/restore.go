package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/cluster/backupfile"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/replication/leaderjob"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/text/progress"
)

// A restored cluster is a new one, with an id of its own: the cluster of the backup may still run, and
// its nodes must not take part in this one. It begins with one node, or with the first voters of Node.Init.
// The others get the state from the node that has restored it.

// restoreFromBytesMax bounds Config.RestoreFrom, which nodes tell each other.
const restoreFromBytesMax = 1 << 10

// Restore initializes an empty data directory for the first member of a new cluster, with the state in a
// backup. Only Dir, Log, ArgsBytesMax and Frozen of the configuration are used. Start the node with the directory, and the
// other nodes with Config.Join. The log that package backup has archived may follow the backup: without a gap, in
// one or more parts, which may overlap. The result describes the state after that log has been applied.
//
// The state is complete, including cached replies and client sessions. Revisions and terms continue from the
// wall clock at the first start, so they are higher than in any earlier cluster, provided that the clocks are
// correct. Keys whose TTL has passed since the backup, by the wall clocks, expire immediately. The new cluster
// has the level of the state, and at least level 4.
//
// Instead of a backup, Restore also accepts rows from ExportRows, which include no cached replies or
// sessions. Such a cluster has the level of a new one.
//
// After a restore that has failed or was interrupted, Start refuses the directory with ErrPermanent, unless it has
// Config.Restore. Repeat the restore, or empty the directory.
//
// Restore returns ErrShape if Open would refuse the restored data. It keeps duplicates under a unique index, rows of package kv
// that a write would refuse and the tables that the service omits, and reports them in Config.Log.
// Check BackupInfo.Duplicates.
func Restore(service *quorate.Service, config Config, backup io.Reader) (info BackupInfo, err error) {
	err = inNewDirectory(service, config, datadir.WillRestore, func(h datadir.History) error {
		logWarning(h.Log, backup)
		restored, err := backupfile.Restore(h, backup)
		info = BackupInfo(restored)
		if err == nil {
			info.Duplicates = leaderjob.InspectRestored(h.Data, h.Log)
		}
		return err
	})
	return info, err
}

// IsRestored reports whether Restore has prepared a directory, and no node has started on it since. The first node that does will
// act on the data, unless it has Config.Frozen.
func IsRestored(dir string) bool {
	id, err := Config{Dir: dir, platform: platform.Platform{}.WithDefaults()}.directory().Load()
	return err == nil && id.IsRestored() && id.Choice == nil // Start reports what is wrong with a directory
}

// frozenAt returns localdata.Config.FrozenAt.
func (c Config) frozenAt(dir *datadir.Dir) func() time.Time {
	if !c.Frozen {
		return nil
	}
	return func() time.Time {
		if lineage := dir.Identity().Lineage; len(lineage) > 0 {
			return lineage[len(lineage)-1].When
		}
		return time.Time{}
	}
}

// restoreCluster is peers.Config.Restore.
func (n *Node) restoreCluster(first []datadir.InitialMember, voters int) (opened bool, err error) {
	backup, err := n.config.Restore()
	if err != nil {
		return false, fmt.Errorf("restore a backup: %w", err)
	}
	logWarning(n.config.Log, backup)
	h, meter := n.history(), progress.Log(n.config.Log)
	h.First, h.Voters = first, voters
	_, err = backupfile.Restore(h, meter.Reader("restoring a backup", backup))
	meter.Stop()
	if err = errors.Join(err, backup.Close()); err != nil {
		return true, fmt.Errorf("restore a backup: %w", err)
	}
	return true, nil
}

// logWarning logs the warning of a backup.Reader.
func logWarning(log *slog.Logger, backup io.Reader) {
	if warning := backupfile.WarningOf(backup); warning != "" {
		log.Warn("the restored rows may be wrong", "reason", warning)
	}
}

func (n *Node) history() datadir.History {
	return datadir.History{Dir: n.dir, Data: n.replica.Data(), Log: n.config.Log}
}

// inNewDirectory calls fn with the data directory and the open data of a node that does not run, and is new.
func inNewDirectory(service *quorate.Service, config Config, restore datadir.Intent, fn func(datadir.History) error) error {
	config.Log = cmp.Or(config.Log, slog.Default())
	config.platform.Memory = share.BudgetOf(config.MemoryBytes)
	config.platform = config.platform.WithDefaults()
	config.platform.Version = service.ProgramVersion()
	service, err := config.sized(service)
	if err != nil {
		return err
	}
	dir, err := config.openDirectory(service, restore)
	if err != nil {
		return config.explain(err)
	}
	if id := dir.Identity(); id.Starts.Count > 0 || id.Cluster != "" {
		return errors.Join(fmt.Errorf("the data directory %s belongs to node %s: use an empty directory", config.Dir, id.Node), dir.Close())
	}
	data := dir.DataConfig(service, backupfile.LoadTimeMax)
	data.FrozenAt = config.frozenAt(dir)
	err = localdata.Use(data, func(data *localdata.Data) error {
		return fn(datadir.History{Dir: dir, Data: data, Log: config.Log})
	})
	return config.explain(errors.Join(err, dir.Close()))
}

// ExportRows writes all rows in a backup to w, each as a line of JSON, in the order of the tables and their keys:
//
//	{"revision":1846,"lineage":[{"cluster":"875a…","term":2,"index":1851,"when":"2026-12-21T20:04:21Z"}]}
//	{"table":"accounts","key":"ann","row":{"owner":"Ann","balance":300},"expires":"2026-12-24T18:00:00Z"}
//
// The first line has the revision of the backup. The new cluster continues with higher revisions, because rows may
// contain revisions, such as fencing tokens. The new cluster inherits the lineage, so that clients follow
// it. The line has the number of voters, as "voters", if the backup has one.
// If the backup has users, the line has "users" too, with each user's rules and password hashes.
//
// Keys and rows are encoded like the arguments of operations. Anything that JSON cannot represent exactly is
// written as stored_key or stored_row, in base64, as are the rows of a table that the service does not have.
// A row that can be decoded has "row" beside stored_row, and Restore refuses the line if one of the two was edited.
// Rows are converted by the migrations of the service. Restore creates a new cluster from such lines, which
// may have been edited, or written by another program.
//
// The directory of the configuration must be empty. It holds the whole state during the call, and can be deleted afterwards.
func ExportRows(service *quorate.Service, config Config, backup io.Reader, w io.Writer) error {
	return inNewDirectory(service, config, datadir.NoRestore, func(h datadir.History) error {
		logWarning(h.Log, backup)
		return backupfile.ExportRows(h, backup, w)
	})
}

// ExportTables is ExportRows for some tables, and writes only their rows: no users, and no other first line. A table that neither
// the service nor the backup has is an error with quorate.CodeNotFound, which names the known tables.
func ExportTables(service *quorate.Service, config Config, backup io.Reader, w io.Writer, tables ...string) error {
	return inNewDirectory(service, config, datadir.NoRestore, func(h datadir.History) error {
		logWarning(h.Log, backup)
		return backupfile.ExportTables(h, backup, w, tables)
	})
}

// ExportSQL is like ExportTables, but writes the script of rows.Editor.SQL. Without tables, it has all tables of the service.
func ExportSQL(service *quorate.Service, config Config, backup io.Reader, w io.Writer, tables ...string) error {
	return inNewDirectory(service, config, datadir.NoRestore, func(h datadir.History) error {
		logWarning(h.Log, backup)
		return backupfile.ExportSQL(h, backup, w, tables)
	})
}

// CheckBackup returns an error unless a release of a service can run on the data in a backup, or on rows from ExportRows.
// It compares the shapes as Open does, rehearses the migrations as a leader does, compares each index with its rows, and runs the
// backfills. The error wraps ErrShape, or names the rows for which a migration or a backfill fails, the indexes whose functions
// fail or have changed, or the duplicates under a unique index. CheckBackup also returns the number of rows that it has given to migrations and backfills.
//
// It reports in Config.Log, at the level Warn, what changes no result of the release: a table with rows that the release omits,
// and rows of package kv that a write would refuse.
//
// Only Dir, Log, ArgsBytesMax and CallTimeout of the configuration are used. The directory must be empty. It holds the whole state
// during the call, and can be deleted afterwards.
func CheckBackup(ctx context.Context, service *quorate.Service, config Config, backup io.Reader) (rows uint64, err error) {
	err = inNewDirectory(service, config, datadir.NoRestore, func(h datadir.History) error {
		logWarning(h.Log, backup)
		info, _, err := backupfile.RestoreState(h, backup)
		if err != nil {
			return err
		}
		rows, err = leaderjob.RehearseRestored(ctx, h.Data, h.Log, config.CallTimeout)
		if err == nil {
			var visited uint64
			visited, err = leaderjob.RehearseBackfills(ctx, h.Data, config.CallTimeout)
			rows += visited
		}
		if info.Cluster == "" { // exported rows are converted as they are read
			rows = info.Keys
		}
		return err
	})
	return rows, err
}
