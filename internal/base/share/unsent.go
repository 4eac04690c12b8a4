package share

import (
	"net"
	"syscall"
)

// unsentBytesMax bounds what the kernel holds of a connection beyond what its client has room for. It takes
// 0.2 ms at 10 Gbit/s, so a client that reads is not slowed down.
const unsentBytesMax = 256 << 10

// LimitUnsent makes a write to a TCP connection wait once its client stops reading, where the system can do
// that. Otherwise the kernel takes up to 4 MiB for each. Some hundred such clients use up the memory that it has
// for all sockets, and it then drops the packets of other clients and of the nodes.
func LimitUnsent(conn net.Conn) {
	tcp, ok := conn.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(limitUnsent) // the connection works without the limit
	}
}
