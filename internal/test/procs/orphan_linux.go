package procs

import (
	"os/exec"
	"syscall"
)

// KillWithParent makes the kernel kill a process, even a stopped one, when this program dies without
// cleaning up. Call it before cmd.Start.
//
// The signal comes when the thread that started the process ends, and no thread of a Go program
// ends before it does unless a goroutine is locked to it.
//
// The process gets its own group. Otherwise, if the shell that began this program is gone, the kernel
// would end the whole group of this program as soon as one process in it is stopped.
func KillWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}
