package checker

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
)

// soundVoters follows for how long one node has led voters without any fault. Unlike Observation.Calm, it ignores all that
// happens to observers.
type soundVoters struct {
	since time.Duration
	last  *world.Observation
	// unbroken is for how long they had been sound at the last observation, unless the newest has a fault of a voter.
	unbroken time.Duration
}

// observe takes the next observation, and returns for how long the voters have been sound.
func (v *soundVoters) observe(w *world.World, o *world.Observation) time.Duration {
	last := v.last
	v.last, v.unbroken = o, 0
	if last != nil && votersAreSound(w, last, o) {
		v.unbroken = last.Now - v.since
		if o.Leader != nil && o.Leader == last.Leader && o.Term == last.Term {
			return o.Now - v.since
		}
	}
	v.since = o.Now
	return 0
}

// votersAreSound reports whether the same voters have run without a fault between two observations.
func votersAreSound(w *world.World, last, o *world.Observation) bool {
	members, _ := w.NewestConfiguration()
	for i, l := range o.Processes {
		if o.Voters.Has(i) && l != last.Processes[i] {
			return false
		}
	}
	return o.Now > plan.FormingTime && !w.Restored.Load() && o.Disturbed < last.Now && o.Busy <= last.Busy && o.Voters == last.Voters &&
		o.Healthy.Len() == len(members.Voters) && o.Stalled&o.Voters == 0 && o.IsConnected(o.Voters)
}

// harm is what has gone wrong among voters that have had no fault for some time.
type harm struct {
	Symptoms []string
	SoundFor time.Duration
}

// settleTime is how long voters may suffer from an earlier fault of their own: raft's longest pause, and an election.
const settleTime = 15 * time.Second

var harmCheck = feature.NewCheck(feature.Check[harm]{
	Name: "observer-harm", Promise: 8, Rule: "whatever happens to observers, the voters keep their leader, stay healthy and commit promptly",
	Holds: func(e harm) bool { return len(e.Symptoms) == 0 || e.SoundFor <= settleTime },
	Sound: harm{[]string{"an election"}, time.Second}, Broken: harm{[]string{"an election"}, time.Minute},
})

// votersSoundFor is the newest result of soundVoters.observe.
type votersSoundFor struct{ atomic.Int64 }

var _ = feature.Register(feature.Feature{Name: "observer-harm", Class: feature.ClassChecker, Observe: withObservers(observeHarm), Run: askVoters})

func observeHarm(w *world.World) func(*world.Observation) {
	var voters soundVoters
	return func(o *world.Observation) {
		soundFor := voters.observe(w, o)
		world.StateOf[votersSoundFor](w).Store(int64(soundFor))
		var symptoms []string
		if soundFor == 0 {
			symptoms = append(symptoms, "the leader is lost")
		}
		for l, s := range o.Statuses {
			if !o.Voters.Has(l.Machine.Index) {
				continue
			}
			if s.NotReady != "" {
				symptoms = append(symptoms, fmt.Sprintf("n%d is not ready: %s", l.Machine.Index, s.NotReady))
			}
			// A probe may wait for a command that is abandoned.
			if name, since := l.OldestProbe(); since > 0 && o.Now-since > w.Plan.CallTimeout+w.Plan.LatencyMax()+plan.PausesMax {
				symptoms = append(symptoms, fmt.Sprintf("a %s through n%d has waited for %v", name, l.Machine.Index, o.Now-since))
			}
		}
		if len(symptoms) > 0 && voters.unbroken > settleTime && !hasOwnReasonToHandOver(w) {
			harmCheck.On(w, harm{symptoms, voters.unbroken})
		}
	}
}

// hasOwnReasonToHandOver reports whether the leader has just begun a handover for a reason that no observer can give it.
func hasOwnReasonToHandOver(w *world.World) bool {
	return slices.ContainsFunc([]string{
		"another member has a higher priority", "only the older release", "its release does not know", "abandoned calls", "an operator or the program",
	}, func(reason string) bool {
		return w.CountEvents(3*w.Plan.ElectionTimeout, "handing over leadership reason="+reason) > 0
	})
}

// askVoters asks for the whole status, as a monitor does. It must show no trouble of the cluster.
func askVoters(a *feature.Actor) {
	for a.Plan.Observers > 0 && a.Think(3*time.Second) {
		l := draw.Pick(a.Random, a.Machines...).Running()
		if l == nil || !a.Observed().Voters.Has(l.Machine.Index) {
			continue
		}
		began, s := a.Now(), l.Node.Status(a.Ctx)
		members, _ := a.NewestConfiguration()
		var symptoms []string
		for _, c := range s.Attention {
			if slices.Contains(memberTroubles, c.Kind) && slices.ContainsFunc(s.Members, func(m node.Member) bool {
				return m.Name == c.Member && slices.Contains(a.Observers(members), m.ID) && a.StartsToVote(m.ID) == 0
			}) {
				symptoms = append(symptoms, c.Cause)
			}
		}
		if s.Tolerance() != (len(members.Voters)-1)/2 {
			symptoms = append(symptoms, s.Summary)
		}
		a.Sleep(2 * a.Plan.SampleStep()) // until a new fault of a voter was observed
		harmCheck.On(a.World, harm{symptoms, time.Duration(world.StateOf[votersSoundFor](a.World).Load()) - (a.Now() - began)})
	}
}

// memberTroubles has the kinds of attention that an observer must not cause.
var memberTroubles = []string{"member_unreached", "member_not_ready", "member_behind", "disk_full"}
