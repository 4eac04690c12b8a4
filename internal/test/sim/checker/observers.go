package checker

import (
	"slices"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
)

// These checks judge what happens to observers. observers_harm.go judges what they do to the voters.

var _ = feature.Register(feature.Feature{Name: "observer-vote", Class: feature.ClassChecker, Observe: withObservers(observeVotes)})
var _ = feature.Register(feature.Feature{Name: "observer-serves", Class: feature.ClassChecker, Observe: withObservers(observeProbes)})
var _ = feature.Register(feature.Feature{Name: "observer-log", Class: feature.ClassChecker, Observe: withObservers(observeLog)})
var _ = feature.Register(feature.Feature{
	Name: "observer-forgotten", Class: feature.ClassChecker, Observe: withObservers(observeAbsences), Verify: awaitForgetting,
})

// withObservers limits a checker to the plans that have observers.
func withObservers(observe func(*world.World) func(*world.Observation)) func(*world.World) func(*world.Observation) {
	return func(w *world.World) func(*world.Observation) {
		if w.Plan.Observers == 0 {
			return func(*world.Observation) {}
		}
		return observe(w)
	}
}

// observerRole is what an observer has become. It has had the setting in each start since it was seen to be an observer.
type observerRole struct {
	Node         int
	Votes, Leads bool
}

var observerVoteCheck = feature.NewCheck(feature.Check[observerRole]{
	Name: "observer-vote", Promise: 8, Rule: "an observer never gains a vote, and never leads",
	Holds: func(e observerRole) bool { return !e.Votes && !e.Leads }, Broken: observerRole{Votes: true},
})

func observeVotes(w *world.World) func(*world.Observation) {
	// startsToVote has World.StartsToVote of each node when it was last seen to be an observer. A leader may have decided to
	// promote a standby before that restarted with the setting, so such a node is added only in a calm cluster.
	startsToVote := make(map[string]int)
	return func(o *world.Observation) {
		members, changing := w.NewestConfiguration()
		for l, s := range o.Statuses {
			if !l.NeverVote {
				continue
			}
			starts := w.StartsToVote(l.ID)
			votes := slices.Contains(members.Voters, l.ID) || slices.ContainsFunc(s.Members, func(m node.Member) bool { return starts == 0 && m.ID == l.ID && m.Voter })
			if starts == startsToVote[l.ID] {
				observerVoteCheck.On(w, observerRole{l.Machine.Index, votes, s.Role == node.Leader || s.Role == node.Candidate})
			} else if !votes && !changing && o.Calm() > 3*w.Plan.ElectionTimeout {
				startsToVote[l.ID] = starts
			}
		}
	}
}

// waitingProbe is a probe through an observer that has no fault, while the voters have none either.
type waitingProbe struct {
	Node       int
	Probe      string
	For, Limit time.Duration
	NotReady   string
}

var observerServesCheck = feature.NewCheck(feature.Check[waitingProbe]{
	Name: "observer-serves", Promise: 8, Rule: "an observer that has returned serves",
	Holds: func(e waitingProbe) bool { return e.For <= e.Limit }, Sound: waitingProbe{For: 1, Limit: 2}, Broken: waitingProbe{For: 3, Limit: 2},
})

func observeProbes(w *world.World) func(*world.Observation) {
	var voters soundVoters
	var ailed [plan.MachinesMax]time.Duration
	return func(o *world.Observation) {
		soundFor := voters.observe(w, o)
		for i, l := range o.Processes {
			if l == nil || !l.NeverVote || soundFor == 0 || !isWell(w, o, l) {
				ailed[i] = o.Now
			} else if name, since := l.OldestProbe(); since > 0 {
				observerServesCheck.On(w, waitingProbe{i, name, o.Now - max(since, ailed[i]), plan.ServeMax + w.BacklogTime(), o.Statuses[l].NotReady})
			}
		}
	}
}

// isWell reports whether a node has a sound disk, and fast links to all voters.
func isWell(w *world.World, o *world.Observation, l *world.Process) bool {
	p := l.Machine
	_, ails := l.Disk.Ailment()
	return !ails && !o.Stalled.Has(p.Index) && !w.DamagedMachines().Has(p.Index) && p.Lag.Load() == 0 && p.Slowdown.Load() <= 1 &&
		o.IsConnected(o.Voters|1<<p.Index)
}

// keptLog is the log of a leader after a snapshot.
type keptLog struct {
	Leader int
	// First is its oldest entry, and Needed the oldest that a node in contact with it may have needed lately.
	First, Needed, Trailing uint64
}

var observerLogCheck = feature.NewCheck(feature.Check[keptLog]{
	Name: "observer-log", Promise: 7, Rule: "a leader keeps no log for an observer that is away",
	Holds: func(e keptLog) bool { return e.First+e.Trailing >= e.Needed },
	Sound: keptLog{First: 90, Needed: 100, Trailing: 10}, Broken: keptLog{First: 5, Needed: 100, Trailing: 10},
})

// holdMax is how long a leader may keep its log for a member that it has lost: its snapshot fails, or it is silent for 30 s.
const holdMax = 30*time.Second + 2*time.Second

func observeLog(w *world.World) func(*world.Observation) {
	window := holdMax
	if w.Plan.Has("scheduled-backups") {
		window = max(window, backup.LogRetention)
	}
	// needed has, for each recent sample, the shortest log of the nodes that reach the leader. A full disk is no reason to lag.
	type need struct {
		at    time.Duration
		index uint64
	}
	needed := []need{{}}
	var before, last *world.Observation
	return func(o *world.Observation) {
		defer func() { before, last = last, o }()
		if o.Leader == nil || w.Plan.SnapshotEntries == 0 || w.Restored.Load() {
			return
		}
		s, leader := o.Statuses[o.Leader], o.Leader.Machine.Index
		shortest := s.LastIndex
		for l, other := range o.Statuses {
			if i := l.Machine.Index; !w.IsCutOff(i, leader) && !(l.NeverVote && o.Full.Has(i) && o.Slowest == 0 && !o.Stalled.Has(i)) {
				shortest = min(shortest, other.LastIndex)
			}
		}
		needed = append(needed, need{o.Now, shortest})
		for o.Now-needed[1].at > window+time.Second {
			needed = needed[1:]
		}
		// The log is truncated after the snapshot, so a snapshot is judged one sample later.
		if before == nil || before.Leader != o.Leader || before.Statuses[o.Leader].SnapshotIndex == last.Statuses[o.Leader].SnapshotIndex || !o.Healthy.Has(leader) {
			return
		}
		for _, n := range needed {
			shortest = min(shortest, n.index)
		}
		observerLogCheck.On(w, keptLog{leader, s.FirstIndex, min(shortest, last.Statuses[o.Leader].SnapshotIndex), w.Plan.TrailingEntries})
	}
}

// absence is the time for which an observer has been gone or cut off, while one node has led sound voters.
type absence struct {
	ID                string
	For, ReplaceAfter time.Duration
}

// forgetMax is how much later than after node.Config.ReplaceAfter an observer may be forgotten.
const forgetMax = 5 * time.Second

var forgottenCheck = feature.NewCheck(feature.Check[absence]{
	Name: "observer-forgotten", Promise: 7, Rule: "an observer that stays away is forgotten",
	Holds: func(e absence) bool { return e.For <= e.ReplaceAfter+forgetMax },
	Sound: absence{For: time.Minute, ReplaceAfter: time.Minute}, Broken: absence{For: time.Hour, ReplaceAfter: time.Minute},
})

func observeAbsences(w *world.World) func(*world.Observation) {
	var voters soundVoters
	present := make(map[string]time.Duration)
	return func(o *world.Observation) {
		soundFor := voters.observe(w, o)
		members, _ := w.NewestConfiguration()
		for _, id := range w.Observers(members) {
			i := w.MachineOf(id).Index
			l := o.Processes[i]
			if soundFor == 0 || present[id] == 0 || l != nil && l.ID == id && !w.IsCutOff(i, o.Leader.Machine.Index) || w.RanSince(id, o.Now-time.Second) && l == nil {
				present[id] = o.Now
			}
			forgottenCheck.On(w, absence{id, o.Now - present[id], w.Plan.ReplaceAfter})
		}
	}
}

// awaitForgetting lets the run last until observeAbsences has judged the observers that are gone, if the plan forgets them soon.
func awaitForgetting(a *feature.Actor) {
	members, _ := a.NewestConfiguration()
	if len(members.Voters)+len(members.Learners) > len(a.Survivors()) && a.Plan.ReplacesQuickly() {
		a.Sleep(a.Plan.ReplaceAfter + 2*forgetMax)
	}
}
