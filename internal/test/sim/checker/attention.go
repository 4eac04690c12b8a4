package checker

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
)

// lastingConcerns is what a node lists without a cause, some time after the last fault.
type lastingConcerns struct {
	Items []node.Concern
	After time.Duration
}

var attentionCheck = feature.NewCheck(feature.Check[lastingConcerns]{
	Name: "attention", Promise: 8, Rule: "each item that needs attention ends after its cause",
	Holds: func(e lastingConcerns) bool { return len(e.Items) == 0 || e.After <= feature.BackgroundMax },
	Sound: lastingConcerns{After: time.Hour}, Broken: lastingConcerns{[]node.Concern{{Kind: "no_leader"}}, time.Hour},
})

var _ = feature.Register(feature.Feature{
	Name: "attention", Class: feature.ClassChecker,
	Verify: func(a *feature.Actor) {
		for began := a.Now(); a.Ctx.Err() == nil; a.Sleep(time.Second) {
			l := draw.Pick(a.Random, a.Survivors()...).Running()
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
func outlastsFaults(w *world.World, c node.Concern) bool {
	switch c.Kind {
	case "disk_low", "upgrade_due": // settings of the plan
		return true
	case "clocks_apart", "backup_late", "backup_log_late": // nobody corrects the clocks
		return true
	case "observer_impaired": // in place of clocks_apart
		return strings.HasPrefix(c.Cause, "the clock of ")
	case "clock_ahead": // it lasts twice as long as the error was large
		return w.Plan.Has("clock-steps") || w.Plan.Has("clocks")
	case "table_omitted": // after a rollback
		table := strings.Fields(c.Cause)[1]
		return slices.ContainsFunc(w.Survivors(), func(m *world.Machine) bool {
			l := m.Running()
			if l == nil {
				return false
			}
			_, declared := bridge.Service(l.Node.Service()).Schema().Tables[table]
			return !declared
		})
	case "member_unreached":
		return len(w.Survivors()) < len(w.Machines)
	case "repaired": // for a day
		return w.HasInjury(func(i *world.Injury) bool {
			return slices.ContainsFunc(w.Survivors(), func(p *world.Machine) bool {
				l := p.Running()
				return (i.MayAffect(p) || i.HasOtherSuspects()) && l != nil && l.Status().Name == c.Member
			})
		})
	}
	return false
}
