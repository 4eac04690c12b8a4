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

var attentionCheck = newCheck(check[lastingConcerns]{
	name: "attention", promise: 8, rule: "each item that needs attention ends after its cause",
	holds: func(e lastingConcerns) bool { return len(e.Items) == 0 || e.After <= backgroundMax },
	sound: lastingConcerns{After: time.Hour}, broken: lastingConcerns{[]node.Concern{{Kind: "no_leader"}}, time.Hour},
})

var _ = register(feature{
	name: "attention", class: classChecker,
	verify: func(a *actor) {
		for began := a.now(); a.ctx.Err() == nil; a.sleep(time.Second) {
			l := pick(a.random, a.survivors()...).running()
			if l == nil {
				return // the check of liveness reports that
			}
			items := slices.DeleteFunc(l.node.Status(a.ctx).Attention, func(c node.Concern) bool { return outlastsFaults(a.simulation, c) })
			if len(items) == 0 || !attentionCheck.on(a.simulation, lastingConcerns{items, a.now() - began}) {
				return
			}
		}
	},
})

// outlastsFaults reports whether the cause of an item may remain when the faults have ended.
func outlastsFaults(w *simulation, c node.Concern) bool {
	switch c.Kind {
	case "disk_low", "upgrade_due": // settings of the plan
		return true
	case "clocks_apart", "backup_late", "backup_log_late": // nobody corrects the clocks
		return true
	case "member_unreached":
		return len(w.survivors()) < len(w.machines)
	case "repaired", "damage", "members_differ": // the checks of damage have their own time limits
		return w.hasInjury(func(*injury) bool { return true })
	}
	return false
}
