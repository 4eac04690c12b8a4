package node

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/cluster/backupfile"
)

// BackupInfo describes a backup.
type BackupInfo struct {
	Service string    `json:"service"`
	Cluster string    `json:"cluster"` // id of the cluster
	MadeAt  time.Time `json:"made_at"` // by the clock of the node
	// Version is the version of the program.
	Version string `json:"version,omitempty"`
	// Index is the last log entry that the backup reflects, and Revision the number of transactions.
	Index    uint64 `json:"index"`
	Revision uint64 `json:"revision"`
	// LastWrite is the time of the newest transaction, by the clock of the cluster.
	LastWrite time.Time `json:"last_write,omitzero"`
	// Keys is the number of keys, and ContentHash a hash over all keys and values. VerifyBackup sets them.
	Keys        uint64 `json:"keys,omitempty"`
	ContentHash string `json:"content_hash,omitempty"`
	// Expired and Users are set when Restore reads rows: the number of rows skipped because they had expired, and
	// the number of users stored. Keys is then the number of stored rows.
	Expired uint64 `json:"-"`
	Users   int    `json:"-"`
	// Duplicates is set by Restore: the number of rows that have the key of another row in a unique index.
	Duplicates uint64 `json:"-"`
}

// BackupStatus describes the regular backups of a cluster.
type BackupStatus struct {
	// Last is the time at which the newest backup was made, or was last confirmed to contain all writes;
	// zero if there is no backup, or if Unchecked is true and none is known.
	Last time.Time `json:"last,omitzero"`
	// Unchecked is true until the member has taken over and compared the location with the cluster, which needs a majority.
	// Last and Archived are then the newest times that are known, and the location may have newer ones.
	Unchecked bool `json:"unchecked,omitempty"`
	// Lost is when the member on duty has last found that backups had vanished from the location; zero if it has not, or
	// if they are back.
	Lost time.Time `json:"lost,omitzero"`
	// Failures is the number of failed attempts since the member was started, and Error the last error; empty
	// after a success.
	Failures uint64 `json:"failures"`
	Error    string `json:"error,omitempty"`
	// Member is the name of the member that makes the backups. In the result of Config.Backups, it is empty on the
	// other members.
	Member string `json:"member,omitempty"`
	// Archived is a time up to which the archived log has all writes; zero if none is known. If it is more than
	// five minutes ago, Node.Status reports that in Error.
	Archived time.Time `json:"archived,omitzero"`
	// Refused is true if the location belongs to another cluster, or is claimed by two clusters. Error
	// then says what to do.
	Refused bool `json:"refused,omitempty"`
	// Stale is true in the result of Config.Backups if another member makes the backups, and they do not arrive in the
	// location of this member. Node.Status reports that in Member.BackupsStale.
	Stale bool `json:"stale,omitempty"`
	// Location names the directory or bucket of the backups. It has no credentials, and at most 512 characters.
	Location string `json:"location,omitempty"`
	// Oldest is the start of the backup window: the first moment after the last gap in the archived log. It may belong to a
	// cluster that this cluster has replaced. It is zero if none is known.
	Oldest time.Time `json:"oldest,omitzero"`
	// EveryMS is the interval of the schedule, in milliseconds.
	EveryMS int64 `json:"every_ms,omitempty"`
}

// errOtherBackup refuses a second backup at the same time.
var errOtherBackup = quorate.Errorf(quorate.CodeOverloaded, "this node is sending another backup: wait for it to finish, or use another node")

// Backup writes a backup to w: the whole state at one log entry, with everything that was acknowledged before
// the call. It works on every node, one backup at a time, and uses about a third of one CPU core. The
// output is a valid backup only once Backup has returned nil; VerifyBackup rejects a partial backup.
func (n *Node) Backup(ctx context.Context, w io.Writer) error {
	if !n.backingUp.CompareAndSwap(false, true) {
		return errOtherBackup
	}
	defer n.backingUp.Store(false)
	snapshot, err := n.replica.Snapshot(ctx)
	if err != nil {
		return n.withStopCause(err)
	}
	id := n.dir.Identity()
	info := backupfile.Info{Service: id.Service, Cluster: id.Cluster, MadeAt: n.config.platform.Now().UTC().Truncate(time.Millisecond), Version: n.service.ProgramVersion()}
	header := backupfile.Header{Info: info, Lineage: id.Lineage}
	if wall := n.replica.Data().Clock.Target(); snapshot.Meta().Clock.Offset.Ahead(wall) > 0 {
		header.WallOffset = wall
	}
	err = backupfile.Write(ctx, w, header, snapshot)
	return errors.Join(err, snapshot.Close())
}

// ArchiveLog writes the committed log entries from first to last to w. Restore accepts them after a
// backup, and can therefore restore the state at any entry. Entries that the log of this node lacks are read
// from other members; Member.FirstIndex says how far back their logs reach; see Config.LogRetention.
func (n innerNode) ArchiveLog(ctx context.Context, w io.Writer, first, last uint64) error {
	log, err := n.replica.CommittedLog()
	if err == nil {
		err = log.Archive(ctx, w, first, last)
	}
	if err != nil && n.ctx.Err() != nil {
		return n.withStopCause(errClosing)
	}
	return err
}

// LogBytes returns the size of the entries after the given index in this node's log.
func (n innerNode) LogBytes(after uint64) int64 {
	return n.replica.Data().WAL.BytesAfter(after)
}

// ReadBackupInfo reads the beginning of a backup and describes it, without Keys and ContentHash.
func ReadBackupInfo(r io.Reader) (BackupInfo, error) {
	h, err := backupfile.ReadHeader(r)
	return BackupInfo(h.Info), err
}

// ReadBackupLineage is like ReadBackupInfo, but also returns the last 16 ancestors of the cluster that made the
// backup.
func ReadBackupLineage(r io.Reader) (BackupInfo, []Ancestor, error) {
	h, err := backupfile.ReadHeader(r)
	return BackupInfo(h.Info), publicLineage(h.Lineage), err
}

// VerifyBackup reads a backup to its end and describes it. It returns an error if anything is missing,
// damaged or added.
func VerifyBackup(r io.Reader) (BackupInfo, error) {
	info, err := backupfile.Verify(r)
	return BackupInfo(info), err
}
