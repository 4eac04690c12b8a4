package share

import (
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
)

const (
	// OverflowMax is how many connections over the limit there may be at once.
	OverflowMax = 32
	// UpkeepMax is how many of them may be kept for upkeep. At 10 ms each, one address makes 1,800 calls a second.
	UpkeepMax = 24
)

// Overflow holds connections for which a Pool has no place. They are there for health checks and for upkeep, which
// must not fail because clients have taken all places. One that does not send its request at once is
// closed by those that come after it. The zero value is ready.
type Overflow struct {
	// mu guards the fields below.
	mu sync.Mutex
	// conns has the connections that later ones may close, the oldest first.
	conns []io.Closer
	// kept counts the others by caller, and keptAll in total.
	kept    map[string]int64
	keptAll int
}

// Add adds a connection, and closes the oldest one if there are too many.
func (o *Overflow) Add(conn io.Closer) {
	var oldest io.Closer
	o.mu.Lock()
	o.conns = append(o.conns, conn)
	if len(o.conns)+o.keptAll > OverflowMax {
		oldest = o.conns[0]
		o.conns = slices.Delete(o.conns, 0, 1)
	}
	o.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close() // its client notices in any case
	}
}

// Remove forgets a connection that has ended.
func (o *Overflow) Remove(conn io.Closer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.conns = slices.DeleteFunc(o.conns, func(other io.Closer) bool { return other == conn })
}

// Keep protects a connection that carries upkeep from those that come after it, until release is called. It fails
// if the connection was closed, or the caller has its share of UpkeepMax.
func (o *Overflow) Keep(conn io.Closer, caller string) (release func(), ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	at := slices.Index(o.conns, conn)
	if at < 0 || !Fair(o.kept[caller]+1, int64(UpkeepMax-o.keptAll-1)) {
		return nil, false
	}
	if o.kept == nil {
		o.kept = make(map[string]int64)
	}
	o.conns = slices.Delete(o.conns, at, at+1)
	o.kept[caller]++
	o.keptAll++
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.keptAll--
		o.kept[caller]--
		if o.kept[caller] == 0 {
			delete(o.kept, caller)
		}
	}, true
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
