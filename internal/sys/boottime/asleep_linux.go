package boottime

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// asleep returns how long the machine has slept since it was started. It first reads the clock that
// includes sleep: an interruption in between makes the difference smaller.
func asleep() time.Duration {
	all := read(unix.CLOCK_BOOTTIME)
	return all - read(unix.CLOCK_MONOTONIC)
}

func read(clock int32) time.Duration {
	var t unix.Timespec
	// Raw: the call never blocks, and need not wake the monitor thread of the runtime.
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, uintptr(clock), uintptr(unsafe.Pointer(&t)), 0); errno != 0 {
		return 0 // both clocks exist since Linux 2.6.39
	}
	return time.Duration(t.Nano())
}
