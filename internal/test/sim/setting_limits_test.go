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
var _ = Register(Feature{
	Name: "small-log", Class: ClassSetting,
	Draw: func(p *Plan, r *rand.Rand) any {
		p.SnapshotEntries, p.TrailingEntries, p.MemtableBytes = Pick[uint64](r, 20, 100, 400), Pick[uint64](r, 1, 10, 50), Pick(r, 64<<10, 1<<20, 0)
		return fmt.Sprintf("a snapshot after %d entries, %d trailing entries, memtable of %d bytes", p.SnapshotEntries, p.TrailingEntries, p.MemtableBytes)
	},
})

var _ = Register(Feature{
	Name: "connection-limit", Class: ClassSetting,
	Draw: func(p *Plan, r *rand.Rand) any {
		limit := Pick(r, 16, 16, 32)
		if !p.Has("shared-client") {
			limit += 18 / p.Nodes // each program keeps a connection, and the final checks need some too
		}
		return limit
	},
	Configure: func(l *Process, config *server.Config) {
		config.RESPMaxClients = SettingOf[int](l.Machine.World.Plan, "connection-limit")
	},
})

// CreateUser applies this setting, which is in calls a second.
var _ = Register(Feature{
	Name: "rate-limit", Class: ClassSetting,
	Draw: func(_ *Plan, r *rand.Rand) any { return Pick(r, 20, 50, 100) },
})

// CreateUser limits the programs to their own locks and sessions.
var _ = Register(Feature{Name: "lock-rights", Class: ClassSetting})

// The node gets a budget, and its API servers derive limits below the least budget
// from the memory limit of the process when they are created, right after OnStart.
// The limit is lifted again because the process also holds the disks. The setting is in MiB.
var _ = Register(Feature{
	Name: "memory-limit", Class: ClassSetting,
	Draw: func(p *Plan, r *rand.Rand) any {
		if p.Has("size-limit") {
			return share.BudgetMin >> 20 * int64(p.SizeLimit()) >> 20 // the least with which a node starts
		}
		return Pick[int64](r, 8, 16, 64)
	},
	Configure: func(l *Process, config *server.Config) {
		config.Node.MemoryBytes = max(SettingOf[int64](l.Machine.World.Plan, "memory-limit")<<20, share.BudgetMin)
		config.OnStart = func(*node.Node, map[string]string) {
			debug.SetMemoryLimit(SettingOf[int64](l.Machine.World.Plan, "memory-limit") << 20)
			time.AfterFunc(time.Nanosecond, func() { debug.SetMemoryLimit(math.MaxInt64) })
		}
	},
})

var _ = Register(Feature{Name: "shared-client", Class: ClassSetting})
