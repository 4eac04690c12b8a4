//go:build long

package chaos

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
)

// canPause reports whether this system can pause a process.
const canPause = false

// terminate asks a process to exit.
func terminate(p *os.Process) error { return sendEvent(p, windows.CTRL_BREAK_EVENT) }

// sendEvent sends a console event as Windows does: it starts a thread at CtrlRoutine in the process.
// GenerateConsoleCtrlEvent needs a shared console, and has only two of the events.
func sendEvent(p *os.Process, event uint32) error {
	const access = windows.PROCESS_CREATE_THREAD | windows.PROCESS_QUERY_INFORMATION | windows.PROCESS_VM_OPERATION | windows.PROCESS_VM_READ | windows.PROCESS_VM_WRITE
	process, err := windows.OpenProcess(access, false, uint32(p.Pid))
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

func pause(*os.Process) error { return errors.ErrUnsupported }

func resume(*os.Process) error { return errors.ErrUnsupported }

// endedBySignal reports whether the event of terminate killed a process.
func endedBySignal(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	return ok && uint32(exit.ExitCode()) == uint32(windows.STATUS_CONTROL_C_EXIT)
}

// jobTTL is the TTL of quorate lock. Under Wine, starting the processes of a job can take a second.
const jobTTL = 3 * time.Second

// disturbances is what may happen to quorate lock. It may have exited already.
var disturbances = map[string]func(*os.Process, time.Duration){
	"Ctrl-C":     func(p *os.Process, _ time.Duration) { _ = sendEvent(p, windows.CTRL_C_EVENT) },
	"Ctrl-Break": func(p *os.Process, _ time.Duration) { _ = sendEvent(p, windows.CTRL_BREAK_EVENT) },
	"kill":       func(p *os.Process, _ time.Duration) { _ = p.Kill() },
}

// workerAttributes returns how a worker of a job is started.
func workerAttributes(kind workerKind) *syscall.SysProcAttr {
	flags := map[workerKind]uint32{workerGrouped: windows.CREATE_NEW_PROCESS_GROUP, workerDetached: windows.DETACHED_PROCESS}
	return &syscall.SysProcAttr{CreationFlags: flags[kind]}
}
