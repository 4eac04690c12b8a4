package job

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// pollInterval is how often a job is checked for processes that have outlived the command, and the guard reads the clock.
const pollInterval = 20 * time.Millisecond

// run forwards nothing: the console sends its events to all of its processes.
func (c Command) run(_ context.Context, hold Hold) (int, error) {
	if c.ForwardSignals {
		signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGTERM)
	}
	job, err := newJobObject()
	if err != nil {
		return 0, fmt.Errorf("create a job object: %w", err)
	}
	defer windows.CloseHandle(job)
	cmd := exec.Command(c.Args[0], c.Args[1:]...)
	c.attach(cmd)
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_SUSPENDED} // until it is in the job
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	if err = runInJob(hold, job, uint32(cmd.Process.Pid)); err != nil {
		_ = cmd.Process.Kill() // it may have exited
	}
	_ = cmd.Wait() // its state says how it has ended
	return cmd.ProcessState.ExitCode(), err
}

// newJobObject returns a job object whose processes are killed when its last handle is closed.
func newJobObject() (windows.Handle, error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return 0, err
	}
	var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	_, err = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits)))
	if err != nil {
		return 0, errors.Join(err, windows.CloseHandle(job))
	}
	return job, nil
}

// runInJob resumes a suspended process in a job, and waits until the job is empty. The end of the hold kills the job.
func runInJob(hold Hold, job windows.Handle, pid uint32) (err error) {
	process, err := windows.OpenProcess(windows.PROCESS_SET_QUOTA|windows.PROCESS_TERMINATE|windows.SYNCHRONIZE, false, pid)
	if err != nil {
		return fmt.Errorf("open its process: %w", err)
	}
	defer windows.CloseHandle(process)
	if err := windows.AssignProcessToJobObject(job, process); err != nil {
		return fmt.Errorf("add it to a job object: %w", err)
	}
	stopGuard, err := startGuard(job, hold)
	if err != nil {
		return fmt.Errorf("start the guard: %v", err) // unwrapped: it is not the command that is missing
	}
	defer func() {
		if expired := stopGuard(); expired {
			err = ErrLost
		}
	}()
	held := hold.Context()
	if held.Err() != nil {
		return ErrLost
	}
	if err := resume(pid); err != nil {
		return fmt.Errorf("resume it: %w", err)
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_, _ = windows.WaitForSingleObject(process, windows.INFINITE) // after an error, the loop below waits
	}()
	select {
	case <-exited:
	case <-held.Done():
	}
	for ; hasProcesses(job); time.Sleep(pollInterval) {
		if held.Err() != nil {
			_ = windows.TerminateJobObject(job, 1) // it is repeated until the job is empty
		}
	}
	<-exited
	return nil
}

// resume resumes the thread of a new process. os/exec does not keep its handle.
func resume(pid uint32) error {
	snapshot, err := windows.CreateToolhelp32Snapshot(windows.TH32CS_SNAPTHREAD, 0)
	if err != nil {
		return err
	}
	defer windows.CloseHandle(snapshot)
	entry := windows.ThreadEntry32{Size: uint32(unsafe.Sizeof(windows.ThreadEntry32{}))}
	for err = windows.Thread32First(snapshot, &entry); err == nil; err = windows.Thread32Next(snapshot, &entry) {
		if entry.OwnerProcessID != pid {
			continue
		}
		thread, err := windows.OpenThread(windows.THREAD_SUSPEND_RESUME, false, entry.ThreadID)
		if err != nil {
			return err
		}
		suspensions, err := windows.ResumeThread(thread)
		_ = windows.CloseHandle(thread)
		if err != nil || suspensions > 0 { // otherwise another program, such as a virus scanner, has added this thread
			return err
		}
	}
	return err
}

// hasProcesses reports whether a process of the job runs. If the query fails, closing the job kills what is left.
func hasProcesses(job windows.Handle) bool {
	var accounting struct { // JOBOBJECT_BASIC_ACCOUNTING_INFORMATION
		_               [4]int64
		_, _            uint32
		ActiveProcesses uint32
		_               uint32
	}
	err := windows.QueryInformationJobObject(job, windows.JobObjectBasicAccountingInformation, uintptr(unsafe.Pointer(&accounting)), uint32(unsafe.Sizeof(accounting)), nil)
	return err == nil && accounting.ActiveProcesses > 0
}
