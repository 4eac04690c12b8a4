package job_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/quorate/quorate/internal/sys/job"
)

const hangup = syscall.SIGHUP

var reportedSignals = []os.Signal{os.Interrupt}

func attributesOf(name string) *syscall.SysProcAttr {
	switch {
	case strings.HasPrefix(name, roleDetached):
		return &syscall.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS}
	case strings.HasPrefix(name, roleGrouped):
		return &syscall.SysProcAttr{CreationFlags: windows.CREATE_NEW_PROCESS_GROUP}
	}
	return nil
}

// startWatched starts a process, and returns a function that fails while it or a child exists. A pipe would not tell:
// Wine leaks the handles for a child if its parent is killed before that child has a thread.
func (s *stage) startWatched(cmd *exec.Cmd) (findLeftovers func() error) {
	s.start(cmd)
	pid := uint32(cmd.Process.Pid)
	pinned, err := os.FindProcess(cmd.Process.Pid) // so that its id is not reused
	must(s.t, err)
	s.t.Cleanup(func() { _ = pinned.Release() })
	return func() error {
		snapshot, err := windows.CreateToolhelp32Snapshot(windows.TH32CS_SNAPPROCESS, 0)
		if err != nil {
			return err
		}
		defer windows.CloseHandle(snapshot)
		entry := windows.ProcessEntry32{Size: uint32(unsafe.Sizeof(windows.ProcessEntry32{}))}
		for err = windows.Process32First(snapshot, &entry); err == nil; err = windows.Process32Next(snapshot, &entry) {
			if (entry.ProcessID == pid || entry.ParentProcessID == pid) && windows.UTF16ToString(entry.ExeFile[:]) == filepath.Base(cmd.Path) {
				return fmt.Errorf("process %d is left", entry.ProcessID)
			}
		}
		if errors.Is(err, windows.ERROR_NO_MORE_FILES) {
			return nil
		}
		return err
	}
}

func TestRun_CannotCreateTheProcess_ReadsNoInput(t *testing.T) {
	input := strings.NewReader("input")
	_, err := job.Command{Args: self("\x00"), Stdin: input}.Run(t.Context(), newHold(time.Hour))
	if !errors.Is(err, syscall.EINVAL) || input.Len() != len("input") {
		t.Errorf("%d bytes are left, and the error is %v", input.Len(), err)
	}
}
