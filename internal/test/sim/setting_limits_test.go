package sim_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"time"

	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// Without this setting, a node has the default sizes, and no follower of a short run needs a snapshot.
var _ = register(feature{
	name: "small-log", class: classSetting,
	draw: func(p *plan, r *rand.Rand) any {
		p.SnapshotEntries, p.TrailingEntries, p.MemtableBytes = pick[uint64](r, 20, 100, 400), pick[uint64](r, 1, 10, 50), pick(r, 64<<10, 1<<20, 0)
		return fmt.Sprintf("a snapshot after %d entries, %d trailing entries, memtable of %d bytes", p.SnapshotEntries, p.TrailingEntries, p.MemtableBytes)
	},
})

var _ = register(feature{
	name: "connection-limit", class: classSetting,
	draw: func(p *plan, r *rand.Rand) any {
		limit := pick(r, 16, 16, 32)
		if !p.has("shared-client") {
			limit += 18 / p.Nodes // each program keeps a connection, and the final checks need some too
		}
		return limit
	},
	configure: func(l *process, config *server.Config) {
		config.RESPMaxClients = settingOf[int](l.machine.sim.plan, "connection-limit")
	},
})

// createUser applies this setting, which is in calls a second.
var _ = register(feature{
	name: "rate-limit", class: classSetting,
	draw: func(_ *plan, r *rand.Rand) any { return pick(r, 20, 50, 100) },
})

// createUser limits the programs to their own locks and sessions.
var _ = register(feature{name: "lock-rights", class: classSetting})

// The node gets a budget, and its API servers derive limits below the least budget
// from the memory limit of the process when they are created, right after OnStart.
// The limit is lifted again because the process also holds the disks. The setting is in MiB.
var _ = register(feature{
	name: "memory-limit", class: classSetting,
	draw: func(p *plan, r *rand.Rand) any {
		if p.has("size-limit") {
			return share.BudgetMin >> 20 * int64(p.sizeLimit()) >> 20 // the least with which a node starts
		}
		return pick[int64](r, 8, 16, 64)
	},
	configure: func(l *process, config *server.Config) {
		config.Node.MemoryBytes = max(settingOf[int64](l.machine.sim.plan, "memory-limit")<<20, share.BudgetMin)
		config.OnStart = func(*node.Node, map[string]string) {
			debug.SetMemoryLimit(settingOf[int64](l.machine.sim.plan, "memory-limit") << 20)
			time.AfterFunc(time.Nanosecond, func() { debug.SetMemoryLimit(math.MaxInt64) })
		}
	},
})

var _ = register(feature{name: "shared-client", class: classSetting})
