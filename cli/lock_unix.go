//go:build unix

package cli

import (
	"os"
	"os/exec"
	"syscall"
)

// superviseChild prepares a command so that its context kills it with its children, and returns a function that asks it to
// stop. A command that reads a terminal must stay in the process group of this program, so only the command itself is reached.
func superviseChild(child *exec.Cmd, onTerminal bool) (stop func()) {
	child.SysProcAttr = &syscall.SysProcAttr{Setpgid: !onTerminal}
	dieWithParent(child.SysProcAttr)
	send := func(signal syscall.Signal) error {
		if onTerminal {
			return child.Process.Signal(signal)
		}
		return syscall.Kill(-child.Process.Pid, signal)
	}
	child.Cancel = func() error { return send(syscall.SIGKILL) }
	return func() { _ = send(syscall.SIGTERM) } // it may have ended
}

// exitCodeOf returns the exit code of a process as a shell reports it.
func exitCodeOf(state *os.ProcessState) int {
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal())
	}
	return state.ExitCode()
}
