package fault

import (
	"time"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// The outages of a run are shorter than backup.LogRetention, so they excuse no gap.
var _ = feature.Register(feature.Feature{
	Name: "store-outage", Class: feature.ClassFault, Needs: "scheduled-backups",
	Inject: func(a *feature.Actor, f plan.Fault, _ *world.Machine) {
		outages := &world.StateOf[world.BackupFiles](a.World).Outages
		outages.Add(1)
		defer outages.Add(-1)
		a.Activate()
		a.Wait(min(f.For, 20*time.Second))
	},
})

// Like an outage, it excuses no gap.
var _ = feature.Register(feature.Feature{
	Name: "damaged-uploads", Class: feature.ClassFault, Needs: "scheduled-backups",
	Inject: func(a *feature.Actor, f plan.Fault, _ *world.Machine) {
		files := world.StateOf[world.BackupFiles](a.World)
		before := files.Damaged.Load()
		files.Damaging.Add(1)
		defer files.Damaging.Add(-1)
		a.Wait(min(f.For, 20*time.Second))
		if files.Damaged.Load() > before {
			a.Activate()
		}
	},
})
