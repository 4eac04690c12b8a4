package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A note is what a process knows about the state beyond its content, and leaves for the next process. It is a file in the directory
// of the state, so it ends with that state:
//
//	xxhash u64 of the rest, little-endian | name of Pebble's options file | 00 | the note
//
// A process that does not know notes may change the state in between, as after a rollback. But Pebble writes an options file with a
// new name whenever it opens for writing, and deletes the older ones. So a note counts only while the file that it names is the only one.
//
// A note is not synced. One that is lost or damaged counts as none.

const (
	noteFile     = "NOTE"
	noteBytesMax = 1 << 20
	noteSumBytes = 8
)

// readNote returns the note of the last process that has opened a state for writing, or nil. Pebble must not be open yet.
func readNote(o Options) []byte {
	file, err := o.FS.Open(o.FS.PathJoin(o.Dir, noteFile))
	if err != nil {
		return nil
	}
	defer file.Close()
	data, _ := io.ReadAll(io.LimitReader(file, noteBytesMax))
	if len(data) < noteSumBytes || binary.LittleEndian.Uint64(data) != xxhash.Sum64(data[noteSumBytes:]) {
		return nil
	}
	options, note, _ := bytes.Cut(data[noteSumBytes:], []byte{0})
	names, _ := o.FS.List(o.Dir)
	found := false
	for _, name := range names {
		if name == string(options) {
			found = true
		} else if strings.HasPrefix(name, optionsPrefix) {
			return nil
		}
	}
	if !found {
		return nil
	}
	return note
}

// Note returns the note that the store had when it was opened. It is nil if there was none, or if the state has changed since, as by a
// recovery. It reaches the next process only if it is saved again.
func (s *Store) Note() []byte {
	if s.current.Load().end.writes > 0 {
		return nil
	}
	return s.note
}

// SaveNote replaces the note. It must not be called concurrently with itself or with DeleteNote.
func (s *Store) SaveNote(note []byte) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.users.Done()
	content := append(append([]byte(s.fs.PathBase(s.tracked.optionsFile().path)), 0), note...)
	file, err := s.fs.Create(s.fs.PathJoin(s.dir, noteFile), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = file.Write(append(binary.LittleEndian.AppendUint64(nil, xxhash.Sum64(content)), content...))
	return errors.Join(err, file.Close())
}

// DeleteNote deletes the note durably. Unlike SaveNote, it needs no free space.
func (s *Store) DeleteNote() error {
	if err := s.fs.Remove(s.fs.PathJoin(s.dir, noteFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return s.syncDir()
}
