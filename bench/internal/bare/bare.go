// Package bare is the least that three nodes must do for one caller: it only sends and syncs. It has no state, no encoding, no
// checksums and no elections. Node 0 leads.
//
//	write  The leader sends the request to both followers. All three append it to a file and sync. The leader answers once it and
//	       one follower have synced.
//	read   The leader sends the request to one follower, and answers once that has returned it.
//
// No goroutine hands work to another goroutine: whichever completes the majority writes the answer.
package bare

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
)

// Kind is the first byte of a message.
type Kind byte

// The kinds of requests.
const (
	Write Kind = 'w'
	Read  Kind = 'r'
)

// message is a request, and also its answer: the kind, the number that the leader has given it, and zeros up to the size of a
// small log entry.
type message [128]byte

func (m *message) kind() Kind         { return Kind(m[0]) }
func (m *message) number() uint64     { return binary.LittleEndian.Uint64(m[1:]) }
func (m *message) setNumber(n uint64) { binary.LittleEndian.PutUint64(m[1:], n) }

// Call sends a request to the leader, and waits for its answer.
func Call(leader io.ReadWriter, kind Kind) error {
	m := message{byte(kind)}
	if _, err := leader.Write(m[:]); err != nil {
		return err
	}
	_, err := io.ReadFull(leader, m[:])
	return err
}

// Log stores requests. A node calls it from one goroutine.
type Log interface {
	// Append returns once the record is durable.
	Append(record []byte) error
}

// Follow answers a leader until its connection ends.
func Follow(leader io.ReadWriter, log Log) error {
	var m message
	for {
		if _, err := io.ReadFull(leader, m[:]); err != nil {
			return err
		}
		if m.kind() == Write {
			if err := log.Append(m[:]); err != nil {
				return err
			}
		}
		if _, err := leader.Write(m[:]); err != nil {
			return err
		}
	}
}

// Leader serves one caller at a time.
type Leader struct {
	log       Log
	followers []net.Conn
	readers   sync.WaitGroup

	// mu guards the fields below, which describe the newest request.
	mu     sync.Mutex
	caller io.Writer
	number uint64
	// stored is set once the leader has done its part, and confirmed once a follower has.
	stored, confirmed bool
}

// Lead returns a leader that owns its connections to the two followers. It must be closed.
func Lead(followers []net.Conn, log Log) *Leader {
	l := &Leader{log: log, followers: followers}
	for _, follower := range followers {
		l.readers.Go(func() {
			var m message
			for {
				if _, err := io.ReadFull(follower, m[:]); err != nil {
					return
				}
				l.complete(&m, &l.confirmed)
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
func (l *Leader) Serve(caller io.ReadWriter) error {
	var m message
	for {
		if _, err := io.ReadFull(caller, m[:]); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read a request: %w", err)
		}
		l.begin(caller, &m)
		if err := l.replicate(&m); err != nil {
			return err
		}
		l.complete(&m, &l.stored)
	}
}

// begin numbers a request, so that the late answer of the slower follower does not count for the next request.
func (l *Leader) begin(caller io.Writer, m *message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.number++
	l.caller, l.stored, l.confirmed = caller, false, false
	m.setNumber(l.number)
}

// replicate sends a request to the followers that need it. The leader then syncs a write while they do.
func (l *Leader) replicate(m *message) error {
	followers := l.followers
	if m.kind() == Read {
		followers = followers[:1]
	}
	for _, follower := range followers {
		if _, err := follower.Write(m[:]); err != nil {
			return fmt.Errorf("send to a follower: %w", err)
		}
	}
	if m.kind() == Read {
		return nil
	}
	return l.log.Append(m[:])
}

// complete sets stored or confirmed for a request, and answers the caller if that makes a majority.
func (l *Leader) complete(m *message, part *bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m.number() != l.number || *part {
		return
	}
	*part = true
	if l.stored && l.confirmed {
		_, _ = l.caller.Write(m[:]) // Serve sees that the caller has gone
	}
}
