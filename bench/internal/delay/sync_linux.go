package delay

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Syncs calls start, and delays each fsync and fdatasync of the processes that it starts on its own
// goroutine. Concurrent syncs wait at the same time, as on a network disk, and other system calls do
// not stop. Close the result after these processes have ended. Without Linux 5.19, or if the kernel
// refuses, the error is errors.ErrUnsupported.
//
// The processes inherit a seccomp filter from the thread that starts them. The kernel reports their
// syncs to this program, which lets each continue after the delay: see seccomp_unotify(2).
func Syncs(by func() time.Duration, start func() error) (io.Closer, error) {
	s := &syncs{by: by, closed: make(chan struct{})}
	started := make(chan error)
	go func() {
		// A filter cannot be removed. The thread stays locked, so that it ends with this goroutine.
		runtime.LockOSThread()
		err := s.listen()
		if err == nil {
			err = start()
		}
		started <- err
		<-s.closed // a process with Pdeathsig dies with the thread that started it
	}()
	if err := <-started; err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// syncs delays the syncs of one filter.
type syncs struct {
	by       func() time.Duration
	listener *os.File // nil if the filter was refused
	closed   chan struct{}
	running  sync.WaitGroup
}

// notification is struct seccomp_notif, and response is struct seccomp_notif_resp.
type (
	notification struct {
		id uint64
		_  [72]byte
	}
	response struct {
		id    uint64
		_     [12]byte
		flags uint32
	}
)

// listen puts the filter on the calling thread and starts to serve it.
func (s *syncs) listen() error {
	const equals = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: equals, K: unix.SYS_FSYNC, Jt: 2},
		{Code: equals, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
	if err != nil {
		return fmt.Errorf("delay syncs: %w: %w", errors.ErrUnsupported, err)
	}
	// Without WAIT_KILLABLE_RECV, each signal of Go's scheduler would restart the delay.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return fmt.Errorf("delay syncs: %w: %w", errors.ErrUnsupported, errno)
	}
	err = unix.SetNonblock(int(fd), true)
	s.listener = os.NewFile(fd, "syncs")
	if err != nil {
		return fmt.Errorf("poll for syncs: %w", err)
	}
	raw, err := s.listener.SyscallConn()
	if err != nil {
		return fmt.Errorf("poll for syncs: %w", err)
	}
	s.running.Go(func() { s.serve(raw) })
	return nil
}

// serve receives syncs until the listener is closed.
func (s *syncs) serve(raw syscall.RawConn) {
	_ = raw.Read(func(fd uintptr) (done bool) {
		// The ioctl blocks even on a file that is not blocking.
		for readable(fd) {
			var n notification
			_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&n)))
			if errno == 0 { // otherwise the process was interrupted or killed
				s.running.Go(func() { s.hold(raw, n.id) })
			}
		}
		return false
	})
}

func readable(fd uintptr) bool {
	files := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	for {
		_, err := unix.Poll(files, 0)
		if !errors.Is(err, unix.EINTR) {
			return files[0].Revents&unix.POLLIN != 0
		}
	}
}

// hold lets a sync continue after the delay.
func (s *syncs) hold(raw syscall.RawConn, id uint64) {
	clock, err := newAlarm()
	if err == nil {
		clock.sleep(s.by())
		clock.close()
	} else {
		time.Sleep(s.by())
	}
	r := response{id: id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	_ = raw.Control(func(fd uintptr) {
		for { // any other error means that the process has ended
			_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&r)))
			if errno != unix.EINTR {
				return
			}
		}
	})
}

func (s *syncs) Close() (err error) {
	close(s.closed)
	if s.listener != nil {
		err = s.listener.Close()
	}
	s.running.Wait()
	return err
}
