//go:build long && unix

package chaos

import (
	"os"
	"syscall"
	"time"
)

// jobTTL is the TTL of quorate lock.
const jobTTL = time.Second

// disturbances is what may happen to quorate lock. One that stops the process continues it after the given time.
var disturbances = func() map[string]func(*os.Process, time.Duration) {
	all := make(map[string]func(*os.Process, time.Duration))
	for name, sig := range map[string]syscall.Signal{
		"INT": syscall.SIGINT, "TERM": syscall.SIGTERM, "HUP": syscall.SIGHUP, "QUIT": syscall.SIGQUIT, "USR1": syscall.SIGUSR1,
		"KILL": syscall.SIGKILL, "STOP": syscall.SIGSTOP, "TSTP": syscall.SIGTSTP,
	} {
		for target, sign := range map[string]int{"": 1, " group": -1} {
			all[name+target] = func(p *os.Process, lasts time.Duration) {
				_ = syscall.Kill(sign*p.Pid, sig) // it may have exited
				if sig == syscall.SIGSTOP || sig == syscall.SIGTSTP {
					time.Sleep(lasts)
					_ = syscall.Kill(sign*p.Pid, syscall.SIGCONT)
				}
			}
		}
	}
	return all
}()

// workerAttributes returns how a worker of a job is started.
func workerAttributes(kind workerKind) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: kind == workerGrouped, Setsid: kind == workerDetached}
}
