package action

import (
	"slices"
	"time"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// The operator restarts a voter or a standby with Config.NeverVote. If it keeps its vote, the operator removes the setting again,
// because an empty disk would then cost the cluster a voter. Otherwise the setting stays half of the time.
var _ = feature.Register(feature.Feature{
	Name: "demotions", Class: feature.ClassAction, NodesMin: 2, Needs: "observers",
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		if a.Plan.IsObserver(target.Index) {
			target = a.Machines[f.Target]
		}
		if !demote(a, target, f.For) || a.Random.IntN(2) == 0 || !a.Wait(f.For) || !a.LockMembers() {
			return
		}
		defer a.UnlockMembers()
		if a.DamagedMachines() == 0 && !a.HasOpenCopy() { // the damage of an observer is outside the budget
			setNeverVote(a, target, false)
		}
	},
})

// keptVote is a voter with the setting, in a cluster that has been calm for some time.
type keptVote struct {
	Node int
	// Others counts the other members that vote or could vote.
	Others int
	Calm   time.Duration
}

// demotionMax is how long a calm cluster may take. A leader that has just been elected waits before it hands over.
const demotionMax = 40 * time.Second

var demotionCheck = feature.NewCheck(feature.Check[keptVote]{
	Name: "demotion", Promise: 8, Rule: "a voter that restarts as an observer gives up its vote if three others remain",
	Holds: func(e keptVote) bool { return e.Others < 3 || e.Calm <= demotionMax },
	Sound: keptVote{Others: 2, Calm: time.Hour}, Broken: keptVote{Others: 3, Calm: time.Hour},
})

// demote gives a member the setting, and reports whether it has become an observer within some time.
func demote(a *feature.Actor, p *world.Machine, patience time.Duration) bool {
	if !a.LockMembers() {
		return false
	}
	defer a.UnlockMembers()
	c, _ := a.NewestConfiguration()
	l := p.Running()
	if l == nil || l.NeverVote || !c.Has(l.ID) || a.NodesIn(c, p) > 1 || a.DamagedMachines() != 0 || !a.MayLose(l.ID) {
		return false
	}
	a.Activate()
	setNeverVote(a, p, true)
	for began := a.Now(); a.Wait(time.Second) && a.Now()-began < patience+5*time.Second; {
		c, changing := a.NewestConfiguration()
		if !changing && !slices.Contains(c.Voters, l.ID) {
			return true
		}
		if o := a.Observed(); o.Full == 0 {
			demotionCheck.On(a.World, keptVote{p.Index, len(c.Voters) + len(a.WithoutObservers(c).Learners) - 1, min(o.Calm(), a.Now()-began)})
		}
	}
	setNeverVote(a, p, false)
	return false
}

func setNeverVote(a *feature.Actor, p *world.Machine, neverVote bool) {
	p.RestartWith(func() {
		a.LogEvent("n%d gets NeverVote %v", p.Index, neverVote)
		p.NeverVote.Store(neverVote)
	})
}
