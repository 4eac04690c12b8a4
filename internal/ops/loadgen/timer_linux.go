package loadgen

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// timer sleeps precisely. The timers of the runtime are late by half a millisecond in the median on
// Linux, since an idle process waits for events in whole milliseconds: that is more than a call
// takes. A timerfd is an event itself, and 30 µs late.
type timer struct{ file *os.File } // nil if there is no timerfd

func newTimer() *timer {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return &timer{}
	}
	return &timer{os.NewFile(uintptr(fd), "timer")}
}

// Sleep waits for d. It is for one goroutine at a time.
func (t *timer) Sleep(d time.Duration) {
	if d <= 0 {
		return
	}
	if err := t.sleep(d); err != nil {
		time.Sleep(d)
	}
}

func (t *timer) sleep(d time.Duration) (err error) {
	conn, err := t.file.SyscallConn()
	if err != nil {
		return err
	}
	setting := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}
	if bad := conn.Control(func(fd uintptr) { err = unix.TimerfdSettime(int(fd), 0, &setting, nil) }); bad != nil || err != nil {
		return fmt.Errorf("set the timer: %w", err)
	}
	var expirations [8]byte
	_, err = t.file.Read(expirations[:])
	return err
}

func (t *timer) Close() { _ = t.file.Close() } // there is nothing to lose
