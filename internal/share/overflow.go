package share

import (
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
)

// OverflowMax is how many connections over the limit there may be at once.
const OverflowMax = 32

// Overflow holds connections for which a Pool has no place. They are there for health checks, which
// must not fail because clients have taken all places. One that does not send its request at once is
// closed by those that come after it. The zero value is ready.
type Overflow struct {
	// mu guards the fields below.
	mu    sync.Mutex
	conns [OverflowMax]io.Closer
	next  int
}

// Add adds a connection and closes the oldest one.
func (o *Overflow) Add(conn io.Closer) {
	o.mu.Lock()
	oldest := o.conns[o.next]
	o.conns[o.next] = conn
	o.next = (o.next + 1) % OverflowMax
	o.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close() // usually it is closed already
	}
}

// Caller returns who is at the other end of a connection: its address without the port.
func Caller(conn net.Conn) string { return Host(conn.RemoteAddr().String()) }

// Host returns an address without its port.
func Host(addr string) string {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	return host
}

// Port returns the port of an address, 0 if it has none.
func Port(addr string) uint16 {
	port, _ := strconv.ParseUint(addr[strings.LastIndexByte(addr, ':')+1:], 10, 16)
	return uint16(port)
}
