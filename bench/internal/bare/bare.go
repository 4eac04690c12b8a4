// Package bare is the least that three nodes must do for one caller: it only sends and syncs. It has no state, no encoding, no
// checksums and no elections. Node 0 leads.
//
//	write  The leader sends the request to both followers. All three append it to a file and sync. The leader answers once it and
//	       one follower have synced.
//	read   The leader sends the request to one follower, and answers once that has returned it.
//	watch  After the answer to each later write, the leader sends the same bytes to this connection.
//
// No goroutine hands work to another goroutine: whichever completes the majority writes the answer. [Raft] makes the same
// writes through hashicorp/raft, to show what that library adds.
package bare

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
)

// Kind is the first byte of a message.
type Kind byte

// The kinds of requests.
const (
	Write Kind = 'w'
	Read  Kind = 'r'
	Watch Kind = 'c'
)

// headBytes is the size of a small log entry.
const headBytes = 128

// Message is a request. Its head has the kind, the number that the leader has given it, the size of the value that follows, and
// zeros. The head alone is the answer.
type Message []byte

// NewMessage returns a request whose value has a size, which may be 0.
func NewMessage(kind Kind, valueBytes int) Message {
	m := make(Message, headBytes+valueBytes)
	m[0] = byte(kind)
	binary.LittleEndian.PutUint32(m[9:], uint32(valueBytes))
	return m
}

func (m Message) head() Message      { return m[:headBytes] }
func (m Message) kind() Kind         { return Kind(m[0]) }
func (m Message) number() uint64     { return binary.LittleEndian.Uint64(m[1:]) }
func (m Message) setNumber(n uint64) { binary.LittleEndian.PutUint64(m[1:], n) }

// next reads a request, into the memory of m if that has room.
func (m Message) next(from io.Reader) (Message, error) {
	if err := m.Await(from); err != nil {
		return nil, err
	}
	size := int(binary.LittleEndian.Uint32(m[9:]))
	m = slices.Grow(m.head(), size)[:headBytes+size]
	_, err := io.ReadFull(from, m[headBytes:])
	return m, err
}

// Call sends the request to the leader, and waits for its answer.
func (m Message) Call(leader io.ReadWriter) error {
	if _, err := leader.Write(m); err != nil {
		return err
	}
	return m.Await(leader)
}

// Await reads the next head into m. After a Watch, that tells of a write.
func (m Message) Await(from io.Reader) error {
	_, err := io.ReadFull(from, m.head())
	return err
}

// Log stores requests. A node makes one call at a time.
type Log interface {
	// Append returns once the record is durable.
	Append(record []byte) error
}

// Follow answers a leader until its connection ends.
func Follow(leader io.ReadWriter, log Log) (err error) {
	m := make(Message, headBytes)
	for {
		if m, err = m.next(leader); err != nil {
			return err
		}
		if m.kind() == Write {
			if err := log.Append(m); err != nil {
				return err
			}
		}
		if _, err := leader.Write(m.head()); err != nil {
			return err
		}
	}
}

// Leader serves any number of watchers, and one other call at a time.
type Leader struct {
	log       Log
	followers []net.Conn
	readers   sync.WaitGroup
	// replicating is held while a request is sent and stored.
	replicating sync.Mutex

	// mu guards the fields below. All but watchers describe the newest request.
	mu       sync.Mutex
	watchers map[io.Writer]bool
	caller   io.Writer
	number   uint64
	// stored is set once the leader has done its part, and confirmed once a follower has.
	stored, confirmed bool
}

// Lead returns a leader that owns its connections to the two followers. It must be closed.
func Lead(followers []net.Conn, log Log) *Leader {
	l := &Leader{log: log, followers: followers, watchers: make(map[io.Writer]bool)}
	for _, follower := range followers {
		l.readers.Go(func() {
			m := make(Message, headBytes)
			for m.Await(follower) == nil {
				l.complete(m, &l.confirmed)
			}
		})
	}
	return l
}

// Close closes the connections to the followers.
func (l *Leader) Close() {
	for _, follower := range l.followers {
		_ = follower.Close() // nothing depends on what is in transit
	}
	l.readers.Wait()
}

// Serve answers the requests of a caller until it closes its connection.
func (l *Leader) Serve(caller io.ReadWriter) (err error) {
	m := make(Message, headBytes)
	for {
		if m, err = m.next(caller); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read a request: %w", err)
		}
		if m.kind() == Watch {
			l.watch(caller, m)
			return nil
		}
		l.begin(caller, m)
		if err := l.replicate(m); err != nil {
			return err
		}
		l.complete(m, &l.stored)
	}
}

// watch answers a Watch, and keeps its connection among the watchers until that ends.
func (l *Leader) watch(watcher io.ReadWriter, m Message) {
	l.mu.Lock()
	l.watchers[watcher] = true
	_, _ = watcher.Write(m.head()) // the read below sees that the watcher has gone
	l.mu.Unlock()
	_ = m.Await(watcher) // a watcher sends nothing more, so this is the end of its connection
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.watchers, watcher)
}

// begin numbers a request, so that the late answer of the slower follower does not count for the next request.
func (l *Leader) begin(caller io.Writer, m Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.number++
	l.caller, l.stored, l.confirmed = caller, false, false
	m.setNumber(l.number)
}

// replicate sends a request to the followers that need it. The leader then syncs a write while they do.
func (l *Leader) replicate(m Message) error {
	l.replicating.Lock()
	defer l.replicating.Unlock()
	followers := l.followers
	if m.kind() == Read {
		followers = followers[:1]
	}
	for _, follower := range followers {
		if _, err := follower.Write(m); err != nil {
			return fmt.Errorf("send to a follower: %w", err)
		}
	}
	if m.kind() == Read {
		return nil
	}
	return l.log.Append(m)
}

// complete sets stored or confirmed for a request, and answers the caller if that makes a majority.
func (l *Leader) complete(m Message, part *bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m.number() != l.number || *part {
		return
	}
	*part = true
	if !l.stored || !l.confirmed {
		return
	}
	_, _ = l.caller.Write(m.head()) // Serve sees that the caller has gone
	if m.kind() == Write {
		for watcher := range l.watchers {
			_, _ = watcher.Write(m.head()) // and so does watch
		}
	}
}
