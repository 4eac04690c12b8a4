package setting

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"time"

	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// Without this setting, a node has the default sizes, and no follower of a short run needs a snapshot.
var _ = feature.Register(feature.Feature{
	Name: "small-log", Class: feature.ClassSetting,
	Draw: func(p *plan.Plan, r *rand.Rand) any {
		p.SnapshotEntries, p.TrailingEntries, p.MemtableBytes = draw.Pick[uint64](r, 20, 100, 400), draw.Pick[uint64](r, 1, 10, 50), draw.Pick(r, 64<<10, 1<<20, 0)
		return fmt.Sprintf("a snapshot after %d entries, %d trailing entries, memtable of %d bytes", p.SnapshotEntries, p.TrailingEntries, p.MemtableBytes)
	},
})

var _ = feature.Register(feature.Feature{
	Name: "connection-limit", Class: feature.ClassSetting,
	Draw: func(p *plan.Plan, r *rand.Rand) any {
		limit := draw.Pick(r, 16, 16, 32)
		if !p.Has("shared-client") {
			limit += 18 / p.Nodes // each program keeps a connection, and the final checks need some too
		}
		return limit
	},
	Configure: func(l *world.Process, config *server.Config) {
		config.RESPMaxClients = plan.SettingOf[int](l.Machine.World.Plan, "connection-limit")
	},
})

// CreateUser applies this setting, which is in calls a second.
var _ = feature.Register(feature.Feature{
	Name: "rate-limit", Class: feature.ClassSetting,
	Draw: func(_ *plan.Plan, r *rand.Rand) any { return draw.Pick(r, 20, 50, 100) },
})

// CreateUser limits the programs to their own locks and sessions.
var _ = feature.Register(feature.Feature{Name: "lock-rights", Class: feature.ClassSetting})

// The node gets a budget, and its API servers derive limits below the least budget
// from the memory limit of the process when they are created, right after OnStart.
// The limit is lifted again because the process also holds the disks. The setting is in MiB.
var _ = feature.Register(feature.Feature{
	Name: "memory-limit", Class: feature.ClassSetting,
	Draw: func(p *plan.Plan, r *rand.Rand) any {
		if p.Has("size-limit") {
			return share.BudgetMin >> 20 * int64(p.SizeLimit()) >> 20 // the least with which a node starts
		}
		return draw.Pick[int64](r, 8, 16, 64)
	},
	Configure: func(l *world.Process, config *server.Config) {
		config.Node.MemoryBytes = max(plan.SettingOf[int64](l.Machine.World.Plan, "memory-limit")<<20, share.BudgetMin)
		config.OnStart = func(*node.Node, map[string]string) {
			debug.SetMemoryLimit(plan.SettingOf[int64](l.Machine.World.Plan, "memory-limit") << 20)
			time.AfterFunc(time.Nanosecond, func() { debug.SetMemoryLimit(math.MaxInt64) })
		}
	},
})

var _ = feature.Register(feature.Feature{Name: "shared-client", Class: feature.ClassSetting})
