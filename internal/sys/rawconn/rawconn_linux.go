//go:build (amd64 || arm64) && !race

package rawconn

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// bytesMax bounds one system call, during which the garbage collector cannot stop the goroutine: about 20 µs.
const bytesMax = 64 << 10

type conn struct {
	*net.TCPConn
	raw         syscall.RawConn
	read, write transfer
	// attemptOnce is write.attempt without the wait.
	attemptOnce func(fd uintptr) bool
}

// transfer is the read or the write that is under way.
type transfer struct {
	// attempt makes system calls, and returns false to wait for the socket. It is made once, or each transfer would
	// allocate it.
	attempt func(fd uintptr) bool

	// mu guards the fields below. It is held for the whole transfer, which Close and deadlines end.
	mu    sync.Mutex
	bytes []byte
	done  int
	errno syscall.Errno
}

func wrap(tcp *net.TCPConn) net.Conn {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return tcp
	}
	c := &conn{TCPConn: tcp, raw: raw}
	c.read.attempt = func(fd uintptr) bool {
		c.read.call(syscall.SYS_RECVFROM, fd, 0)
		return c.read.errno != syscall.EAGAIN
	}
	c.write.attempt = func(fd uintptr) bool {
		for w := &c.write; w.done < len(w.bytes); {
			if w.call(syscall.SYS_SENDTO, fd, syscall.MSG_NOSIGNAL); w.errno != 0 {
				return w.errno != syscall.EAGAIN
			}
		}
		return true
	}
	c.attemptOnce = func(fd uintptr) bool {
		c.write.attempt(fd)
		return true
	}
	return c
}

// call makes one system call for the bytes that remain.
func (t *transfer) call(number, fd, flags uintptr) {
	rest := t.bytes[t.done:min(len(t.bytes), t.done+bytesMax)]
	for {
		n, _, errno := syscall.RawSyscall6(number, fd, uintptr(unsafe.Pointer(&rest[0])), uintptr(len(rest)), flags, 0, 0)
		if t.errno = errno; errno == 0 {
			t.done += int(n)
		}
		if errno != syscall.EINTR {
			return
		}
	}
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	if len(p) == 0 || len(p) > bytesMax {
		return c.TCPConn.Read(p)
	}
	n, err := c.run(&c.read, "read", p, syscall.RawConn.Read)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if len(p) == 0 || len(p) > bytesMax {
		return c.TCPConn.Write(p)
	}
	return c.run(&c.write, "write", p, syscall.RawConn.Write)
}

// TryWrite implements nowait.TryWriter.
func (c *conn) TryWrite(p []byte) int {
	t := &c.write
	if !t.mu.TryLock() {
		return 0 // another write may be waiting for the socket
	}
	defer t.mu.Unlock()
	t.bytes, t.done = p, 0
	_ = c.raw.Write(c.attemptOnce) // the next Write returns the error
	t.bytes = nil
	return t.done
}

// run transfers p, and returns the result as package net would. poll repeats an attempt whenever the socket is ready.
func (c *conn) run(t *transfer, op string, p []byte, poll func(syscall.RawConn, func(uintptr) bool) error) (n int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.bytes, t.done = p, 0
	waited := poll(c.raw, t.attempt)
	t.bytes = nil // an idle connection gives up its buffers
	if e, ok := waited.(*net.OpError); ok {
		e.Op = op // net/http knows a client that has gone by this name
	} else if waited == nil && t.errno != 0 {
		return t.done, &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(op, t.errno)}
	}
	return t.done, waited
}
