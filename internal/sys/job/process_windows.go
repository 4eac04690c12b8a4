package job

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"unicode/utf16"
	"unsafe"

	"golang.org/x/sys/windows"
)

// attributeJobList is PROC_THREAD_ATTRIBUTE_JOB_LIST, which package windows lacks.
const attributeJobList = 0x2000D

// process is a child in a job object of its own. Windows kills it and its descendants when the last handle of the job is closed.
//
// os/exec cannot create a process inside a job. If this program is killed before it has added a new process, that
// process stays suspended forever and keeps its streams open.
type process struct{ job, handle, thread windows.Handle }

// processSpec describes a process to create.
type processSpec struct {
	path string
	// args and env are as in exec.Cmd.
	args, env []string
	flags     uint32
	// streams is stdin, stdout and stderr. The process lacks those that are nil.
	streams [3]*os.File
}

// createProcess creates a suspended process.
func createProcess(spec processSpec) (*process, error) {
	if p, err := newProcess(spec.createIn); err == nil {
		return p, nil
	}
	// Windows creates a packaged program, as from the Microsoft Store, in the job of its package, and may then refuse ours.
	p, err := newProcess(spec.createAndAdd)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", spec.path, err)
	}
	return p, nil
}

func newProcess(create func(job windows.Handle, created *windows.ProcessInformation) error) (*process, error) {
	job, err := newJobObject()
	if err != nil {
		return nil, fmt.Errorf("create a job object: %w", err)
	}
	var created windows.ProcessInformation
	if err := create(job, &created); err != nil {
		closeHandles(job)
		return nil, err
	}
	return &process{job: job, handle: created.Process, thread: created.Thread}, nil
}

// createAndAdd is createIn in two steps.
func (s processSpec) createAndAdd(job windows.Handle, created *windows.ProcessInformation) error {
	if err := s.createIn(0, created); err != nil {
		return err
	}
	if err := windows.AssignProcessToJobObject(job, created.Process); err != nil {
		defer closeHandles(created.Thread, created.Process)
		return errors.Join(fmt.Errorf("add it to a job object: %w", err), windows.TerminateProcess(created.Process, 1))
	}
	return nil
}

// createIn creates a suspended process in a job, unless that is 0.
func (s processSpec) createIn(job windows.Handle, created *windows.ProcessInformation) error {
	path, pathErr := windows.UTF16PtrFromString(s.path)
	line, lineErr := windows.UTF16PtrFromString(windows.ComposeCommandLine(s.args))
	if err := errors.Join(pathErr, lineErr); err != nil {
		return err
	}

	var startup windows.StartupInfoEx
	startup.Cb, startup.Flags = uint32(unsafe.Sizeof(startup)), windows.STARTF_USESTDHANDLES
	var inherited []windows.Handle
	self := windows.CurrentProcess()
	for i, theirs := range []*windows.Handle{&startup.StdInput, &startup.StdOutput, &startup.StdErr} {
		ours := windows.Handle(s.streams[i].Fd())
		if ours == 0 || ours == windows.InvalidHandle { // as in a service, which has no streams
			continue
		}
		if err := windows.DuplicateHandle(self, ours, self, theirs, 0, true, windows.DUPLICATE_SAME_ACCESS); err != nil {
			return err
		}
		defer windows.CloseHandle(*theirs)
		inherited = append(inherited, *theirs)
	}

	attributes, err := windows.NewProcThreadAttributeList(2)
	if err != nil {
		return err
	}
	defer attributes.Delete()
	if job != 0 {
		err = attributes.Update(attributeJobList, unsafe.Pointer(&job), unsafe.Sizeof(job))
	}
	if err == nil && len(inherited) > 0 {
		err = attributes.Update(windows.PROC_THREAD_ATTRIBUTE_HANDLE_LIST, unsafe.Pointer(&inherited[0]), uintptr(len(inherited))*unsafe.Sizeof(job))
	}
	if err != nil {
		return err
	}
	startup.ProcThreadAttributeList = attributes.List()
	flags := s.flags | windows.CREATE_SUSPENDED | windows.CREATE_UNICODE_ENVIRONMENT | windows.EXTENDED_STARTUPINFO_PRESENT
	return windows.CreateProcess(path, line, nil, nil, len(inherited) > 0, flags, environmentBlock(s.env), nil, &startup.StartupInfo, created)
}

// environmentBlock encodes variables for CreateProcess, which wants them sorted by name.
func environmentBlock(env []string) *uint16 {
	name := func(variable string) string {
		name, _, _ := strings.Cut(variable, "=")
		return strings.ToUpper(name)
	}
	env = (&exec.Cmd{Env: env}).Environ() // keeps the last value of each name, and adds SYSTEMROOT
	slices.SortFunc(env, func(a, b string) int { return strings.Compare(name(a), name(b)) })
	return &utf16.Encode([]rune(strings.Join(env, "\x00") + "\x00\x00"))[0]
}

func (p *process) resume() error {
	_, err := windows.ResumeThread(p.thread)
	return err
}

// wait waits until the process has exited, and returns its exit code. Its descendants may still run.
func (p *process) wait() (int, error) {
	if _, err := windows.WaitForSingleObject(p.handle, windows.INFINITE); err != nil {
		return 0, err
	}
	var code uint32
	err := windows.GetExitCodeProcess(p.handle, &code)
	return int(code), err
}

// close kills what is left of the job, unless another process has a handle of it.
func (p *process) close() { closeHandles(p.thread, p.handle, p.job) }

func closeHandles(handles ...windows.Handle) {
	for _, handle := range handles {
		_ = windows.CloseHandle(handle) // it fails only for an invalid handle
	}
}
