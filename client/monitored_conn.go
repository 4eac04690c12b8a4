package client

import (
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/sys/nowait"
)

const (
	// pieceBytes is the unit in which a write shows progress. An attempt of 2 s needs 16 KiB/s.
	pieceBytes = 32 << 10
	// blockedMin is the duration from which a write has waited for buffer space. Only such a write shows progress,
	// because buffers also accept bytes for a dead node.
	blockedMin = 5 * time.Millisecond
)

// monitoredConn notes when bytes advance in either direction. It is below TLS, which returns only whole records.
type monitoredConn struct {
	net.Conn
	opened time.Time
	// advanced is when bytes last advanced, as the time since opened.
	advanced atomic.Int64
}

// silence returns for how long no bytes have advanced.
func (m *monitoredConn) silence() time.Duration {
	return time.Since(m.opened) - time.Duration(m.advanced.Load())
}

// Read implements io.Reader.
func (m *monitoredConn) Read(p []byte) (int, error) {
	n, err := m.Conn.Read(p)
	if n > 0 {
		m.advanced.Store(int64(time.Since(m.opened)))
	}
	return n, err
}

// TryWrite implements nowait.TryWriter. It does not wait for buffer space, so it shows no progress.
func (m *monitoredConn) TryWrite(p []byte) int { return nowait.TryWrite(m.Conn, p) }

// Write implements io.Writer.
func (m *monitoredConn) Write(p []byte) (written int, err error) {
	for piece := range slices.Chunk(p, pieceBytes) {
		began := time.Since(m.opened)
		n, err := m.Conn.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
		if ended := time.Since(m.opened); ended-began >= blockedMin {
			m.advanced.Store(int64(ended))
		}
	}
	return written, nil
}
