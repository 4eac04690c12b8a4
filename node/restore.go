package node

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/level"
	"github.com/quorate/quorate/internal/raftgroup"
	"github.com/quorate/quorate/internal/replica"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/transport"
)

// A restored cluster is a new one, with an id of its own: the cluster of the backup may still run, and
// its nodes must not take part in this one. It begins with one node. The others join it with the usual
// command, and get the state from that node.

// ErrNothingToRestore is for Config.Restore. If its error wraps this one, the cluster begins empty, as without it.
var ErrNothingToRestore = errors.New("there is nothing to restore")

// nameBackup adds to the error of a backup its name, if it is a file or has a Name method as files have.
func nameBackup(backup io.Reader, err error) error {
	name := "the backup"
	if file, ok := backup.(interface{ Name() string }); ok {
		name = file.Name()
	}
	return fmt.Errorf("%s: %w", name, err)
}

// explainBackup is nameBackup for a backup that cannot be read, and says what to do.
func explainBackup(backup io.Reader, err error) error {
	if errors.Is(err, level.ErrNewer) {
		return permanentError{nameBackup(backup, err)}
	}
	return fmt.Errorf("%w; if it is damaged, move it away and restore the backup before it", nameBackup(backup, err))
}

// Restore makes an empty data directory that of the first member of a new cluster, with the state in a
// backup. Only Dir and Log of the configuration are used. Start the node with the directory, and the
// other ones with Config.Join. The log from Node.ArchiveLog may follow the backup: without a gap, in one
// or more parts, which may overlap. The result describes the state after it.
//
// The state is complete, with the answers to calls with an id and the sessions of clients. Revisions go
// on far after those of the other cluster, so that none has two states. Keys whose TTL has passed
// since the backup, by the wall clocks, expire at once. The new cluster has the level of the state.
//
// In place of a backup, Restore accepts rows from ExportRows, which have no answers and no sessions.
// Such a cluster has the highest level.
func Restore(service *quorate.Service, config Config, backup io.Reader) (info BackupInfo, err error) {
	err = inNewDirectory(service, config, func(config Config, dir *directory, r *replica.Replica) error {
		info, err = restore(config, dir, r, backup)
		return err
	})
	return info, err
}

// inNewDirectory calls fn with the data directory and the replica of a node that does not run, and is new.
func inNewDirectory(service *quorate.Service, config Config, fn func(Config, *directory, *replica.Replica) error) error {
	if config.Log == nil {
		config.Log = slog.New(slog.DiscardHandler)
	}
	config.platform = config.platform.WithDefaults()
	dir, err := openDirectory(config, service.Name())
	if err != nil {
		return config.explain(err)
	}
	if id := dir.identity(); id.Starts.Count > 0 || id.Cluster != "" {
		return errors.Join(fmt.Errorf("the data directory %s belongs to node %s: name an empty one", config.Dir, id.Node), dir.close())
	}
	ctx, cancel := context.WithCancel(context.Background())
	r := replica.New(ctx, replica.Config{
		Group: group, Service: service, Dir: config.Dir, Platform: config.platform, Log: config.Log, Failed: func(error) {}, SaveTimeNote: dir.saveTimeNote,
		LevelRecord: dir,
	})
	if err = r.Open(); err == nil {
		err = fn(config, dir, r)
	}
	cancel()
	return config.explain(errors.Join(err, r.Close(), dir.close()))
}

// restore makes this node, which is in no cluster, the only member of a new one with the state in a
// backup. If it does not get to the end, the next start begins with an empty directory.
func restore(config Config, dir *directory, r *replica.Replica, backup io.Reader) (BackupInfo, error) {
	if err := dir.write(incompleteFile, nil); err != nil {
		return BackupInfo{}, err
	}
	header, from, to, err := restoreState(dir, r, backup)
	info := header.BackupInfo
	if err != nil {
		return info, err
	}
	info.reflect(from)
	cluster := transport.NewClusterID().String()
	err = dir.update(func(id *identity) {
		id.Cluster, id.Since = cluster, to.Index
		if info.Cluster != "" {
			id.Lineage = extend(header.Lineage, Ancestor{Cluster: info.Cluster, Term: from.Term, Index: from.Index, When: info.MadeAt, Forked: config.platform.Now().UTC()})
		}
	})
	if err != nil {
		return info, err
	}
	config.Log.Info("a new cluster goes on from a backup", "cluster", cluster, "old_cluster", info.Cluster, "made_at", info.MadeAt, "revision", from.Revision)
	return info, dir.markComplete()
}

// restoreState makes the state in a backup, or that of exported rows, the state of a replica. It returns the state as
// it was and as it is.
func restoreState(dir *directory, r *replica.Replica, backup io.Reader) (header backupHeader, from, to storage.Meta, err error) {
	own, stream := dir.identity(), bufio.NewReader(backup)
	var state io.Reader = stream
	if first, _ := stream.Peek(1); string(first) == "{" {
		rows, count, err := loadRows(r, stream)
		if err != nil {
			return header, from, to, nameBackup(backup, err)
		}
		defer rows.Close()
		if err := dir.RaiseLevel(dir.levelMax); err != nil { // rows have no level, so this is as any new cluster
			return header, from, to, err
		}
		state, header.BackupInfo = rows, BackupInfo{Service: own.Service, MadeAt: time.Now().UTC(), Keys: count}
	} else if header, err = readBackupHeader(stream); err != nil {
		return header, from, to, explainBackup(backup, err)
	}
	if header.Service != own.Service {
		return header, from, to, fmt.Errorf("the backup is of the service %q, and this program runs %q", header.Service, own.Service)
	}
	from, to, err = r.Restore(own.Node, state)
	if errors.Is(err, raftgroup.ErrSnapshot) {
		err = explainBackup(backup, err)
	}
	return header, from, to, err
}
