//go:build long

package chaos

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/windows"

	"github.com/quorate/quorate/internal/test/procs"
)

// jobTTL is the TTL of quorate lock. Under Wine, starting the processes of a job can take a second.
const jobTTL = 3 * time.Second

// disturbances is what may happen to quorate lock. It may have exited already.
var disturbances = map[string]func(*os.Process, time.Duration){
	"Ctrl-C":     func(p *os.Process, _ time.Duration) { _ = procs.SendEvent(p.Pid, windows.CTRL_C_EVENT) },
	"Ctrl-Break": func(p *os.Process, _ time.Duration) { _ = procs.SendEvent(p.Pid, windows.CTRL_BREAK_EVENT) },
	"kill":       func(p *os.Process, _ time.Duration) { _ = p.Kill() },
}

// workerAttributes returns how a worker of a job is started.
func workerAttributes(kind workerKind) *syscall.SysProcAttr {
	flags := map[workerKind]uint32{workerGrouped: windows.CREATE_NEW_PROCESS_GROUP, workerDetached: windows.DETACHED_PROCESS}
	return &syscall.SysProcAttr{CreationFlags: flags[kind]}
}
