package usage

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

// FamilyCPU returns the CPU time of processes and of their children, running or exited. It suits a server such as PostgreSQL,
// which has a process for each connection. It returns false if the time is not known.
func FamilyCPU(pids ...int) (time.Duration, bool) {
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	var sum time.Duration
	found := 0
	for _, file := range files {
		stat, err := os.ReadFile(file)
		if err != nil {
			continue // the process has exited
		}
		p, ok := parseRelative(stat)
		if !ok {
			return 0, false
		}
		isListed := slices.Contains(pids, p.pid)
		if isListed {
			found++
		}
		if isListed || slices.Contains(pids, p.parent) {
			sum += p.cpu
		}
	}
	return sum, len(pids) > 0 && found == len(pids)
}

// relative is a process in /proc. Its CPU time includes the children that have exited.
type relative struct {
	pid, parent int
	cpu         time.Duration
}

// parseRelative reads fields 1, 4, and 14 to 17 of /proc/PID/stat. See parseCPU for field 2.
func parseRelative(stat []byte) (relative, bool) {
	const ppid, utime, cstime = 4 - 3, 14 - 3, 17 - 3 // after the name
	pid, _, _ := bytes.Cut(stat, []byte(" "))
	words := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(words) <= cstime {
		return relative{}, false
	}
	var numbers []int
	for _, word := range append([][]byte{pid, words[ppid]}, words[utime:cstime+1]...) {
		n, err := strconv.Atoi(string(word))
		if err != nil {
			return relative{}, false
		}
		numbers = append(numbers, n)
	}
	p := relative{pid: numbers[0], parent: numbers[1]}
	for _, ticks := range numbers[2:] {
		p.cpu += time.Duration(ticks) * time.Second / ticksPerSecond
	}
	return p, true
}
