package job

import (
	"bytes"
	"time"

	"golang.org/x/sys/unix"
)

// markedAgeMax is the age up to which an orphan is examined for the mark. An older one has been examined many times.
const markedAgeMax = time.Minute

func listProcesses() ([]process, error) {
	table, err := unix.SysctlKinfoProcSlice("kern.proc.all")
	var all []process
	for i := range table {
		entry := &table[i]
		id := identity{pid: int(entry.Proc.P_pid), started: entry.Proc.P_starttime.Nano()}
		p := process{identity: id, parent: int(entry.Eproc.Ppid), group: int(entry.Eproc.Pgid)}
		p.name = unix.ByteSliceToString(entry.Proc.P_comm[:])
		p.ignoresInterrupt = entry.Proc.P_sigignore&interruptBit != 0
		all = append(all, p)
	}
	return all, err
}

// isMarked reports whether a process is an orphan with the mark in its environment. This finds a process whose parent
// has exited between two listings.
func isMarked(p process, mark string) bool {
	if p.parent != 1 || time.Since(time.Unix(0, p.started)) > markedAgeMax {
		return false
	}
	argsAndEnvironment, _ := unix.SysctlRaw("kern.procargs2", p.pid) // empty for a process of another user
	return bytes.Contains(argsAndEnvironment, []byte(markVariable(mark)))
}
