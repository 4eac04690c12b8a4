//go:build !linux

package respapi

import "net"

// socketClosed returns false: on this system only a read shows the end of a connection.
func socketClosed(net.Conn) bool { return false }

// socketUnsent returns 0: on this system only the end of a write shows that the client reads.
func socketUnsent(net.Conn) int { return 0 }
