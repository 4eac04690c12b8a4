// Package datadir keeps the data directory of a node: its lock, its identity, its small files and the data that was set aside.
// Each file is replaced atomically. Package localdata opens the log and the state in it.
//
// Most of its tests need whole nodes, and are in node/datadir*_test.go and node/lineage_test.go:
//
//	go test ./node -run 'Test(DataDir|History|Start)_'
package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/chanmutex"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/reread"
	"github.com/quorate/quorate/internal/sys/platform"
)

// A data directory holds
//
//	LOCK          held while a node runs
//	INCOMPLETE    while the directory is being made or restored; see incomplete.go
//	node.json     the identity of the node, and its starts
//	members.json  addresses, newest start and stored log of each member; see package peers
//	wal/          the log, with the term and the vote
//	snapshot      index up to which the state is durable
//	state-N/      the state
//	logtime       note of log time
//	integrity.json  verifications, damage and repairs; see package integrity
//	damaged-TIME/ a damaged state that was replaced, or kept-TIME/; see old_data.go
//	removed-ID/   all of this, of a node that was removed from its cluster; see set_aside.go
//	92da7ba/      the directory as v0.1.0 left it; see package migrate
//
// It belongs to one node permanently. If a part of it is missing the node refuses to start: without its
// log it has forgotten its votes and the entries that it acknowledged.

// The names of the files.
const (
	lockFile       = "LOCK"
	IdentityFile   = "node.json"
	incompleteFile = "INCOMPLETE" // exists while the directory is being made
	timeFile       = "logtime"
	MembersFile    = "members.json"
	// identityBytesMax bounds node.json, and the note of log time.
	identityBytesMax = 64 << 10
)

// Dir is a data directory. It can be read at any time. A caller that changes it holds its lock, or is its only user.
type Dir struct {
	platform platform.Platform
	log      *slog.Logger
	fs       vfs.FS
	path     string
	lock     io.Closer
	// LevelMax is the highest level that this release supports, and PeerLevelMin the lowest one that another member's release must support.
	LevelMax, PeerLevelMin int
	saved                  atomic.Pointer[Identity]
	// updating is held while Update writes.
	updating chanmutex.Mutex
	// known has a *knownFile for each name.
	known   syncmap.Map
	Journal *integrity.Journal
}

// At returns the data directory at a path, without touching it. The platform must have its defaults. log may be nil
// unless Open or OpenJournal is called.
func At(path string, p platform.Platform, log *slog.Logger) *Dir {
	p.FS = reread.Classify(p.FS, p.FS.PathJoin(path, IdentityFile), p.FS.PathJoin(path, localdata.LogDir, "vote"))
	return &Dir{platform: p, log: log, fs: p.FS, path: path, LevelMax: p.LevelMax, PeerLevelMin: p.PeerLevelMin, updating: chanmutex.New()}
}

// ErrInUse is wrapped by the error of Lock if the lock has another holder.
var ErrInUse = errors.New("in use by another process, or by another node of this process")

// Lock locks an existing directory until Close.
func (d *Dir) Lock() (err error) {
	d.lock, err = d.fs.Lock(d.join(lockFile))
	if platform.IsLocked(err) {
		return fmt.Errorf("data directory %s is %w", d.path, ErrInUse)
	}
	if errors.Is(err, os.ErrPermission) {
		if other := platform.OtherOwner(d.path); other != nil {
			err = fmt.Errorf("%w; %w", err, other)
		}
	}
	if err != nil {
		return fmt.Errorf("lock data directory %s: %w", d.path, err)
	}
	return nil
}

// Open creates the directory if it is missing, locks it, and opens its journal. Identify must follow.
func (d *Dir) Open() error {
	if err := d.fs.MkdirAll(d.path, 0o700); err != nil {
		return fmt.Errorf("make data directory: %w", err)
	}
	if err := d.Lock(); err != nil {
		return err
	}
	d.OpenJournal()
	return nil
}

// Owner describes the node that starts in a directory.
type Owner struct {
	Service, Name, Advertise string
	// CheckRejoin returns an error if a removed node could not join anew. Its data is then not set aside.
	CheckRejoin func(Identity) error
	// Restore says whether the directory is filled from a backup.
	Restore Intent
}

// Identify reads the identity of the node, or prepares the directory for a new node. After an error, the directory is closed.
func (d *Dir) Identify(o Owner) error {
	var id Identity
	err := d.continueRejoin()
	if err == nil {
		id, err = d.loadOrPrepare(o)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("data directory %s: %w", d.path, err), d.Close())
	}
	d.SetIdentity(&id)
	return nil
}

// SetIdentity replaces Identify for a caller that has the identity. The next Update saves it.
func (d *Dir) SetIdentity(id *Identity) { d.saved.Store(id) }

// DataConfig returns the configuration of the log and the state in the directory.
func (d *Dir) DataConfig(service *quorate.Service, callTimeout time.Duration) localdata.Config {
	return localdata.Config{
		Group: Group, Service: service, Dir: d.path, Platform: d.platform, Log: d.log, CallTimeout: callTimeout,
		SaveTimeNote: d.saveTimeNote, LevelRecord: d,
	}
}

// Identity returns the identity of the node as it was saved last. It must not be changed.
func (d *Dir) Identity() *Identity { return d.saved.Load() }

func (d *Dir) join(name string) string { return d.fs.PathJoin(d.path, name) }

// Close releases the lock.
func (d *Dir) Close() error { return d.lock.Close() }

func (d *Dir) loadOrPrepare(o Owner) (Identity, error) {
	id, err := d.Load()
	if errors.Is(err, os.ErrNotExist) {
		return d.prepare(o, Identity{})
	}
	if err != nil {
		return Identity{}, fmt.Errorf("read %s: %w", IdentityFile, err)
	}
	if id.Cluster == "" && d.has(incompleteFile) {
		return d.prepare(o, id)
	}
	if id.Removed {
		if err := o.CheckRejoin(id); err != nil {
			return Identity{}, err
		}
		folder := cmp.Or(id.Keep, asidePrefix+string(id.Node))
		if err := d.setAside(folder, vfs.Copy); err != nil {
			return Identity{}, err
		}
		if id.Keep == "" {
			d.log.Warn("this node was removed from its cluster and joins as a new member; the cluster does not need its old data, "+
				"which is deleted when space is short: rename the folder to keep it", "file", d.join(folder))
		} else {
			d.log.Warn("this node joins the successor of its cluster; its old data may have writes that are missing there, "+
				"and stays until you delete it", "file", d.join(folder))
		}
		return d.prepare(o, id)
	}
	if err := d.Check(id, o.Service); err != nil {
		return Identity{}, fatal.Permanent(err)
	}
	if id.Peer != o.Advertise && id.MovedFrom == "" {
		id.MovedFrom = id.Peer
	}
	if id.Cluster != "" && id.Starts.Count > 0 {
		id.Moved, id.Renamed = id.Moved || id.Peer != o.Advertise, id.Renamed || id.Name != o.Name
	}
	if id.Cluster == "" && id.Name != o.Name {
		id.Renamed = false // it has met no member with the new name
	}
	id.Peer, id.Name = o.Advertise, o.Name
	return id, d.MarkComplete()
}

// Check returns an error if the directory belongs to another service, or if a part of it is missing.
func (d *Dir) Check(id Identity, service string) error {
	if id.Service != service {
		return fmt.Errorf("it belongs to the service %q and not to %q", id.Service, service)
	}
	if id.Cluster != "" {
		if _, err := transport.ParseClusterID(id.Cluster); err != nil {
			return fmt.Errorf("read %s: cluster id: %w", IdentityFile, err)
		}
	}
	if names, err := d.fs.List(d.join(localdata.LogDir)); err != nil || len(names) == 0 {
		return damageError{missing: true, error: fmt.Errorf("its log is missing, and with it the votes and entries of node %s", id.Node)}
	}
	if !d.has("state-") {
		return damageError{missing: true, error: errors.New("its state is missing")}
	}
	return nil
}

// has returns true if the directory has a file whose name begins with prefix.
func (d *Dir) has(prefix string) bool {
	names, _ := d.fs.List(d.path)
	return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, prefix) })
}

// prepare makes an empty directory for a new node. An incomplete directory is made again: its node has
// not voted or acknowledged anything yet. previous is the identity that the directory had; it may be empty.
func (d *Dir) prepare(o Owner, previous Identity) (Identity, error) {
	unfinished := d.CheckRestoreFinished()
	if unfinished != nil && (o.Restore == NoRestore || unfinished != errUnfinishedRestore) {
		return Identity{}, unfinished
	}
	if !d.has(incompleteFile) {
		for _, name := range []string{localdata.LogDir, "state-", "snapshot"} {
			if d.has(name) {
				return Identity{}, damageError{missing: true, error: fmt.Errorf("there is %s but no %s: a part of the data directory is missing", name, IdentityFile)}
			}
		}
	}
	OldData{Dir: d.path, Platform: d.platform, Log: d.log}.MakeRoom(0)
	if d.Journal.Record().Damage != nil { // it belongs to the data that is gone
		d.Journal.Change(func(r *integrity.Record) { r.Damage = nil })
		if err := d.Journal.Save(); err != nil {
			return Identity{}, err
		}
	}
	if err := d.syncParents(); err != nil {
		return Identity{}, err
	}
	var mark []byte
	if unfinished != nil || o.Restore == WillRestore {
		mark = []byte(restoreMark)
	}
	if err := d.Write(incompleteFile, mark); err != nil {
		return Identity{}, err
	}
	names, err := d.fs.List(d.path)
	if err != nil {
		return Identity{}, err
	}
	for _, name := range names {
		if name != localdata.LogDir && name != "snapshot" && !strings.HasPrefix(name, "state-") {
			continue
		}
		if err := d.fs.RemoveAll(d.join(name)); err != nil {
			return Identity{}, err
		}
	}
	node := cmp.Or(transport.NodeID(d.platform.NodeID), transport.NewNodeID())
	id := Identity{Version: level.First, Service: o.Service, Node: node, Peer: o.Advertise, Name: o.Name}
	id.Seeks = cmp.Or(previous.Seeks, previous.Cluster)
	id.JoinAt, id.LeftWith, id.CoveredBy = previous.JoinAt, previous.LeftWith, previous.CoveredBy
	if previous.Node == "" {
		return id, nil
	}
	// One write replaces the previous identity. So no crash or failed start leaves a directory that has forgotten its cluster.
	d.SetIdentity(&id)
	return id, d.Update(func(*Identity) {})
}

// Begin saves a new start, and completes a new directory unless it awaits a restore.
func (d *Dir) Begin() error {
	if err := d.Update(func(id *Identity) { id.Starts = id.Starts.next() }); err != nil {
		return err
	}
	if err := d.CheckRestoreFinished(); err == errUnfinishedRestore {
		return nil
	} else if err != nil {
		return err
	}
	return d.MarkComplete()
}

// Group is the id of the only raft group of a cluster.
const Group = 1
