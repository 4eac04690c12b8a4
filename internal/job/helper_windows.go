package job

import (
	"os"
	"os/exec"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
)

const (
	// guardName is the first word of the guard's command line. The second is the handle of the job object.
	guardName = "job:guard"
	// exitExpired is the exit code of a guard whose deadline has passed.
	exitExpired = 4
)

// init turns the process into a guard if it was started as one. That must happen before main, which belongs to the user
// of package cli and may have side effects.
func init() {
	if len(os.Args) != 2 || os.Args[0] != guardName {
		return
	}
	job, _ := strconv.ParseUint(os.Args[1], 10, 64)
	code := awaitDeadline(receive[time.Duration](os.Stdin))
	_ = windows.TerminateJobObject(windows.Handle(job), 1) // nobody is left to tell
	syscall.Exit(code)
}

// awaitDeadline returns the exit code of the guard when the newest deadline has passed or the caller has closed the pipe.
func awaitDeadline(deadlines <-chan time.Duration) int {
	for deadline, open := <-deadlines; open; {
		if sharedClock() >= deadline {
			return exitExpired
		}
		select {
		case deadline, open = <-deadlines:
		case <-time.After(pollInterval):
		}
	}
	return 0
}

// startGuard starts the guard of a job, and sends it each deadline of the hold until stop is called.
func startGuard(job windows.Handle, hold Hold) (stop func() (expired bool), err error) {
	path, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if err := windows.SetHandleInformation(job, windows.HANDLE_FLAG_INHERIT, windows.HANDLE_FLAG_INHERIT); err != nil {
		return nil, err
	}
	guard := &exec.Cmd{Path: path, Args: []string{guardName, strconv.FormatUint(uint64(job), 10)}}
	guard.SysProcAttr = &syscall.SysProcAttr{
		CreationFlags:              windows.DETACHED_PROCESS, // out of reach of the console's events
		AdditionalInheritedHandles: []syscall.Handle{syscall.Handle(job)},
	}
	deadlines, err := guard.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := guard.Start(); err != nil {
		return nil, err
	}
	renewed, stopped := sendDeadline(deadlines, hold), make(chan struct{})
	var sending sync.WaitGroup
	sending.Go(func() {
		defer deadlines.Close()
		for {
			select {
			case <-renewed:
				renewed = sendDeadline(deadlines, hold)
			case <-stopped:
				return
			}
		}
	})
	return func() bool {
		close(stopped)
		sending.Wait()
		_ = guard.Wait() // its state says how it has ended
		return guard.ProcessState.ExitCode() == exitExpired
	}, nil
}

// sharedClock reads a monotonic clock that is the same in all processes, and includes the time during which the machine sleeps.
func sharedClock() time.Duration { return windows.DurationSinceBoot() }
