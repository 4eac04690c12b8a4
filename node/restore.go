package node

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"syscall"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/shapeguard"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/text/textfile"
)

// A restored cluster is a new one, with an id of its own: the cluster of the backup may still run, and
// its nodes must not take part in this one. It begins with one node. The others join it with the usual
// command, and get the state from that node.

// ErrNothingToRestore may be returned, or wrapped, by Config.Restore. The cluster then starts empty, as if
// Restore were not set.
var ErrNothingToRestore = errors.New("there is nothing to restore")

// nameBackup adds to the error of a backup its name, if it is a file or has a Name method as files have.
func nameBackup(backup io.Reader, err error) error {
	name := "the backup"
	if file, ok := backup.(interface{ Name() string }); ok {
		name = file.Name()
	}
	return fmt.Errorf("%s: %w", name, err)
}

// backupSource reads a backup, and tells a failure to deliver it from wrong or missing bytes.
type backupSource struct {
	backup io.Reader
	// err is the first error of backup other than io.EOF. Each later Read returns it.
	err error
	// sample is the first bytes of backup, up to damageSampleBytes.
	sample []byte
}

// Read implements io.Reader.
func (s *backupSource) Read(p []byte) (n int, err error) {
	if s.err != nil {
		return 0, s.err
	}
	n, err = s.backup.Read(p)
	s.sample = append(s.sample, p[:min(n, damageSampleBytes-len(s.sample))]...)
	if err != io.EOF {
		s.err = err
	}
	return n, err
}

// damage is damageOf for a backup whose bytes have arrived and are wrong.
func (s *backupSource) damage() string {
	_, _ = io.CopyN(io.Discard, s, int64(damageSampleBytes-len(s.sample))) // a short sample will do
	return damageOf(s.sample)
}

// explain is nameBackup for a backup that cannot be restored. If its bytes are to blame, it says what to do.
func (s *backupSource) explain(err error) error {
	_, diskFailed := errors.AsType[syscall.Errno](err)
	switch {
	case errors.Is(err, level.ErrNewer):
		return permanentError{nameBackup(s.backup, err)}
	case s.err != nil:
		return nameBackup(s.backup, s.err)
	case diskFailed:
		return nameBackup(s.backup, err)
	}
	if damage := s.damage(); damage != "" {
		return fmt.Errorf("%w; %s", nameBackup(s.backup, err), damage)
	}
	return fmt.Errorf("%w; if it is damaged, move it away and restore the backup before it", nameBackup(s.backup, err))
}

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

// restore makes this node, which is in no cluster, the only member of a new one with the state in a
// backup. If it does not get to the end, the next start begins with an empty directory.
func restore(config Config, dir *directory, data *localdata.Data, backup io.Reader) (BackupInfo, error) {
	if err := dir.write(incompleteFile, nil); err != nil {
		return BackupInfo{}, err
	}
	info, lineage, err := restoreState(dir, data, backup)
	if err != nil {
		return info, err
	}
	if err := fork(config, dir, data, lineage); err != nil {
		return info, err
	}
	config.Log.Info("starting a new cluster from a backup", "cluster", dir.identity().Cluster, "old_cluster", info.Cluster, "made_at", info.MadeAt, "revision", info.Revision)
	return info, dir.markComplete()
}

// restoreState makes the state in a backup, or that of exported rows, the state of a replica. It describes that
// state, and returns the lineage of a cluster that continues from it.
func restoreState(dir *directory, data *localdata.Data, backup io.Reader) (info BackupInfo, lineage []Ancestor, err error) {
	source := &backupSource{backup: backup}
	own, stream := dir.identity(), bufio.NewReader(source)
	var snapshot io.Reader = stream
	var header backupHeader
	if hasRows(stream) {
		rows, err := loadRows(data, stream)
		if err != nil {
			return info, nil, nameBackup(backup, err)
		}
		defer rows.state.Close()
		if err := dir.RaiseLevel(dir.levelMax); err != nil { // rows have no level, so this is as any new cluster
			return info, nil, err
		}
		snapshot, lineage = rows.state, rows.lineage
		header.BackupInfo = BackupInfo{Service: own.Service, MadeAt: time.Now().UTC(), Keys: rows.count, Expired: rows.expired, Users: rows.users}
	} else if header, err = readBackupHeader(stream); err != nil {
		return info, nil, source.explain(err)
	}
	info = header.BackupInfo
	if info.Service != own.Service {
		return info, nil, fmt.Errorf("the backup belongs to the service %q, but this program runs %q", info.Service, own.Service)
	}
	if header.Level > level.First { // the backup was made for an older caller
		if snapshot, err = storage.Relabel(group, snapshot, min(header.Level, dir.levelMax)); err != nil {
			return info, nil, source.explain(fmt.Errorf("%w: %w", snapshots.ErrSnapshot, err))
		}
	}
	state, err := data.Restore(own.Node, snapshot)
	if errors.Is(err, snapshots.ErrSnapshot) {
		err = source.explain(err)
	}
	if err != nil {
		return info, nil, err
	}
	info.reflect(state)
	if info.Cluster != "" {
		lineage = extend(header.Lineage, Ancestor{Cluster: info.Cluster, Term: state.Term, Index: state.Index, When: info.MadeAt})
	}
	return info, lineage, shapeguard.Check(data.Machine, false)
}

// hasRows reports whether a stream has exported rows, and not a backup.
func hasRows(stream *bufio.Reader) bool {
	for n := 1; ; n *= 2 { // waits for no more than it needs
		head, err := stream.Peek(n)
		if textfile.IsJSON(head) {
			return true
		}
		if err != nil || bytes.HasPrefix(head, []byte(backupMagic[:1])) {
			return false
		}
	}
}
