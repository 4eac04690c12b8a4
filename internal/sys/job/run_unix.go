//go:build unix

package job

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// The processes exchange JSON over pipes. Both ends are the same program, so the messages have no version.
//
//	deadlines   caller → guard          readings of sharedClock; the end of the pipe kills the job
//	requests    caller → relay          a launch, then signals; the end of the pipe kills the job
//	lifeline    guard → relay           signals; the end of the pipe kills the job
//	reports     guard, relay → caller   reports; the end of the pipe means that the job has ended

// launch describes the command. It is not passed as arguments, so that pkill -f of the command spares the helpers.
type launch struct {
	// Path and Args are bytes, because they need not be UTF-8.
	Path    []byte
	Args    [][]byte
	Ignored []syscall.Signal
	// HasTerminal and LeadsSession describe the caller.
	HasTerminal, LeadsSession bool
}

// report is one event.
type report struct {
	// Guarded says that the guard has left the process group, so the command may start.
	Guarded bool
	// Expired says that the deadline has passed.
	Expired bool
	// Ended says that the job has ended, and Signal is then what has killed the command, if anything.
	// Otherwise the relay has received Signal, and awaits the answer.
	Ended  bool
	Signal syscall.Signal
	// Errno is why the command could not be started, and Failure why a helper could not.
	Errno   syscall.Errno
	Failure string
}

// supervisor is the caller's connection to the guard and the relay.
type supervisor struct {
	guard                        *exec.Cmd
	deadlines, requests, reports *os.File
}

func (c Command) run(stop context.Context, hold Hold) (int, error) {
	path, err := exec.LookPath(c.Args[0])
	if err != nil {
		return 0, err
	}
	signals := make(chan os.Signal, signalBuffer)
	if c.ForwardSignals {
		signal.Notify(signals, forwarded()...)
	}
	s, err := c.startSupervisor()
	if err != nil {
		return 0, fmt.Errorf("start the guard: %v", err) // unwrapped: it is not the command that is missing
	}
	command := launch{Path: []byte(path), Ignored: ignoredAtStart, HasTerminal: hasTerminal(), LeadsSession: sessionOf(0) == os.Getpid()}
	for _, arg := range c.Args {
		command.Args = append(command.Args, []byte(arg))
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = s.guard.Wait() // its state says how it has ended
	}()
	err = s.supervise(stop, hold, command, signals)
	<-exited
	if s.guard.ProcessState == nil {
		return 0, errors.New("wait for the guard: another part of this program has reaped it")
	}
	status, _ := s.guard.ProcessState.Sys().(syscall.WaitStatus)
	return exitCode(status), err
}

func (c Command) startSupervisor() (*supervisor, error) {
	var readers, writers [3]*os.File
	var err error
	for i := 0; i < len(readers) && err == nil; i++ {
		readers[i], writers[i], err = os.Pipe()
	}
	s := &supervisor{guard: helperCommand(guardName), deadlines: writers[0], requests: writers[1], reports: readers[2]}
	theirs := []*os.File{readers[0], readers[1], writers[2]}
	defer closeAll(theirs...)
	if err == nil {
		s.guard.Env, s.guard.Stdin, s.guard.Stdout, s.guard.Stderr = c.Env, c.Stdin, c.Stdout, c.Stderr
		s.guard.WaitDelay = pipeDelay
		err = startHelper(s.guard, rand.Text(), theirs...)
	}
	if err != nil {
		closeAll(s.deadlines, s.requests, s.reports)
		return nil, err
	}
	return s, nil
}

// supervise informs the helpers until both have exited.
func (s *supervisor) supervise(stop context.Context, hold Hold, command launch, signals <-chan os.Signal) (err error) {
	defer closeAll(s.deadlines, s.requests, s.reports)
	reports := receive[report](s.reports)
	renewed, lost := s.extend(hold), hold.Context().Done()
	// Requests wait until the launch has been sent.
	var toForward <-chan os.Signal
	var toStop <-chan struct{}
	interrupted := false
	for {
		select {
		case <-renewed:
			renewed = s.extend(hold)
		case <-lost:
			lost = nil
			closeAll(s.deadlines, s.requests)
			s.wakeGuard()
		case received := <-toForward:
			interrupted = interrupted || received == syscall.SIGINT
			send(s.requests, signalEvent{received.(syscall.Signal), atCaller})
		case <-toStop:
			toStop = nil
			send(s.requests, signalEvent{stopRequest, atCaller})
		case r, open := <-reports:
			switch {
			case !open:
				return err
			case r.Guarded:
				send(s.requests, command)
				toForward, toStop = signals, stop.Done()
			case r.Expired:
				err = ErrLost
			case r.Ended:
				if err == nil && r.Signal == syscall.SIGINT && mayDieOfInterrupt() && (interrupted || awaitInterrupt(signals)) {
					err = ErrInterrupted
				}
			case r.Signal != 0:
				s.answer(r.Signal)
			case r.Errno != 0:
				err = &os.PathError{Op: "fork/exec", Path: string(command.Path), Err: r.Errno}
			default:
				err = errors.New(r.Failure)
			}
		}
	}
}

// answer answers a signal of the relay after a delay, in which the same signal is sent first if this process has received
// it too. The delay has two parts, because a single timer could run out while this process is stopped.
func (s *supervisor) answer(sig syscall.Signal) {
	time.AfterFunc(echoWindow/2, func() {
		time.Sleep(echoWindow / 2)
		send(s.requests, signalEvent{sig, answered})
	})
}

// mayDieOfInterrupt reports whether SIGINT can kill this process. The first process of a container is immune.
func mayDieOfInterrupt() bool {
	return os.Getpid() != 1 && !slices.Contains(ignoredAtStart, syscall.SIGINT)
}

// awaitInterrupt reports whether SIGINT arrives soon. After Ctrl-C, the end of the job may be noticed first.
func awaitInterrupt(signals <-chan os.Signal) bool {
	for timeout := time.After(echoWindow); ; {
		select {
		case received := <-signals:
			if received == syscall.SIGINT {
				return true
			}
		case <-timeout:
			return false
		}
	}
}

// extend sends the current deadline to the guard.
func (s *supervisor) extend(hold Hold) (renewed <-chan struct{}) {
	defer s.wakeGuard()
	return sendDeadline(s.deadlines, hold)
}

// wakeGuard continues a stopped guard. If it was stopped just as it left the process group, nobody else would.
func (s *supervisor) wakeGuard() { _ = s.guard.Process.Signal(syscall.SIGCONT) }

// exitCode returns the exit code of a process as a shell reports it.
func exitCode(status syscall.WaitStatus) int {
	if status.Signaled() {
		return signalExitBase + int(status.Signal())
	}
	return status.ExitStatus()
}

// receive returns the messages of a pipe. The channel is closed at the end of the pipe.
func receive[T any](pipe io.Reader) <-chan T { return decodeAll[T](json.NewDecoder(pipe)) }
