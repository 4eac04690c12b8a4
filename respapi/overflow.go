package respapi

import (
	"bytes"
	"io"
	"net"
	"time"

	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/resp"
)

// A connection over the limit gets an error, with two exceptions. A health check must not fail when others take all
// places, so PING is answered. And a lock must not be lost or stuck, so a Go client that begins with
// resp.UpkeepPreface may send upkeep for a moment.

const (
	// rejectTimeout bounds how long a connection over the limit is open, unless it is for upkeep.
	rejectTimeout = time.Second
	// rejectBytesMax bounds what is read from it.
	rejectBytesMax = 64 << 10
	// upkeepTimeout is after how long a connection for upkeep is closed: a login and a call around the world.
	upkeepTimeout = 2 * time.Second
)

var (
	errFull = errorf("max number of clients reached")
	// fullError is the answer to a client over the limit.
	fullError = resp.AppendError(nil, errFull.Prefix, errFull.Text)
	// upkeepCommands is what a connection for upkeep may send.
	upkeepCommands = []string{"auth", "quorate|belongs-to", "quorate|cluster", "quorate|shapes", "quorate|execute", "quorate|poll"}
)

// overflowConn is a connection over the limit. It is closed early if there are too many of them.
type overflowConn struct {
	socket net.Conn
	plain  bool
}

// Close tells the client why, if that needs no handshake.
func (o overflowConn) Close() error {
	if o.plain {
		_, _ = o.socket.Write(fullError) // into an empty buffer
	}
	return o.socket.Close()
}

// acceptOverflow starts to answer a connection over the limit.
func (s *Server) acceptOverflow(nc net.Conn) {
	over := overflowConn{nc, s.config.TLS == nil}
	s.overflow.Add(over)
	go func() {
		defer s.overflow.Remove(over)
		defer nc.Close()
		if s.draining.Load() {
			return
		}
		_ = nc.SetDeadline(time.Now().Add(rejectTimeout)) // if it fails, the next connections close this one
		wire, first := s.wrap(nc), make([]byte, 32)
		n, _ := wire.Read(first[:1]) // a client that sends nothing is refused too
		if first[0] == resp.UpkeepPreface[0] && s.serveUpkeep(over, wire) {
			return
		}
		if n > 0 {
			n, _ = wire.Read(first[1:])
		}
		s.refuseOverflow(wire, first[:1+n])
	}()
}

// serveUpkeep serves a connection for upkeep until it ends. It returns false if there are too many.
func (s *Server) serveUpkeep(over overflowConn, wire net.Conn) bool {
	release, ok := s.overflow.Keep(over, share.Caller(wire))
	if !ok {
		return false
	}
	_ = wire.SetDeadline(time.Time{}) // if it fails, the connection ends earlier
	if c := s.register(over.socket, wire, release); c != nil {
		c.upkeepOnly = true
		defer time.AfterFunc(upkeepTimeout, c.dismiss).Stop()
		s.serveConn(c)
	}
	return true
}

// isUpkeep reports whether a frame is all upkeep, and does not wait.
func (s *Server) isUpkeep(f *frame) bool {
	for i := range f.calls {
		if !bridge.IsUpkeep(s.config.Service, &f.calls[i]) {
			return false
		}
	}
	return !f.waits()
}

// refuseOverflow answers the first bytes of a connection over the limit.
func (s *Server) refuseOverflow(wire net.Conn, first []byte) {
	s.stats.rejected.Add(1)
	answer := fullError
	if bytes.Contains(bytes.ToUpper(first), []byte("PING")) {
		pong := []byte("+PONG\r\n")
		if o := s.health.leaving(); o != nil {
			pong = resp.AppendError(nil, prefixDown, o.text())
		}
		answer = append(pong, fullError...) // the error answers what comes next
	}
	_, _ = wire.Write(answer)
	// Closing it with unread bytes would reset it, and the client would not get the answer.
	if half, ok := wire.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_, _ = io.CopyN(io.Discard, wire, rejectBytesMax)
	}
}
