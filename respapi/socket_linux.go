package respapi

import (
	"net"
	"syscall"
	"unsafe"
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

// socketUnsent returns how many bytes the client has not taken from the kernel; 0 if that is unknown. It changes long
// before a write to a slow reader returns.
func socketUnsent(socket net.Conn) int {
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return 0
	}
	var bytes int32
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // after an error it stays 0
			_, _, _ = syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TIOCOUTQ, uintptr(unsafe.Pointer(&bytes)))
		})
	}
	return int(bytes)
}
