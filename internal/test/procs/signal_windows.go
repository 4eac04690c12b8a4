package procs

import (
	"errors"
	"os/exec"

	"golang.org/x/sys/windows"
)

// CanPause reports whether this system can pause a process.
const CanPause = false

// Terminate asks the program to exit, with Ctrl-Break. It does not wait.
func (p *Process) Terminate() error { return SendEvent(p.PID(), windows.CTRL_BREAK_EVENT) }

// SendEvent sends a console event as Windows does: it starts a thread at CtrlRoutine in the process.
// GenerateConsoleCtrlEvent needs a shared console, and has only two of the events.
func SendEvent(pid int, event uint32) error {
	const access = windows.PROCESS_CREATE_THREAD | windows.PROCESS_QUERY_INFORMATION | windows.PROCESS_VM_OPERATION | windows.PROCESS_VM_READ | windows.PROCESS_VM_WRITE
	process, err := windows.OpenProcess(access, false, uint32(pid))
	if err != nil {
		return err
	}
	defer windows.CloseHandle(process)
	routine := windows.NewLazySystemDLL("kernelbase.dll").NewProc("CtrlRoutine") // at the same address in all processes
	thread, _, err := windows.NewLazySystemDLL("kernel32.dll").NewProc("CreateRemoteThread").Call(uintptr(process), 0, 0, routine.Addr(), uintptr(event), 0, 0)
	if thread == 0 {
		return err
	}
	return windows.CloseHandle(windows.Handle(thread))
}

// Pause returns errors.ErrUnsupported.
func (*Process) Pause() error { return errors.ErrUnsupported }

// Resume returns errors.ErrUnsupported.
func (*Process) Resume() error { return errors.ErrUnsupported }

// KilledByTerminate reports whether an error of Wait means that Terminate found no handler and killed the program.
func KilledByTerminate(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	return ok && uint32(exit.ExitCode()) == uint32(windows.STATUS_CONTROL_C_EXIT)
}

func setOwnGroup(*exec.Cmd) {}
