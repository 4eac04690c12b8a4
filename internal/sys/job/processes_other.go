//go:build unix && !linux && !darwin

package job

import (
	"fmt"
	"os/exec"
	"strings"
)

// listProcesses asks ps, whose output POSIX specifies.
func listProcesses() ([]process, error) {
	ps := exec.Command("/bin/ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid=")
	table, err := ps.Output()
	if err != nil {
		return nil, err
	}
	var all []process
	for line := range strings.Lines(string(table)) {
		var p process
		if _, err := fmt.Sscan(line, &p.pid, &p.parent, &p.group); err == nil && p.pid != ps.Process.Pid {
			all = append(all, p)
		}
	}
	return all, nil
}

func isMarked(process, string) bool { return false }
