package delay

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// alarm sleeps precisely, without spinning and without holding a thread. The timers of an idle Go
// program are up to a millisecond late, because epoll_wait counts in milliseconds. A timerfd wakes
// the poller on time. An alarm is not safe for concurrent use.
type alarm struct {
	fd   int
	file *os.File
}

func newAlarm() (*alarm, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create a timer: %w", err)
	}
	return &alarm{fd, os.NewFile(uintptr(fd), "timer")}, nil
}

func (a *alarm) sleep(d time.Duration) {
	if d <= 0 {
		return // zero would disarm the timer
	}
	err := unix.TimerfdSettime(a.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil)
	if err == nil {
		var expirations [8]byte
		_, err = a.file.Read(expirations[:])
	}
	if err != nil {
		panic(err) // cannot happen: the timer is open and the time is positive
	}
}

func (a *alarm) close() { _ = a.file.Close() }
