package procs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

// Process is a program that can be stopped and started again. Each start reads the exported fields. A Process is not
// safe for concurrent use.
type Process struct {
	// Path names the program, as for exec.Command, and Args are its arguments.
	Path string
	Args []string
	// Dir and Env have the same meaning as in exec.Cmd.
	Dir string
	Env []string
	// Log is the file to which the standard output and standard error of every run are appended.
	Log string
	// OwnGroup gives the process its own process group on Unix, so that Ctrl-C reaches only its parent. On Linux, every
	// process gets its own group.
	OwnGroup bool
	// Prepare, if not nil, changes the command immediately before each start.
	Prepare func(*exec.Cmd) error

	run *run // nil before Start, and after Wait, Stop or Kill has seen the exit
}

// run is one execution of a program.
type run struct {
	process *os.Process
	exited  chan struct{}
	err     error // the result of exec.Cmd.Wait, set before exited is closed
}

// ErrExited means that a program has exited while it should be running.
var ErrExited = errors.New("exited unexpectedly")

// Command returns a command for a program that runs once. It is isolated like a Process with OwnGroup, and is killed
// when ctx ends.
func Command(ctx context.Context, path string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, path, args...)
	setOwnGroup(cmd)
	KillWithParent(cmd)
	return cmd
}

// Start starts the program. It does not wait until the program is ready.
func (p *Process) Start() error {
	log, err := os.OpenFile(p.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("open the log of %s: %w", p.name(), err)
	}
	defer log.Close()
	cmd := exec.Command(p.Path, p.Args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = p.Dir, p.Env, log, log
	if p.OwnGroup {
		setOwnGroup(cmd)
	}
	KillWithParent(cmd)
	if p.Prepare != nil {
		if err := p.Prepare(cmd); err != nil {
			return err
		}
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", p.name(), err)
	}
	r := &run{process: cmd.Process, exited: make(chan struct{})}
	p.run = r
	go func() {
		r.err = cmd.Wait()
		close(r.exited)
	}()
	return nil
}

func (p *Process) name() string { return filepath.Base(p.Path) }

func (p *Process) errNotRunning() error { return fmt.Errorf("%s is not running", p.name()) }

// PID returns the process id. It is 0 before Start, and after Wait, Stop or Kill has seen the exit.
func (p *Process) PID() int {
	if p.run == nil {
		return 0
	}
	return p.run.process.Pid
}

// Alive returns nil while the program is running or paused. If the program has exited by itself, the error wraps
// ErrExited and includes the end of the output.
func (p *Process) Alive() error {
	if p.run == nil {
		return p.errNotRunning()
	}
	select {
	case <-p.run.exited:
		return fmt.Errorf("%s %w (%v); end of its output:\n%s", p.name(), ErrExited, p.run.err, p.Tail())
	default:
		return nil
	}
}

// Tail returns the end of the output, or the reason why it cannot be read.
func (p *Process) Tail() string {
	const tailMax = 4000
	printed, err := os.ReadFile(p.Log)
	if err != nil {
		return err.Error()
	}
	return string(printed[max(0, len(printed)-tailMax):])
}

// Signal sends a signal, and does not wait for its effect. Windows supports only os.Kill.
func (p *Process) Signal(signal os.Signal) error {
	if p.run == nil {
		return p.errNotRunning()
	}
	return p.run.process.Signal(signal)
}

// Wait waits up to limit for the program to exit. Unless the exit code is 0, an exit gives an *exec.ExitError.
func (p *Process) Wait(limit time.Duration) error {
	r := p.run
	if r == nil {
		return p.errNotRunning()
	}
	if !p.exitsWithin(limit) {
		return fmt.Errorf("%s has not exited after %v", p.name(), limit)
	}
	return r.err
}

// exitsWithin waits for the current run to end, and then forgets it.
func (p *Process) exitsWithin(limit time.Duration) bool {
	select {
	case <-p.run.exited:
		p.run = nil
		return true
	case <-time.After(limit):
		return false
	}
}

// Stop sends SIGTERM and waits for the exit. It kills the program after the grace period, or immediately on a system
// without SIGTERM.
func (p *Process) Stop(grace time.Duration) error {
	if p.Signal(syscall.SIGTERM) == nil && p.exitsWithin(grace) {
		return nil
	}
	return p.Kill()
}

// Kill kills the program, if it is running, and waits until it has exited.
func (p *Process) Kill() error {
	if p.run == nil {
		return nil
	}
	err := p.Signal(os.Kill) // for a process that is already exiting, each system has different errors
	if !p.exitsWithin(testkit.Timeout) {
		return errors.Join(fmt.Errorf("%s was killed, and has not exited", p.name()), err)
	}
	return nil
}
