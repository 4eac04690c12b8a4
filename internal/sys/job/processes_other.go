//go:build unix && !linux && !darwin

package job

import (
	"fmt"
	"os/exec"
	"strings"
)

// listProcesses asks ps, whose output POSIX specifies.
func listProcesses() ([]process, error) {
	ps := exec.Command("/bin/ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid=", "-o", "comm=")
	table, err := ps.Output()
	if err != nil {
		return nil, err
	}
	var all []process
	for line := range strings.Lines(string(table)) {
		var p process
		if found, _ := fmt.Sscan(line, &p.pid, &p.parent, &p.group, &p.name); found >= 3 && p.pid != ps.Process.Pid {
			all = append(all, p)
		}
	}
	return all, nil
}

func isMarked(process, string) bool { return false }
