// Package nowait lets a goroutine that must not block write to a connection itself.
//
// Such a goroutine normally hands its bytes to a writer goroutine. In an idle process that wakes another thread, which costs more
// than the write. Yet a socket almost always has room. So the goroutine writes what the socket takes immediately, and leaves only
// the rest to the writer.
//
// A Conn is the layer below TLS, which cannot continue a partial write. The package keeps one rule: bytes reach the socket in the
// order in which the Conn got them. It starts no goroutine.
package nowait

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
)

// TryWriter is a connection that can write without waiting. On any other connection, all bytes are left to the writer.
type TryWriter interface {
	// TryWrite writes the first bytes of p for which there is room, and returns their number. It reports no error: a
	// connection that has failed takes no bytes, and its next Write fails.
	TryWrite(p []byte) int
}

// TryWrite calls the method of a TryWriter, and returns 0 for any other connection.
func TryWrite(conn net.Conn, p []byte) int {
	if socket, ok := conn.(TryWriter); ok {
		return socket.TryWrite(p)
	}
	return 0
}

// Conn is a connection whose Write does not wait during WriteNow. Its owner must not call WriteNow concurrently with itself, with
// Flush or with another write.
type Conn struct {
	net.Conn
	// keeps is true while kept is not empty.
	keeps atomic.Bool

	// mu guards the fields below, because TLS also writes while it reads. It is held during a write.
	mu sync.Mutex
	// hurried is set during WriteNow.
	hurried bool
	// kept has the bytes that Write has accepted, and the socket has not taken yet.
	kept []byte
}

// Wrap returns a Conn that owns conn.
func Wrap(conn net.Conn) *Conn { return &Conn{Conn: conn} }

// WriteNow writes p to outer, which is c or a layer above it, and does not wait for the socket. It keeps the bytes for which there
// is no room, so the caller must check Keeps afterwards.
func (c *Conn) WriteNow(outer io.Writer, p []byte) (int, error) {
	c.setHurried(true)
	defer c.setHurried(false)
	return outer.Write(p)
}

func (c *Conn) setHurried(hurried bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hurried = hurried
}

// Keeps reports whether bytes wait for Flush or for the next Write. Nothing limits them, so the owner should not call WriteNow
// meanwhile. Any goroutine may call Keeps, which never waits.
func (c *Conn) Keeps() bool { return c.keeps.Load() }

// Flush writes the bytes that WriteNow has kept, and waits like Write.
func (c *Conn) Flush() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.flush()
}

func (c *Conn) flush() error {
	if len(c.kept) == 0 {
		return nil
	}
	n, err := c.Conn.Write(c.kept)
	if err != nil {
		c.kept = c.kept[n:]
		return err
	}
	c.kept = nil
	c.keeps.Store(false)
	return nil
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.hurried {
		if err := c.flush(); err != nil {
			return 0, err
		}
		return c.Conn.Write(p)
	}
	written := 0
	if len(c.kept) == 0 { // or p would overtake those bytes
		written = TryWrite(c.Conn, p)
	}
	c.kept = append(c.kept, p[written:]...)
	c.keeps.Store(len(c.kept) > 0)
	return len(p), nil
}
