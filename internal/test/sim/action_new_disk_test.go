package sim_test

import "time"

// A machine is switched off, and returns later with an empty disk.
var _ = register(feature{
	name: "new-disk", class: classAction, nodesMin: 3,
	inject: func(a *actor, f fault, target *machine) {
		if !a.lockMembers() {
			return
		}
		defer a.unlockMembers()
		target.exclusive(func() {
			l := target.running()
			if l == nil || !a.mayLose(l.id) {
				return
			}
			a.activate()
			target.crash(l, 0)
			target.loseDisk(l.id)
			a.wait(min(f.For, 20*time.Second+within(a.random, 5*time.Second)))
			target.replaceDisk()
		})
		untilSilent(a.simulation)
	},
})
