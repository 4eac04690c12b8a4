package sim_test

import "time"

// Again and again, the replies of a node are lost for a moment, and then the connections of all programs to it break.
var _ = Register(Feature{
	Name: "lost-replies", Class: ClassFault,
	Inject: func(a *Actor, f Fault, target *Machine) {
		a.Activate()
		from := Host(target.Index)
		for end := a.Now() + min(f.For, 20*time.Second); a.Now() < end && a.Wait(Between(a.Random, 50*time.Millisecond, time.Second)); {
			names, lost := a.ProgramNames(), Between(a.Random, 100*time.Millisecond, 2*time.Second)
			a.Disturb(lost)
			for _, name := range names {
				a.Net.CutOneWay(from, name)
			}
			a.Wait(lost)
			for _, name := range names {
				a.Net.Break(from, name)
				a.Net.HealOneWay(from, name)
			}
		}
	},
})
