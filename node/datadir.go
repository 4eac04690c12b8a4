package node

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A data directory holds
//
//	LOCK          held while a node runs
//	node.json     the identity of the node, and its starts
//	members.json  addresses, newest start and stored log of each member; see profile.go, outdated.go
//	wal/          the log, with the term and the vote
//	snapshot      index up to which the state is durable
//	state-N/      the state
//	logtime       note of log time
//	integrity.json  verifications, damage and repairs; see package integrity
//	damaged-TIME/ a damaged state that was replaced, or kept-TIME/; see old_data.go
//	removed-ID/   all of this, of a node that was removed from its cluster; see removed.go
//	92da7ba/      the directory as v0.1.0 left it; see package migrate
//
// It belongs to one node permanently. If a part of it is missing the node refuses to start: without its
// log it has forgotten its votes and the entries that it acknowledged.

const (
	lockFile       = "LOCK"
	identityFile   = "node.json"
	incompleteFile = "INCOMPLETE" // exists while the directory is being made
	timeFile       = "logtime"
	// identityBytesMax bounds node.json, and the note of log time.
	identityBytesMax = 64 << 10
)

// directory is a locked data directory.
type directory struct {
	fs   vfs.FS
	path string
	lock io.Closer
	// levelMax is the highest level that this release supports.
	levelMax int
	saved    atomic.Pointer[identity]
	// updating is held while update writes. It is a channel, because that takes time.
	updating chan struct{}
	// written has a *writtenFile for each name.
	written sync.Map
	journal *integrity.Journal
}

// openDirectory locks the data directory of a node, or prepares a new one.
func openDirectory(c Config, service string) (*directory, error) {
	d := &directory{fs: c.platform.FS, path: c.Dir, levelMax: c.platform.LevelMax, updating: make(chan struct{}, 1)}
	if err := d.fs.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("make data directory: %w", err)
	}
	var err error
	if d.lock, err = d.fs.Lock(d.join(lockFile)); err != nil {
		return nil, fmt.Errorf("data directory %s is in use by another process: %w", c.Dir, err)
	}
	d.openJournal(c)
	var id identity
	if err = d.continueRejoin(c); err == nil {
		id, err = d.identify(c.forRejoin(d), service)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("data directory %s: %w", c.Dir, err), d.lock.Close())
	}
	d.saved.Store(&id)
	return d, nil
}

// identity returns the identity of the node as it was saved last. It must not be changed.
func (d *directory) identity() *identity { return d.saved.Load() }

func (d *directory) join(name string) string { return d.fs.PathJoin(d.path, name) }

func (d *directory) close() error { return d.lock.Close() }

var errRemovedWithoutJoin = fmt.Errorf("%w: start it with --join to let it join as a new member", ErrRemoved)

func (d *directory) identify(c Config, service string) (identity, error) {
	id, err := d.load()
	if errors.Is(err, os.ErrNotExist) {
		return d.prepare(c, service)
	}
	if err != nil {
		return identity{}, fmt.Errorf("read %s: %w", identityFile, err)
	}
	if id.Cluster == "" && d.has(incompleteFile) {
		return d.prepare(c, service)
	}
	if id.Removed {
		if !c.hasOthers() {
			return identity{}, errRemovedWithoutJoin
		}
		if err := d.setAside(c, id.Node); err != nil {
			return identity{}, err
		}
		c.Log.Warn("this node was removed from its cluster and joins as a new member; the cluster does not need its old data, "+
			"which is deleted when space is short: rename the folder to keep it", "file", d.join(asidePrefix+string(id.Node)))
		return d.prepare(c, service)
	}
	if err := d.check(id, service); err != nil {
		return identity{}, permanentError{err}
	}
	if id.Peer != c.Advertise && id.MovedFrom == "" {
		id.MovedFrom = id.Peer
	}
	if id.Cluster != "" && id.Starts.Count > 0 {
		id.Moved, id.Renamed = id.Moved || id.Peer != c.Advertise, id.Renamed || id.Name != c.Name
	}
	if id.Cluster == "" && id.Name != c.Name {
		id.Renamed = false // it has met no member with the new name
	}
	id.Peer, id.Name = c.Advertise, c.Name
	return id, d.markComplete()
}

// check returns an error if the directory belongs to another service, or if a part of it is missing.
func (d *directory) check(id identity, service string) error {
	if id.Service != service {
		return fmt.Errorf("it belongs to the service %q and not to %q", id.Service, service)
	}
	if id.Cluster != "" {
		if _, err := transport.ParseClusterID(id.Cluster); err != nil {
			return fmt.Errorf("read %s: cluster id: %w", identityFile, err)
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
func (d *directory) has(prefix string) bool {
	names, _ := d.fs.List(d.path)
	for _, name := range names {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// prepare makes an empty directory for a new node. An incomplete directory is made again: its node has
// not voted or acknowledged anything yet.
func (d *directory) prepare(c Config, service string) (identity, error) {
	if !d.has(incompleteFile) {
		for _, name := range []string{localdata.LogDir, "state-", "snapshot"} {
			if d.has(name) {
				return identity{}, damageError{missing: true, error: fmt.Errorf("there is %s but no %s: a part of the data directory is missing", name, identityFile)}
			}
		}
	}
	if d.journal.Record().Damage != nil { // it belongs to the data that is gone
		d.journal.Change(func(r *integrity.Record) { r.Damage = nil })
		if err := d.journal.Save(); err != nil {
			return identity{}, err
		}
	}
	if err := d.syncParents(); err != nil {
		return identity{}, err
	}
	if err := d.write(incompleteFile, nil); err != nil {
		return identity{}, err
	}
	names, err := d.fs.List(d.path)
	if err != nil {
		return identity{}, err
	}
	for _, name := range names {
		if name != localdata.LogDir && name != "snapshot" && !strings.HasPrefix(name, "state-") {
			continue
		}
		if err := d.fs.RemoveAll(d.join(name)); err != nil {
			return identity{}, err
		}
	}
	return identity{Version: level.First, Service: service, Node: transport.NewNodeID(), Peer: c.Advertise, Name: c.Name}, nil
}

// begin saves a new start, and completes a new directory.
func (d *directory) begin() error {
	if err := d.update(func(id *identity) { id.Starts = id.Starts.next() }); err != nil {
		return err
	}
	return d.markComplete()
}

// markComplete removes the mark of an incomplete directory. If it survived a crash, a directory that
// loses node.json later would be taken for a new one.
func (d *directory) markComplete() error {
	if !d.has(incompleteFile) {
		return nil
	}
	if err := d.fs.Remove(d.join(incompleteFile)); err != nil {
		return err
	}
	return d.sync(d.path)
}
