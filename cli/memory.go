package cli

import (
	"log/slog"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// heapShare is the part of the memory of the container or machine that the Go heap may fill before
// garbage is collected more often. The caches of the node follow this limit. The variable
// GOMEMLIMIT overrides it.
const heapShare = 0.6

func limitMemory(log *slog.Logger) {
	machine := memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)
	if _, err := memlimit.Set(memlimit.WithRatio(heapShare), memlimit.WithProvider(machine)); err != nil {
		log.Debug("cannot determine the memory size", slog.Any("error", err))
	}
}
