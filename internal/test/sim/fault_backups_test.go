package sim_test

import "time"

// The outages of a run are shorter than backup.LogRetention, so they excuse no gap.
var _ = Register(Feature{
	Name: "store-outage", Class: ClassFault, Needs: "scheduled-backups",
	Inject: func(a *Actor, f Fault, _ *Machine) {
		outages := &StateOf[BackupFiles](a.World).Outages
		outages.Add(1)
		defer outages.Add(-1)
		a.Activate()
		a.Wait(min(f.For, 20*time.Second))
	},
})

// Like an outage, it excuses no gap.
var _ = Register(Feature{
	Name: "damaged-uploads", Class: ClassFault, Needs: "scheduled-backups",
	Inject: func(a *Actor, f Fault, _ *Machine) {
		files := StateOf[BackupFiles](a.World)
		before := files.Damaged.Load()
		files.Damaging.Add(1)
		defer files.Damaging.Add(-1)
		a.Wait(min(f.For, 20*time.Second))
		if files.Damaged.Load() > before {
			a.Activate()
		}
	},
})
