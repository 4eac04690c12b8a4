package job

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"
)

// attributeJobList is PROC_THREAD_ATTRIBUTE_JOB_LIST, which package windows lacks.
const attributeJobList = 0x2000D

// process is a child in a job object of its own. Windows kills it and its descendants when the last handle of the job is closed.
//
// os/exec cannot create a process inside a job. If this program were killed before it had added the process, that would
// stay suspended forever, and keep open what it has inherited.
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

func createProcess(spec processSpec) (*process, error) {
	job, err := newJobObject()
	if err != nil {
		return nil, fmt.Errorf("create a job object: %w", err)
	}
	var created windows.ProcessInformation
	if err := spec.createIn(job, &created); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", spec.path, err), windows.CloseHandle(job))
	}
	return &process{job: job, handle: created.Process, thread: created.Thread}, nil
}

func (s processSpec) createIn(job windows.Handle, created *windows.ProcessInformation) error {
	path, pathErr := windows.UTF16PtrFromString(s.path)
	line, lineErr := windows.UTF16PtrFromString(windows.ComposeCommandLine(s.args))
	env, envErr := environmentBlock(s.env)
	if err := errors.Join(pathErr, lineErr, envErr); err != nil {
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
	err = attributes.Update(attributeJobList, unsafe.Pointer(&job), unsafe.Sizeof(job))
	if err == nil && len(inherited) > 0 {
		err = attributes.Update(windows.PROC_THREAD_ATTRIBUTE_HANDLE_LIST, unsafe.Pointer(&inherited[0]), uintptr(len(inherited))*unsafe.Sizeof(job))
	}
	if err != nil {
		return err
	}
	startup.ProcThreadAttributeList = attributes.List()
	flags := s.flags | windows.CREATE_UNICODE_ENVIRONMENT | windows.EXTENDED_STARTUPINFO_PRESENT
	return windows.CreateProcess(path, line, nil, nil, len(inherited) > 0, flags, &env[0], nil, &startup.StartupInfo, created)
}

// environmentBlock encodes variables for CreateProcess, which wants them sorted by name.
func environmentBlock(env []string) (block []uint16, err error) {
	name := func(variable string) string {
		name, _, _ := strings.Cut(variable, "=")
		return strings.ToUpper(name)
	}
	env = (&exec.Cmd{Env: env}).Environ() // keeps the last value of each name, and adds SYSTEMROOT
	slices.SortFunc(env, func(a, b string) int { return strings.Compare(name(a), name(b)) })
	for _, variable := range env {
		encoded, err := windows.UTF16FromString(variable)
		if err != nil {
			return nil, err
		}
		block = append(block, encoded...)
	}
	return append(block, 0), nil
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
func (p *process) close() {
	for _, handle := range []windows.Handle{p.thread, p.handle, p.job} {
		_ = windows.CloseHandle(handle) // it fails only for an invalid handle
	}
}
