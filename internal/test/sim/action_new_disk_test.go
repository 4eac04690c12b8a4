package sim_test

import "time"

// A machine is switched off, and returns later with an empty disk.
var _ = Register(Feature{
	Name: "new-disk", Class: ClassAction, NodesMin: 3,
	Inject: func(a *Actor, f Fault, target *Machine) {
		if !a.LockMembers() {
			return
		}
		defer a.UnlockMembers()
		target.Exclusive(func() {
			l := target.Running()
			if l == nil || !a.MayLose(l.ID) {
				return
			}
			a.Activate()
			target.Crash(l, 0)
			target.LoseDisk(l.ID)
			a.Wait(min(f.For, 20*time.Second+Within(a.Random, 5*time.Second)))
			target.ReplaceDisk()
		})
		UntilSilent(a.World)
	},
})
