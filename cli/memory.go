package cli

import (
	"io/fs"
	"log/slog"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// heapShare is the part of the memory of the container or machine that the Go heap may fill before
// garbage is collected more often. The caches of the node follow this limit. The variable
// GOMEMLIMIT overrides it.
const heapShare = 0.6

func limitMemory(log *slog.Logger) {
	high := func() (uint64, error) { return memoryHigh(os.DirFS("/")) }
	machine := lowestLimit(memlimit.FromCgroup, high, memlimit.FromSystem)
	if _, err := memlimit.Set(memlimit.WithRatio(heapShare), memlimit.WithProvider(machine)); err != nil {
		log.Debug("cannot determine the memory size", slog.Any("error", err))
	}
}

// lowestLimit returns a provider of the lowest limit that is known. A container's limit may exceed the memory of its machine.
func lowestLimit(providers ...memlimit.Provider) memlimit.Provider {
	return func() (lowest uint64, _ error) {
		for _, provider := range providers {
			if limit, err := provider(); err == nil && limit > 0 && (lowest == 0 || limit < lowest) {
				lowest = limit
			}
		}
		if lowest == 0 {
			return 0, memlimit.ErrNoLimit
		}
		return lowest, nil
	}
}

// memoryHigh returns the lowest memory.high of the control group of this process and its ancestors. Linux throttles a process
// above it. Package memlimit reads only memory.max.
func memoryHigh(root fs.FS) (uint64, error) {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // without the file there is no group
	var files []memlimit.Provider
	for line := range strings.Lines(string(groups)) {
		group, unified := strings.CutPrefix(strings.TrimSpace(line), "0::")
		for group = path.Join("/", group); unified; group = path.Dir(group) {
			name := path.Join("sys/fs/cgroup", group, "memory.high")
			files = append(files, func() (uint64, error) {
				text, _ := fs.ReadFile(root, name) // a missing file is no number, and neither is "max"
				return strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
			})
			unified = group != "/"
		}
	}
	return lowestLimit(files...)()
}
