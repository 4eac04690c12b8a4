package checker

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
)

// Alarm is a report of damage, of a suspicion, of a repair or of a difference.
type Alarm struct {
	// Node is the machine that is blamed, or -1 if that is not known.
	Node   int
	Report string
	// Justified means that the simulator has done damage which explains the report.
	Justified bool
}

// AlarmCheck judges each report of damage.
var AlarmCheck = feature.NewCheck(feature.Check[Alarm]{
	Name: "false-alarm", Promise: 11, Rule: "only a damaged node is blamed or repaired",
	Holds: func(e Alarm) bool { return e.Justified }, Sound: Alarm{Justified: true}, Broken: Alarm{Report: "a repair"},
})

// MaySuspect reports whether a sound node may see other contents than its own now. It meets the patch of a damaged leader
// whenever it catches up or replays its log.
func MaySuspect(w *world.World) bool {
	return w.HasInjury(func(i *world.Injury) bool { return i.IsContents() && (i.IsRecent() || i.HasOtherSuspects()) })
}

// repairCounts has the last sample of Integrity.RepairCount for each process.
type repairCounts struct{ sync.Map }

// checkAlarms checks a sample of a node, in any kind of plan.
func checkAlarms(w *world.World, l *world.Process, s node.Integrity) {
	p := l.Machine
	if d := s.Damage; d != nil {
		AlarmCheck.On(w, Alarm{p.Index, fmt.Sprintf("%+v", *d), p.MayHaveDamage() || d.Kind == "suspected" && MaySuspect(w)})
	}
	if before, sampled := world.StateOf[repairCounts](w).Swap(l, s.RepairCount); s.RepairCount > 0 && before != s.RepairCount {
		isWrite := s.Repairs[len(s.Repairs)-1].Damage.Kind == "suspected" && MaySuspect(w)
		wasDamaged := w.HasInjury(func(i *world.Injury) bool { return i.MayAffect(p) })
		AlarmCheck.On(w, Alarm{p.Index, fmt.Sprintf("%+v", s.Repairs), p.MayHaveDamage() || isWrite || !sampled && wasDamaged})
	}
	CheckComparison(w, l, s.Comparison)
}

// CheckComparison checks that a comparison, which may be nil, names no running node with the right contents. It may be old.
func CheckComparison(w *world.World, from *world.Process, c *node.Comparison) {
	if c == nil {
		return
	}
	for _, d := range c.Differences {
		report := fmt.Sprintf("n%d says: %v", from.Machine.Index, d)
		AlarmCheck.On(w, Alarm{-1, report, w.HasInjury((*world.Injury).IsContents)})
		for _, p := range w.Machines {
			if l := p.Running(); l != nil && slices.Contains(d.Members, l.Status().Name) {
				isWrong := w.HasInjury(func(i *world.Injury) bool { return i.IsContents() && i.MayAffect(p) })
				AlarmCheck.On(w, Alarm{p.Index, report, isWrong})
			}
		}
	}
}

// alarmTexts has parts of the messages that nodes log about damage.
var alarmTexts = []string{"of this node is damaged", "damage was repaired", "did not fit the state", "members differ"}

// CheckLoggedAlarm finds alarms that are too brief for a sample, and alarms of nodes that are not sampled.
func CheckLoggedAlarm(w *world.World, r slog.Record) {
	if slices.ContainsFunc(alarmTexts, func(part string) bool { return strings.Contains(r.Message, part) }) {
		AlarmCheck.On(w, Alarm{-1, r.Message, w.HasInjury((*world.Injury).IsRecent) || MaySuspect(w)})
	}
}

// Every run ends with a verification, when all damage has been repaired.
var _ = feature.Register(feature.Feature{
	Name: "verified", Class: feature.ClassChecker,
	Verify: func(a *feature.Actor) {
		a.Insist("verify the cluster", func() error {
			return a.OnNode(func(n *node.Node) error {
				v, err := n.Verify(a.Ctx)
				if err != nil {
					return err
				}
				hasFound := func(m node.VerifiedMember) bool { return len(m.Found) > 0 }
				if slices.ContainsFunc(v.Members, hasFound) || v.Comparison != nil && len(v.Comparison.Differences) > 0 {
					AlarmCheck.On(a.World, Alarm{Node: -1, Report: "the last Verify finds: " + v.Err().Error()})
				}
				return v.Err()
			})
		})
	},
})
