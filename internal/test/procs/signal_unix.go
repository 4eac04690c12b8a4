//go:build unix

package procs

import (
	"errors"
	"os/exec"
	"syscall"
)

// CanPause reports whether this system can pause a process.
const CanPause = true

// Terminate asks the program to exit, with SIGTERM. It does not wait.
func (p *Process) Terminate() error { return p.Signal(syscall.SIGTERM) }

// Pause suspends the program with SIGSTOP.
func (p *Process) Pause() error { return p.Signal(syscall.SIGSTOP) }

// Resume continues a paused program.
func (p *Process) Resume() error { return p.Signal(syscall.SIGCONT) }

// KilledByTerminate reports whether an error of Wait means that Terminate found no handler and killed the program.
func KilledByTerminate(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return false
	}
	status, ok := exit.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == syscall.SIGTERM
}

func setOwnGroup(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }
