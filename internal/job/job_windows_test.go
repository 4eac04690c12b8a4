package job_test

import (
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"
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
