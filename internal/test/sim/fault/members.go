package fault

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// removedMachine is why a machine does not run that was removed and stays away.
const removedMachine = "it was removed"

// joinMachine starts a new machine. Half of the time its disk is slow at first.
func joinMachine(w *world.World, f plan.Fault, dice *rand.Rand) {
	for _, p := range w.Machines {
		if p.LeaveSpares() {
			w.Stats.CountFault(plan.Join)
			p.Exclusive(p.Start)
			if dice.IntN(2) == 0 {
				slowDownDisk(w, f, p, dice)
			}
			return
		}
	}
}

// removeMember removes a member through any node. Half of the time its machine stays away, and
// otherwise it joins again.
func removeMember(w *world.World, f plan.Fault, p *world.Machine, dice *rand.Rand) {
	if !w.LockMembers() {
		return
	}
	defer w.UnlockMembers()
	l := p.Running()
	if l == nil {
		return
	}
	c, _ := w.NewestConfiguration()
	if !c.Has(l.ID) || slices.Equal(c.Voters, []string{l.ID}) || !w.MayShrink(c) {
		return
	}
	// If the disk was lost, an earlier node of the machine may be a member until this one replaces it.
	stays := dice.IntN(2) == 0 && len(w.Survivors()) > 2 && w.NodesIn(c, p) == 1
	dead := dice.IntN(3) == 0
	if dead {
		p.Exclusive(func() { p.CloseNode(2 * time.Second) })
	}
	var through *world.Process
	for _, i := range dice.Perm(len(w.Machines)) {
		if q := w.Machines[i].Running(); q != nil {
			through = q
		}
	}
	if through == nil {
		return
	}
	w.Stats.CountFault(plan.Remove)
	earlier := w.SetRequested(l.ID, true)
	ctx, cancel := context.WithTimeout(w.FaultsDone, removeMax)
	defer cancel()
	err := through.Node.RemoveMember(ctx, l.ID)
	if through.Ended.Load() && !through.Closing.Load() { // the last voter can still commit on the disk that a power failure has replaced
		err = retry.Unknown("the node has lost power before its answer")
	}
	w.LogEvent("n%d (%s) is removed through n%d, dead %v, stays away %v: %v", p.Index, l.ID, through.Machine.Index, dead, stays, err)
	if err != nil && !quorate.OutcomeUnknown(err) {
		w.SetRequested(l.ID, earlier) // CheckMembership checks that this request never takes effect
	}
	if err == nil && !w.WasRemoved(l.ID) {
		w.Fail("members", "n%d (%s) was removed, and is still a member", p.Index, l.ID)
	}
	if err == nil && stays {
		stayAway(p, l)
	}
	world.Sleep(w.FaultsDone, f.For)
	p.Exclusive(p.Start)
}

// removeMax is how long a removal may take.
const removeMax = 10 * time.Second

// stayAway keeps a removed machine from joining again. Its node must stop by itself.
func stayAway(p *world.Machine, l *world.Process) {
	w := p.World
	p.Exclusive(func() { p.KeepOut(l, removedMachine) })
	w.Faults.Go(func() {
		select {
		case <-l.Node.Done():
			return
		case <-w.FaultsDone.Done():
		}
		select {
		case <-l.Node.Done():
		case <-time.After(plan.RecoverMax):
			w.Fail("members", "n%d (%s) was removed, and still runs %v after the last fault", p.Index, l.ID, plan.RecoverMax)
		}
	})
}

// moveMachines gives other addresses to machines: a new one, those of each other, or new ones to all.
func moveMachines(w *world.World, p *world.Machine, dice *rand.Rand) {
	moving := []*world.Machine{p}
	other := w.Machines[dice.IntN(len(w.Machines))]
	switch n := dice.IntN(4); {
	case n == 0:
		moving = w.Machines
	case n < 3 && other != p:
		moving = append(moving, other)
	}
	// All get their locks in one order.
	for _, q := range w.Machines {
		if slices.Contains(moving, q) {
			q.StartStop <- struct{}{}
		}
	}
	w.Stats.CountFault(plan.Move)
	began := w.Now()
	for _, q := range moving {
		q.CloseNode(time.Second)
	}
	w.ChangeAddresses(moving)
	for _, q := range moving {
		w.LogEvent("n%d is at %s now", q.Index, q.Address)
		q.Start()
		<-q.StartStop
	}
	w.OutageTime.Add(int64(w.Now() - began + time.Minute))
}

// awaitStandby keeps a voter away long enough for a standby to take its place, unless other faults or stalling
// links prevent that. What it does when it is back is checked like all removed nodes. One voter is away at a time:
// if all restarted before there is a leader again, no node would know how long that took, and keys would expire late.
func awaitStandby(w *world.World, f plan.Fault, p *world.Machine, dice *rand.Rand) {
	if !w.TryLockMembers() {
		return
	}
	defer w.UnlockMembers()
	c, _ := w.NewestConfiguration()
	l := p.Running()
	for _, i := range dice.Perm(len(w.Machines)) {
		if l == nil || !slices.Contains(c.Voters, l.ID) {
			p = w.Machines[i]
			l = p.Running()
		}
	}
	if l == nil || !slices.Contains(c.Voters, l.ID) || len(c.Learners) == 0 {
		return
	}
	w.Stats.CountFault(plan.Standby)
	w.LogEvent("n%d (%s) is away, so that a standby takes its place", p.Index, l.ID)
	if dice.IntN(2) == 0 {
		ways := cutLinks(w, plan.Isolate, p.Index, dice)
		w.Cut(ways, 1)
		world.Sleep(w.FaultsDone, f.For)
		w.Cut(ways, -1)
	} else {
		restartNode(w, plan.Fault{Kind: plan.Kill, For: f.For}, p, dice)
	}
	if w.WasRemoved(l.ID) {
		w.LogEvent("n%d (%s) %s", p.Index, l.ID, ReplacedByStandby)
	}
}

// ReplacedByStandby ends the event that is logged when a standby has taken the place of a voter.
const ReplacedByStandby = "was replaced by a standby"
