// Package snapshots keeps the state of a node on disk as raft's newest snapshot. It takes, sends, receives and installs
// snapshots, and begins a new history after a restore or a recovery.
//
// The state is durable before the metadata names it. Package raftgroup decides when a snapshot is taken.
package snapshots

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/chanmutex"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// Store implements raft.SnapshotStore. It holds the state of a node on disk and the
// metadata of its newest snapshot.
type Store struct {
	dir     snapshotDir
	store   *storage.Store // as opened by Open
	machine *statemachine.Machine
	// disk is held while the state is flushed or replaced, while metadata is written, and while a
	// reader is opened.
	disk chanmutex.Mutex

	// mu guards the fields below. It is not held during I/O.
	mu sync.Mutex
	// newest has index 0 before the first snapshot. The index never decreases.
	newest *snapshotMeta
	// staged is a snapshot that was received from another node and is not installed yet; may be
	// nil.
	staged *Sink
	// readers are the snapshots that are being sent to other nodes.
	readers map[*snapshotReader]struct{}
}

// State returns the state as it was opened, for the state machine.
func (s *Store) State() *storage.Store { return s.store }

// Attach gives the store the state machine that runs on its state. It is called before raft uses the store.
func (s *Store) Attach(machine *statemachine.Machine) { s.machine = machine }

// DiskUsage measures the disk of the store.
func (s *Store) DiskUsage() (vfs.DiskUsage, error) { return s.dir.FS.GetDiskUsage(s.dir.Dir) }

// Missing returns the path of the state's directory if it no longer exists, and "" if it does or if
// the disk fails.
func (s *Store) Missing() string {
	current := func() string {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.dir.statePath(s.newest.generation)
	}
	path := current()
	_, err := s.dir.FS.Stat(path)
	// The state may have been set aside or replaced meanwhile.
	if errors.Is(err, os.ErrNotExist) && s.machine.Store().Unusable() == nil && path == current() {
		return path
	}
	return ""
}

// Last returns index and term of the newest snapshot, 0 before the first.
func (s *Store) Last() (index, term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest.index, s.newest.term
}

// Configuration returns the index and the members of the configuration in the newest snapshot, 0
// before the first.
func (s *Store) Configuration() (index uint64, servers []raft.Server) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newest.index == 0 {
		return 0, nil
	}
	return s.newest.configurationIndex, raft.DecodeConfiguration(s.newest.configuration).Servers
}

// Index returns the index of the newest snapshot, 0 before the first.
func (s *Store) Index() uint64 {
	index, _ := s.Last()
	return index
}

// FlushedIndex returns the index that the state had applied at the newest snapshot, 0 before the
// first.
func (s *Store) FlushedIndex() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest.flushed
}

// save makes a snapshot the newest, durably. If that fails the node stops, because it is not known
// which metadata is on disk. The caller holds disk.
func (s *Store) save(m *snapshotMeta) error {
	if err := s.dir.writeMeta(m); err != nil {
		err = fmt.Errorf("save a snapshot: %w", err)
		s.dir.Failed(err)
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.newest = m
	return nil
}

// flush makes the current state durable.
func (s *Store) flush() error {
	s.disk.Lock()
	defer s.disk.Unlock()
	return s.machine.Flush()
}

// ErrStale rejects a snapshot that is older than the newest one.
var ErrStale = errors.New("there is a newer snapshot")

// Create implements raft.SnapshotStore, for a snapshot of this node and for one from another node.
func (s *Store) Create(_ raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index < s.newest.index {
		return nil, ErrStale
	}
	return &Sink{store: s, generation: s.newest.generation, meta: snapshotMeta{
		index: index, term: term,
		configuration: raft.EncodeConfiguration(configuration), configurationIndex: configurationIndex,
	}}, nil
}

// stale reports whether a newer snapshot was saved since a sink was created. raft takes any
// snapshot that completes for its newest one (snapshot.go: takeSnapshot), and an older one would
// leave a gap before the log.
func (s *Store) stale(sink *Sink) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return sink.generation != s.newest.generation || sink.meta.index < s.newest.index
}

// There are at most two snapshots, with these ids.
const (
	newestID = "newest"
	stagedID = "staged"
)

// List implements raft.SnapshotStore.
func (s *Store) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newest.index == 0 {
		return nil, nil
	}
	return []*raft.SnapshotMeta{s.newest.raftMeta(newestID)}, nil
}

// Open implements raft.SnapshotStore. The reader of the newest snapshot returns the current state,
// which reflects at least the snapshot; the node that receives it skips the entries that it
// reflects already. The reader of the staged snapshot is empty, because that is a state on disk
// already.
func (s *Store) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.disk.Lock()
	defer s.disk.Unlock()
	s.mu.Lock()
	newest, staged := s.newest, s.staged
	s.mu.Unlock()
	switch {
	case id == stagedID && staged != nil:
		return staged.meta.raftMeta(stagedID), io.NopCloser(bytes.NewReader(nil)), nil
	case id == stagedID || newest.index == 0:
		return nil, nil, errors.New("there is no snapshot")
	}
	reader, err := s.newReader()
	return newest.raftMeta(newestID), reader, err
}

// OpenState returns the current state as a snapshot.
func (s *Store) OpenState() (io.ReadCloser, error) {
	s.disk.Lock()
	defer s.disk.Unlock()
	return s.newReader()
}

// newReader is OpenState for a caller that holds disk.
func (s *Store) newReader() (io.ReadCloser, error) {
	stream, err := s.machine.View().Snapshot(s.dir.Group)
	if err != nil {
		return nil, err
	}
	reader := &snapshotReader{store: s, busy: chanmutex.New(), stream: stream}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readers[reader] = struct{}{}
	return reader, nil
}
