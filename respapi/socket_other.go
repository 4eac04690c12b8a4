//go:build !linux

package respapi

import "net"

// socketClosed returns false: on this system only a read shows the end of a connection.
func socketClosed(net.Conn) bool { return false }
