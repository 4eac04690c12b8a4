// Package rawconn reads and writes TCP connections without telling the scheduler of Go.
//
// A socket of package net never blocks, but each read and write is announced as a system call that might. That wakes the
// monitor thread of the runtime, which then polls every 20 µs, and hands the processor to another thread if the kernel
// takes longer. With one call on each of many connections, this is a seventh of the work of a server.
//
// Deadlines, Close, errors and waiting for the socket remain those of package net. The package acts only on Linux on
// amd64 and arm64, and not with the race detector, which learns from package syscall that a write happens before the read
// of its bytes.
package rawconn

import "net"

// Wrap returns a connection that behaves like conn, which is not read or written afterwards. If that is a *net.TCPConn,
// the result has its methods. Any other one is returned as it is.
func Wrap(conn net.Conn) net.Conn {
	if tcp, ok := conn.(*net.TCPConn); ok {
		return wrap(tcp)
	}
	return conn
}
