package checker

import (
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
)

// seenMark is what a status says about a member, right after one member was marked as stopping.
type seenMark struct {
	Member           string
	Marked, Stopping bool
}

var stopMarkCheck = feature.NewCheck(feature.Check[seenMark]{
	Name: "stop-marks", Promise: 8, Rule: "every node sees which members were marked as stopping, and no others",
	Holds: func(e seenMark) bool { return e.Stopping == e.Marked },
	Sound: seenMark{"n1", true, true}, Broken: seenMark{"n1", false, true},
})

var _ = feature.Register(feature.Feature{
	Name: "stop-marks", Class: feature.ClassChecker,
	Verify: func(a *feature.Actor) {
		machine := draw.Pick(a.Random, a.Survivors()...)
		marked := machine.Running()
		asked := draw.Pick(a.Random, a.Survivors()...).Running()
		if marked == nil || asked == nil {
			return // the check of liveness reports that
		}
		inner.Of(marked.Node).MarkStopping("another voter")
		members := asked.Node.Status(a.Ctx).Members
		if machine.Running() != marked {
			return // a restart clears the mark
		}
		for _, m := range members {
			if m.Reached {
				stopMarkCheck.On(a.World, seenMark{m.Name, m.ID == marked.ID, m.Stopping})
			}
		}
	},
})
