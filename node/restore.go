package node

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/replication/leaderjob"
	"github.com/quorate/quorate/internal/replication/localdata"
)

// A restored cluster is a new one, with an id of its own: the cluster of the backup may still run, and
// its nodes must not take part in this one. It begins with one node. The others join it with the usual
// command, and get the state from that node.

// ErrNothingToRestore may be returned, or wrapped, by Config.Restore. The cluster then starts empty, as if
// Restore were not set.
var ErrNothingToRestore = errors.New("there is nothing to restore")

// Restore initializes an empty data directory for the first member of a new cluster, with the state in a
// backup. Only Dir and Log of the configuration are used. Start the node with the directory, and the
// other nodes with Config.Join. The log from Node.ArchiveLog may follow the backup: without a gap, in
// one or more parts, which may overlap. The result describes the state after that log has been applied.
//
// The state is complete, including cached replies and client sessions. Revisions and terms continue from the
// wall clock at the first start, so they are higher than in any earlier cluster, provided that the clocks are
// correct. Keys whose TTL has passed since the backup, by the wall clocks, expire immediately. The new cluster
// has the level of the state.
//
// Instead of a backup, Restore also accepts rows from ExportRows, which include no cached replies or
// sessions. Such a cluster has the highest level.
//
// Restore returns ErrShape if Open would refuse the restored data.
func Restore(service *quorate.Service, config Config, backup io.Reader) (info BackupInfo, err error) {
	err = inNewDirectory(service, config, func(config Config, dir *directory, data *localdata.Data) error {
		info, err = restore(config, dir, data, backup)
		return err
	})
	return info, err
}

// inNewDirectory calls fn with the data directory and the replica of a node that does not run, and is new.
func inNewDirectory(service *quorate.Service, config Config, fn func(Config, *directory, *localdata.Data) error) error {
	if config.Log == nil {
		config.Log = slog.New(slog.DiscardHandler)
	}
	config.platform = config.platform.WithDefaults()
	dir, err := openDirectory(config, service.Name())
	if err != nil {
		return config.explain(err)
	}
	if id := dir.identity(); id.Starts.Count > 0 || id.Cluster != "" {
		return errors.Join(fmt.Errorf("the data directory %s belongs to node %s: use an empty directory", config.Dir, id.Node), dir.close())
	}
	err = localdata.Use(localdata.Config{
		Group: group, Service: service, Dir: config.Dir, Platform: config.platform, Log: config.Log, SaveTimeNote: dir.saveTimeNote,
		LevelRecord: dir, CallTimeout: loadTimeMax,
	}, func(data *localdata.Data) error { return fn(config, dir, data) })
	return config.explain(errors.Join(err, dir.close()))
}

// ExportRows writes all rows in a backup to w, each as a line of JSON, in the order of the tables and their keys:
//
//	{"revision":1846,"lineage":[{"cluster":"875a…","term":2,"index":1851,"when":"2026-12-21T20:04:21Z"}]}
//	{"table":"accounts","key":"ann","row":{"owner":"Ann","balance":300},"expires":"2026-12-24T18:00:00Z"}
//
// The first line has the revision of the backup. The new cluster continues with higher revisions, because rows may
// contain revisions, such as fencing tokens. The new cluster inherits the lineage, so that clients follow
// it. If the backup has users, the line has "users" too, with each user's rules and password hashes.
//
// Keys and rows are encoded like the arguments of operations. Anything that JSON cannot represent exactly is
// written as stored_key or stored_row, in base64, as are the rows of a table that the service does not have.
// Rows are converted by the migrations of the service. Restore creates a new cluster from such lines, which
// may have been edited, or written by another program.
//
// The directory of the configuration must be empty. It holds the whole state during the call, and can be deleted afterwards.
func ExportRows(service *quorate.Service, config Config, backup io.Reader, w io.Writer) error {
	return inNewDirectory(service, config, func(_ Config, dir *directory, data *localdata.Data) error {
		info, lineage, err := restoreState(dir, data, backup)
		if err != nil {
			return err
		}
		out := bufio.NewWriter(w)
		err = data.ReadRestored(func(view *quorate.View) error {
			header := json.NewEncoder(out)
			header.SetEscapeHTML(false) // the rules for channels begin with &
			if err := header.Encode(rowsHeader{headerRevision(info.Revision), lineage, usersOf(view)}); err != nil {
				return err
			}
			return bridge.ExportRows(view, func(line []byte) error {
				_, err := out.Write(line)
				return err
			})
		})
		return errors.Join(err, out.Flush())
	})
}

// CheckBackup returns an error unless a release of a service can run on the data in a backup, or on rows from ExportRows.
// It compares the shapes as Open does, and rehearses the migrations as a leader does. The error wraps ErrShape, or
// names the rows that cannot be migrated. CheckBackup also returns the number of rows that it has rehearsed.
//
// Only Dir, Log and CallTimeout of the configuration are used. The directory must be empty. It holds the whole state
// during the call, and can be deleted afterwards.
func CheckBackup(ctx context.Context, service *quorate.Service, config Config, backup io.Reader) (rows uint64, err error) {
	err = inNewDirectory(service, config, func(_ Config, dir *directory, data *localdata.Data) error {
		info, _, err := restoreState(dir, data, backup)
		if err != nil {
			return err
		}
		rows, err = leaderjob.RehearseRestored(ctx, data.Machine, data.Scratch(), config.CallTimeout)
		if info.Cluster == "" { // exported rows are converted as they are read
			rows = info.Keys
		}
		return err
	})
	return rows, err
}
