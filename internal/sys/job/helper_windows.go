package job

import (
	"encoding/json"
	"errors"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
)

const (
	// guardName is the guard's command line. On stdin it gets the handle of the job object, and then the deadlines.
	guardName = "job:guard"
	// exitExpired is the exit code of a guard whose deadline has passed.
	exitExpired = 4
)

// init turns the process into a guard if it was started as one. That must happen before main, which belongs to the user
// of package cli and may have side effects.
func init() {
	if len(os.Args) != 1 || os.Args[0] != guardName {
		return
	}
	var job windows.Handle
	messages := json.NewDecoder(os.Stdin)
	if messages.Decode(&job) != nil {
		syscall.Exit(1)
	}
	code := awaitDeadline(decodeAll[time.Duration](messages))
	_ = windows.TerminateJobObject(job, 1) // nobody is left to tell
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
	stdin, deadlines, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer stdin.Close()
	// A detached process is out of reach of the console's events.
	guard, err := createProcess(processSpec{path: path, args: []string{guardName}, streams: [3]*os.File{stdin}, flags: windows.DETACHED_PROCESS})
	if err != nil {
		closeAll(deadlines)
		return nil, err
	}
	var theirs windows.Handle
	err = windows.DuplicateHandle(windows.CurrentProcess(), job, guard.handle, &theirs, 0, false, windows.DUPLICATE_SAME_ACCESS)
	if err := errors.Join(err, guard.resume()); err != nil {
		closeAll(deadlines)
		guard.close()
		return nil, err
	}
	send(deadlines, theirs)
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
		defer guard.close()
		code, err := guard.wait()
		return err == nil && code == exitExpired
	}, nil
}

// sharedClock reads a monotonic clock that is the same in all processes, and includes the time during which the machine sleeps.
func sharedClock() time.Duration { return windows.DurationSinceBoot() }
