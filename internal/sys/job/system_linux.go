package job

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// adoptsOrphans is whether an orphan of the job becomes a child of the nearest helper.
	adoptsOrphans = true
	// clockID includes the time during which the machine sleeps.
	clockID = unix.CLOCK_BOOTTIME
)

// executable returns a path of this program that is valid even after an upgrade has replaced its file.
func executable() (string, error) { return "/proc/self/exe", nil }

// becomeHelper names this process and makes it a subreaper.
func becomeHelper(name string) error {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return fmt.Errorf("/proc belongs to another PID namespace, in which process %d is %q", os.Getpid(), self)
	}
	_ = os.WriteFile("/proc/self/comm", []byte(name), 0) // only for ps and top
	return os.NewSyscallError("prctl", unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0))
}

// commandAttributes lets the kernel kill at least the command if both helpers are killed at once.
func commandAttributes(string) *syscall.ProcAttr {
	return &syscall.ProcAttr{Env: os.Environ(), Sys: &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}}
}

func isMarked(process, string) bool { return false }

// systemSignals returns SIGPWR and the real-time signals that a Go program can catch.
func systemSignals() []os.Signal {
	signals := []os.Signal{syscall.SIGPWR}
	for sig := syscall.Signal(35); sig <= 64; sig++ {
		signals = append(signals, sig)
	}
	return signals
}

func listProcesses() ([]process, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var all []process
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		stat, _ := os.ReadFile("/proc/" + entry.Name() + "/stat") // empty if the process has exited
		// The name is in parentheses and may contain anything. The fields after it begin with number 3 of proc_pid_stat(5).
		nameEnd := bytes.LastIndexByte(stat, ')')
		fields := strings.Fields(string(stat[nameEnd+1:]))
		const parent, group, started, ignored = 4 - 3, 5 - 3, 22 - 3, 33 - 3
		if len(fields) <= ignored {
			continue
		}
		p := process{identity: identity{pid: pid}, name: string(stat[bytes.IndexByte(stat, '(')+1 : nameEnd])}
		p.parent, _ = strconv.Atoi(fields[parent])
		p.group, _ = strconv.Atoi(fields[group])
		p.started, _ = strconv.ParseInt(fields[started], 10, 64)
		mask, _ := strconv.ParseUint(fields[ignored], 10, 64)
		p.ignoresInterrupt = mask&interruptBit != 0
		all = append(all, p)
	}
	return all, nil
}

// childrenOf returns the children of a process that is not hidden, including its hidden ones.
func childrenOf(pid int) (children []int) {
	tasks := "/proc/" + strconv.Itoa(pid) + "/task/"
	threads, _ := os.ReadDir(tasks)
	for _, thread := range threads {
		list, _ := os.ReadFile(tasks + thread.Name() + "/children") // empty if the thread has exited
		for field := range strings.FieldsSeq(string(list)) {
			if child, err := strconv.Atoi(field); err == nil && child > 0 {
				children = append(children, child)
			}
		}
	}
	return children
}
