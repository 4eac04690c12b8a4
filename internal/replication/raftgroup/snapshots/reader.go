package snapshots

import (
	"errors"

	"github.com/quorate/quorate/internal/base/chanmutex"
	"github.com/quorate/quorate/internal/storage"
)

// snapshotReader streams the state to another node.
type snapshotReader struct {
	store *Store
	// busy guards stream, which is nil once it is closed.
	busy   chanmutex.Mutex
	stream *storage.Snapshot
}

// errReplaced ends a reader whose state is being replaced.
var errReplaced = errors.New("the state was replaced by a snapshot from another node")

// Read implements io.Reader.
func (r *snapshotReader) Read(p []byte) (int, error) {
	r.busy.Lock()
	defer r.busy.Unlock()
	if r.stream == nil {
		return 0, errReplaced
	}
	return r.stream.Read(p)
}

// Close implements io.Closer.
func (r *snapshotReader) Close() error {
	r.store.mu.Lock()
	delete(r.store.readers, r)
	r.store.mu.Unlock()
	return r.closeStream()
}

func (r *snapshotReader) closeStream() error {
	r.busy.Lock()
	defer r.busy.Unlock()
	if r.stream == nil {
		return nil
	}
	stream := r.stream
	r.stream = nil
	return stream.Close()
}

// closeReaders closes all readers: a state with readers cannot be closed. The caller holds disk, so
// that no new one is opened.
func (s *Store) closeReaders() error {
	s.mu.Lock()
	readers := s.readers
	s.readers = make(map[*snapshotReader]struct{})
	s.mu.Unlock()
	var err error
	for reader := range readers {
		err = errors.Join(err, reader.closeStream())
	}
	return err
}
