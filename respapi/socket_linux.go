package respapi

import (
	"net"
	"syscall"
)

// tcpEstablished is TCP_ESTABLISHED of Linux.
const tcpEstablished = 1

// socketClosed reports whether the kernel knows that either end has closed a TCP connection, also if input is unread.
func socketClosed(socket net.Conn) (closed bool) {
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	err = raw.Control(func(fd uintptr) {
		// This function reads the first four bytes of an option. The first byte of tcp_info is the state.
		info, err := syscall.GetsockoptInet4Addr(int(fd), syscall.IPPROTO_TCP, syscall.TCP_INFO)
		closed = err == nil && info[0] > tcpEstablished
	})
	return closed || err != nil
}
