package sim_test

import "time"

// Again and again, the replies of a node are lost for a moment, and then the connections of all programs to it break.
var _ = register(feature{
	name: "lost-replies", class: classFault,
	inject: func(a *actor, f fault, target *machine) {
		a.activate()
		from := host(target.index)
		for end := a.now() + min(f.For, 20*time.Second); a.now() < end && a.wait(between(a.random, 50*time.Millisecond, time.Second)); {
			names, lost := a.programNames(), between(a.random, 100*time.Millisecond, 2*time.Second)
			a.disturb(lost)
			for _, name := range names {
				a.net.CutOneWay(from, name)
			}
			a.wait(lost)
			for _, name := range names {
				a.net.Break(from, name)
				a.net.HealOneWay(from, name)
			}
		}
	},
})
