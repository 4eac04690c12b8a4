package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/base/logtime"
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

// identity is the content of node.json.
type identity struct {
	// Version is the level of the cluster; see level.go. RaisedBy is the version of the program that
	// raised it here. Every release reads both.
	Version  int              `json:"version"`
	RaisedBy string           `json:"raised_by,omitempty"`
	Service  string           `json:"service"`
	Node     transport.NodeID `json:"node"`
	// Peer is the address at which the others reach this node. It is empty before the first start
	// with a restored directory.
	Peer string `json:"peer"`
	// MovedFrom is the first of the previous addresses at which the node may still run, if this
	// directory is a copy. It is empty after checkMoved.
	MovedFrom string `json:"moved_from,omitempty"`
	// Name is Config.Name. Moved and Renamed are true once the node has changed its address or its name as
	// a member. Renamed is also true once it has met a running member with its name; see names.go.
	Name    string `json:"name,omitempty"`
	Moved   bool   `json:"moved,omitempty"`
	Renamed bool   `json:"renamed,omitempty"`
	// Cluster is empty until the node is in a cluster.
	Cluster string `json:"cluster,omitempty"`
	// Lineage is the clusters from which this one goes on, the newest last.
	Lineage []Ancestor `json:"lineage,omitempty"`
	// Since is the index of a configuration that has this node. Removed is set when a newer one has
	// not, or when the cluster was recovered without this node: it takes no part in it any more.
	Since   uint64 `json:"since,omitempty"`
	Removed bool   `json:"removed,omitempty"`
	// Rival is true while the node refuses calls because another cluster has its address; see rival.go.
	Rival bool `json:"rival,omitempty"`
	// Recovery is set while the cluster is recovered without a majority.
	Recovery *recoveryPlan `json:"recovery,omitempty"`
	// Migration is set after a migration from release v0.1.0, until the node starts with the chosen state.
	Migration *migration `json:"migration,omitempty"`
	// InitialMembers is the initial members of the cluster, with their addresses at that time, if
	// this node is one of them.
	InitialMembers []initialMember `json:"initial_members,omitempty"`
	// Starts is the starts of the node with this directory, including the current one.
	Starts starts `json:"starts"`
	// Checksum is the CRC-32 of the file before this value, in hex.
	Checksum string `json:"checksum"`
}

// checksumOf returns the right checksum for a node.json that ends with this one.
func checksumOf(data []byte, written string) string {
	before := data[:max(0, bytes.LastIndex(data, []byte(`"`+written+`"`)))]
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(before))
}

// initialMember is one of the initial members of a cluster.
type initialMember struct {
	Node transport.NodeID `json:"node"`
	Peer string           `json:"peer"`
}

// starts is the starts of a node with its data directory.
type starts struct {
	Count uint64 `json:"count"`
	// Newest is the ids of the newest transport.StartsKept starts, the current one first.
	Newest []transport.StartID `json:"newest"`
}

// next returns the starts with one more.
func (s starts) next() starts {
	newest := append([]transport.StartID{transport.NewStartID()}, s.Newest...)
	return starts{s.Count + 1, newest[:min(len(newest), transport.StartsKept)]}
}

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

func (d *directory) load() (identity, error) {
	data, err := d.read(identityFile, identityBytesMax)
	if err != nil {
		return identity{}, err
	}
	if err := checkMigrated(d.path, data); err != nil {
		return identity{}, err
	}
	var id identity
	err = json.Unmarshal(data, &id)
	if id.Version > d.levelMax { // other fields may have other types then
		return identity{}, permanentError{newerLevel("the data", id.Version, d.levelMax, id.RaisedBy)}
	}
	if err != nil {
		return identity{}, damageError{error: fmt.Errorf("it is damaged: %w", err)}
	}
	if id.Version < 1 || id.Node == "" || id.Peer == "" && id.Starts.Count > 0 {
		return identity{}, damageError{error: errors.New("it is damaged: it has no node id")}
	}
	if id.Checksum != checksumOf(data, id.Checksum) {
		return identity{}, damageError{error: errors.New("it is damaged: its checksum does not match")}
	}
	return id, nil
}

// update changes node.json, durably and atomically.
func (d *directory) update(change func(*identity)) error {
	d.updating <- struct{}{}
	defer func() { <-d.updating }()
	id := *d.identity()
	if id.Starts.Count > 0 { // it was saved before
		if _, err := d.fs.Stat(d.join(identityFile)); err != nil {
			return fmt.Errorf("%s is gone, and is not written again without the rest of the data directory: %w", identityFile, err)
		}
	}
	change(&id)
	id.Checksum = ""
	data, err := json.MarshalIndent(id, "", "  ")
	if err == nil {
		id.Checksum = checksumOf(data, "")
		data, err = json.MarshalIndent(id, "", "  ")
	}
	if err != nil {
		return err
	}
	if err := d.write(identityFile, append(data, '\n')); err != nil {
		return err
	}
	d.saved.Store(&id)
	return nil
}

// write replaces a file, durably and atomically.
func (d *directory) write(name string, data []byte) error {
	file := d.writtenFile(name)
	file.lock <- struct{}{}
	defer func() { <-file.lock }()
	file.data = nil
	err := d.replace(name, data)
	if err == nil {
		file.data = data
	}
	return err
}

// replace is write for a caller that holds the lock of the file.
func (d *directory) replace(name string, data []byte) error {
	file, err := d.fs.Create(d.join(name+".new"), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = file.Write(bytes.Clone(data)) // a vfs.File may modify its argument
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	if err := d.fs.Rename(d.join(name+".new"), d.join(name)); err != nil {
		return err
	}
	return d.sync(d.path)
}

// syncParents makes the path of a new directory durable: if a power failure removed the whole directory,
// the node would forget its votes and entries. Any parent may be as new as the directory, made here or
// by the program that started the node. A parent that this user may not open existed before.
func (d *directory) syncParents() error {
	for path := d.path; ; {
		up := d.fs.PathDir(path)
		if up == path {
			return nil
		}
		if err := d.sync(up); errors.Is(err, os.ErrPermission) {
			return nil
		} else if err != nil {
			return fmt.Errorf("make data directory: sync %s: %w", up, err)
		}
		path = up
	}
}

func (d *directory) sync(path string) error {
	dir, err := d.fs.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// loadTimeNote reads the note of log time; zero if there is none that can be read. Without it, keys
// with a TTL live longer after a restart of all nodes.
func (d *directory) loadTimeNote() logtime.Note {
	data, err := d.read(timeFile, identityBytesMax)
	note, damaged := logtime.ReadNote(data)
	if err != nil || damaged != nil {
		return logtime.Note{}
	}
	return note
}

func (d *directory) saveTimeNote(note logtime.Note) error { return d.write(timeFile, note.Append(nil)) }

// self identifies the node at handshakes.
func (d *directory) self() (transport.ClusterID, transport.Member) {
	id := d.identity()
	// The cluster id was checked when it was loaded; it is empty while there is none.
	cluster, _ := transport.ParseClusterID(id.Cluster)
	return cluster, transport.Member{ID: id.Node, Addr: id.Peer}
}
