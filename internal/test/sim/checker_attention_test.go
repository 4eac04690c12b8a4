package sim_test

import (
	"slices"
	"time"

	"github.com/quorate/quorate/node"
)

// lastingConcerns is what a node lists without a cause, some time after the last fault.
type lastingConcerns struct {
	Items []node.Concern
	After time.Duration
}

var attentionCheck = NewCheck(Check[lastingConcerns]{
	Name: "attention", Promise: 8, Rule: "each item that needs attention ends after its cause",
	Holds: func(e lastingConcerns) bool { return len(e.Items) == 0 || e.After <= BackgroundMax },
	Sound: lastingConcerns{After: time.Hour}, Broken: lastingConcerns{[]node.Concern{{Kind: "no_leader"}}, time.Hour},
})

var _ = Register(Feature{
	Name: "attention", Class: ClassChecker,
	Verify: func(a *Actor) {
		for began := a.Now(); a.Ctx.Err() == nil; a.Sleep(time.Second) {
			l := Pick(a.Random, a.Survivors()...).Running()
			if l == nil {
				return // the check of liveness reports that
			}
			items := slices.DeleteFunc(l.Node.Status(a.Ctx).Attention, func(c node.Concern) bool { return outlastsFaults(a.World, c) })
			if len(items) == 0 || !attentionCheck.On(a.World, lastingConcerns{items, a.Now() - began}) {
				return
			}
		}
	},
})

// outlastsFaults reports whether the cause of an item may remain when the faults have ended.
func outlastsFaults(w *World, c node.Concern) bool {
	switch c.Kind {
	case "disk_low", "upgrade_due": // settings of the plan
		return true
	case "clocks_apart", "backup_late", "backup_log_late": // nobody corrects the clocks
		return true
	case "member_unreached":
		return len(w.Survivors()) < len(w.Machines)
	case "repaired", "damage", "members_differ": // the checks of damage have their own time limits
		return w.HasInjury(func(*Injury) bool { return true })
	}
	return false
}
