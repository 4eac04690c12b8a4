//go:build unix

package job

import (
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The names of the helpers, as ps shows them. They lack the program's name, so that pkill and killall reach only the caller.
const (
	guardName = "job:guard"
	relayName = "job:relay"
)

const (
	// signalExitBase plus the number of a signal is the exit code of a process that the signal has killed.
	signalExitBase = 128
	exitKilled     = signalExitBase + int(syscall.SIGKILL)
	// pollInterval is how often a helper checks for events that the system does not report: the end of a sleep of the
	// machine, and processes that have been started or orphaned.
	pollInterval = 100 * time.Millisecond
	// descriptorsChecked is the number of descriptors among which inherited ones are looked for. Higher ones are
	// inherited too, since the pipes of the helpers are not placed there.
	descriptorsChecked = 512
)

// init turns the process into a helper if it was started as one. That must happen before main, which belongs to the
// user of package cli and may have side effects. The arguments are the mark of the job and the descriptor of the first pipe.
func init() {
	if len(os.Args) != 3 || os.Args[0] != guardName && os.Args[0] != relayName {
		return
	}
	mark := os.Args[1]
	first, _ := strconv.Atoi(os.Args[2])
	pipe := func(i int) *os.File {
		syscall.CloseOnExec(first + i)
		return os.NewFile(uintptr(first+i), "pipe")
	}
	// Unlike os.Exit, syscall.Exit runs no hooks of the race detector or of coverage.
	if os.Args[0] == guardName {
		syscall.Exit(runGuard(mark, pipe(0), pipe(1), pipe(2)))
	}
	syscall.Exit(runRelay(mark, pipe(0), pipe(1), pipe(2)))
}

// helperCommand returns a command that runs this program as a helper.
func helperCommand(name string) *exec.Cmd {
	path, err := executable()
	return &exec.Cmd{Path: path, Args: []string{name}, Err: err}
}

// startHelper starts a helper. Descriptors that this process has inherited keep their numbers, and the pipes follow them.
func startHelper(cmd *exec.Cmd, mark string, pipes ...*os.File) error {
	const firstExtra = 3
	var inherited []*os.File
	defer func() { closeAll(inherited...) }()
	for fd := firstExtra; fd < descriptorsChecked; fd++ {
		if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err != nil || flags&unix.FD_CLOEXEC != 0 {
			continue
		}
		duplicate, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0) // an os.File closes its descriptor
		if err != nil {
			return err
		}
		inherited = append(inherited, make([]*os.File, fd-firstExtra-len(inherited))...)
		inherited = append(inherited, os.NewFile(uintptr(duplicate), "inherited"))
	}
	cmd.Args = append(cmd.Args, mark, strconv.Itoa(firstExtra+len(inherited)))
	cmd.ExtraFiles = append(append(cmd.ExtraFiles, inherited...), pipes...)
	return cmd.Start()
}

// sharedClock reads a monotonic clock that is the same in all processes.
func sharedClock() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(clockID, &now) // it fails only for a clock that does not exist
	return time.Duration(now.Nano())
}
