package sim_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/node"
)

// alarm is a report of damage, of a suspicion, of a repair or of a difference.
type alarm struct {
	// Node is the machine that is blamed, or -1 if that is not known.
	Node   int
	Report string
	// Justified means that the simulator has done damage which explains the report.
	Justified bool
}

var alarmCheck = newCheck(check[alarm]{
	name: "false-alarm", promise: 11, rule: "only a damaged node is blamed or repaired",
	holds: func(e alarm) bool { return e.Justified }, sound: alarm{Justified: true}, broken: alarm{Report: "a repair"},
})

// maySuspect reports whether a sound node may have seen other contents than its own.
func maySuspect(w *simulation) bool { return w.hasInjury((*injury).isContents) }

// checkAlarms checks a sample of a node, in any kind of plan.
func checkAlarms(w *simulation, l *process, s node.Integrity) {
	p := l.machine
	if d := s.Damage; d != nil {
		alarmCheck.on(w, alarm{p.index, fmt.Sprintf("%+v", *d), p.mayHaveDamage() || d.Kind == "suspected" && maySuspect(w)})
	}
	if s.RepairCount > 0 && !p.mayHaveDamage() {
		alarmCheck.on(w, alarm{Node: p.index, Report: fmt.Sprintf("%+v", s.Repairs)})
	}
	checkComparison(w, l, s.Comparison)
}

// checkComparison checks that a comparison, which may be nil, names no running node with the right contents.
func checkComparison(w *simulation, from *process, c *node.Comparison) {
	if c == nil {
		return
	}
	for _, d := range c.Differences {
		report := fmt.Sprintf("n%d says: %v", from.machine.index, d)
		alarmCheck.on(w, alarm{-1, report, maySuspect(w)})
		for _, p := range w.machines {
			if l := p.running(); l != nil && slices.Contains(d.Members, l.status().Name) {
				isWrong := w.hasInjury(func(i *injury) bool { return i.machine == p && i.isContents() })
				alarmCheck.on(w, alarm{p.index, report, isWrong || w.hasSpread()})
			}
		}
	}
}

// alarmTexts has parts of the messages that nodes log about damage.
var alarmTexts = []string{"of this node is damaged", "damage was repaired", "did not fit the state", "members differ"}

// checkLoggedAlarms finds alarms that were too brief for a sample, and alarms of nodes that are not sampled. It is called
// after the run.
func checkLoggedAlarms(w *simulation) {
	injured := w.hasInjury(func(*injury) bool { return true })
	for message := range w.logged.Range {
		if text := message.(string); slices.ContainsFunc(alarmTexts, func(part string) bool { return strings.Contains(text, part) }) {
			alarmCheck.on(w, alarm{-1, text, injured})
		}
	}
}

// Every run ends with a verification, when all damage has been repaired.
var _ = register(feature{
	name: "verified", class: classChecker,
	verify: func(a *actor) {
		a.insist("verify the cluster", func() error {
			return a.onNode(func(n *node.Node) error {
				v, err := n.Verify(a.ctx)
				if err != nil {
					return err
				}
				hasFound := func(m node.VerifiedMember) bool { return len(m.Found) > 0 }
				if slices.ContainsFunc(v.Members, hasFound) || v.Comparison != nil && len(v.Comparison.Differences) > 0 {
					alarmCheck.on(a.simulation, alarm{Node: -1, Report: "the last Verify finds: " + v.Err().Error()})
				}
				return v.Err()
			})
		})
	},
})
