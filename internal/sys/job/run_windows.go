package job

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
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
	path, err := exec.LookPath(c.Args[0])
	if err != nil {
		return 0, err
	}
	var streams streams
	defer streams.close()
	if err := streams.open(c); err != nil {
		return 0, err
	}
	command, err := createProcess(processSpec{path: path, args: c.Args, env: c.Env, streams: streams.files})
	if err != nil {
		return 0, err
	}
	defer command.close()
	streams.startCopying()
	return runGuarded(hold, command, streams.files[2])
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

// runGuarded resumes a suspended command once it has a guard, and waits until its job is empty. The end of the hold kills the job.
func runGuarded(hold Hold, command *process, stderr *os.File) (code int, err error) {
	stopGuard, err := startGuard(command.job, hold)
	if err != nil {
		return 0, fmt.Errorf("start the guard: %v", err) // unwrapped: it is not the command that is missing
	}
	defer func() {
		if expired := stopGuard(); expired {
			err = ErrLost
		}
	}()
	held := hold.Context()
	if held.Err() != nil {
		return 0, ErrLost
	}
	if err := command.resume(); err != nil {
		return 0, fmt.Errorf("resume it: %w", err)
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		code, err = command.wait()
	}()
	select {
	case <-exited:
	case <-held.Done():
	}
	notify := func(format string) *time.Timer {
		return time.AfterFunc(noticeDelay, func() { _, _ = stderr.Write(notice(format, describeProcesses(command.job))) })
	}
	outlived := notify(noticeOutlived)
	for held.Err() == nil && hasProcesses(command.job) {
		time.Sleep(pollInterval)
	}
	outlived.Stop()
	defer notify(noticeUnkilled).Stop()
	for ; hasProcesses(command.job); time.Sleep(pollInterval) {
		_ = windows.TerminateJobObject(command.job, 1) // it is repeated until the job is empty
	}
	<-exited
	return code, err
}

// describeProcesses returns describeProcess of up to 1,024 processes of a job.
func describeProcesses(job windows.Handle) (names []string) {
	var list struct { // JOBOBJECT_BASIC_PROCESS_ID_LIST
		_, Count uint32
		IDs      [1024]uintptr
	}
	// The list is filled also if it is too short, and stays empty after any other error.
	_ = windows.QueryInformationJobObject(job, windows.JobObjectBasicProcessIdList, uintptr(unsafe.Pointer(&list)), uint32(unsafe.Sizeof(list)), nil)
	for _, pid := range list.IDs[:list.Count] {
		names = append(names, describeProcess(int(pid), programOf(uint32(pid))))
	}
	return names
}

// programOf returns the file name of a process's program; "" if it cannot be read.
func programOf(pid uint32) string {
	handle, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, pid)
	if err != nil {
		return ""
	}
	defer closeHandles(handle)
	path := make([]uint16, windows.MAX_LONG_PATH)
	size := uint32(len(path))
	if windows.QueryFullProcessImageName(handle, 0, &path[0], &size) != nil {
		return ""
	}
	return filepath.Base(windows.UTF16ToString(path[:size]))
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
