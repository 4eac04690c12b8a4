package sim_test

import "time"

// The outages of a run are shorter than backup.LogRetention, so they excuse no gap.
var _ = register(feature{
	name: "store-outage", class: classFault, needs: "scheduled-backups",
	inject: func(a *actor, f fault, _ *machine) {
		outages := &stateOf[backupFiles](a.simulation).outages
		outages.Add(1)
		defer outages.Add(-1)
		a.activate()
		a.wait(min(f.For, 20*time.Second))
	},
})

// Like an outage, it excuses no gap.
var _ = register(feature{
	name: "damaged-uploads", class: classFault, needs: "scheduled-backups",
	inject: func(a *actor, f fault, _ *machine) {
		files := stateOf[backupFiles](a.simulation)
		before := files.damaged.Load()
		files.damaging.Add(1)
		defer files.damaging.Add(-1)
		a.wait(min(f.For, 20*time.Second))
		if files.damaged.Load() > before {
			a.activate()
		}
	},
})
