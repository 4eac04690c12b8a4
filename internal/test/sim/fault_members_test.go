package sim_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
)

// removedMachine is why a machine does not run that was removed and stays away.
const removedMachine = "it was removed"

// joinMachine starts a new machine. Half of the time its disk is slow at first.
func joinMachine(w *simulation, f fault, dice *rand.Rand) {
	for _, p := range w.machines {
		if p.leaveSpares() {
			w.stats.countFault(join)
			p.exclusive(p.start)
			if dice.IntN(2) == 0 {
				slowDownDisk(w, f, p, dice)
			}
			return
		}
	}
}

// removeMember removes a member through any node. Half of the time its machine stays away, and
// otherwise it joins again.
func removeMember(w *simulation, f fault, p *machine, dice *rand.Rand) {
	if !w.lockMembers() {
		return
	}
	defer w.unlockMembers()
	l := p.running()
	if l == nil {
		return
	}
	c, _ := w.newestConfiguration()
	if !c.has(l.id) || slices.Equal(c.voters, []string{l.id}) || !w.mayShrink(c) {
		return
	}
	// If the disk was lost, an earlier node of the machine may be a member until this one replaces it.
	stays := dice.IntN(2) == 0 && len(w.survivors()) > 2 && w.nodesIn(c, p) == 1
	dead := dice.IntN(3) == 0
	if dead {
		p.exclusive(func() { p.closeNode(2 * time.Second) })
	}
	var through *process
	for _, i := range dice.Perm(len(w.machines)) {
		if q := w.machines[i].running(); q != nil {
			through = q
		}
	}
	if through == nil {
		return
	}
	w.stats.countFault(remove)
	earlier := w.setRequested(l.id, true)
	ctx, cancel := context.WithTimeout(w.faultsDone, removeMax)
	defer cancel()
	err := through.node.RemoveMember(ctx, l.id)
	if through.ended.Load() && !through.closing.Load() { // the last voter can still commit on the disk that a power failure has replaced
		err = retry.Unknown("the node has lost power before its answer")
	}
	w.logEvent("n%d (%s) is removed through n%d, dead %v, stays away %v: %v", p.index, l.id, through.machine.index, dead, stays, err)
	if err != nil && !quorate.OutcomeUnknown(err) {
		w.setRequested(l.id, earlier) // checkMembership checks that this request never takes effect
	}
	if err == nil && !w.wasRemoved(l.id) {
		w.fail("members", "n%d (%s) was removed, and is still a member", p.index, l.id)
	}
	if err == nil && stays {
		stayAway(p, l)
	}
	sleep(w.faultsDone, f.For)
	p.exclusive(p.start)
}

// removeMax is how long a removal may take.
const removeMax = 10 * time.Second

// stayAway keeps a removed machine from joining again. Its node must stop by itself.
func stayAway(p *machine, l *process) {
	w := p.sim
	p.exclusive(func() { p.keepOut(l, removedMachine) })
	w.faults.Go(func() {
		select {
		case <-l.node.Done():
			return
		case <-w.faultsDone.Done():
		}
		select {
		case <-l.node.Done():
		case <-time.After(recoverMax):
			w.fail("members", "n%d (%s) was removed, and still runs %v after the last fault", p.index, l.id, recoverMax)
		}
	})
}

// moveMachines gives other addresses to machines: a new one, those of each other, or new ones to all.
func moveMachines(w *simulation, p *machine, dice *rand.Rand) {
	moving := []*machine{p}
	other := w.machines[dice.IntN(len(w.machines))]
	switch n := dice.IntN(4); {
	case n == 0:
		moving = w.machines
	case n < 3 && other != p:
		moving = append(moving, other)
	}
	// All get their locks in one order.
	for _, q := range w.machines {
		if slices.Contains(moving, q) {
			q.startStop <- struct{}{}
		}
	}
	w.stats.countFault(move)
	began := w.now()
	for _, q := range moving {
		q.closeNode(time.Second)
	}
	w.changeAddresses(moving)
	for _, q := range moving {
		w.logEvent("n%d is at %s now", q.index, q.address)
		q.start()
		<-q.startStop
	}
	w.outageTime.Add(int64(w.now() - began + time.Minute))
}

// awaitStandby keeps a voter away long enough for a standby to take its place, unless other faults or stalling
// links prevent that. What it does when it is back is checked like all removed nodes. One voter is away at a time:
// if all restarted before there is a leader again, no node would know how long that took, and keys would expire late.
func awaitStandby(w *simulation, f fault, p *machine, dice *rand.Rand) {
	if !w.tryLockMembers() {
		return
	}
	defer w.unlockMembers()
	c, _ := w.newestConfiguration()
	l := p.running()
	for _, i := range dice.Perm(len(w.machines)) {
		if l == nil || !slices.Contains(c.voters, l.id) {
			p = w.machines[i]
			l = p.running()
		}
	}
	if l == nil || !slices.Contains(c.voters, l.id) || len(c.learners) == 0 {
		return
	}
	w.stats.countFault(standby)
	w.logEvent("n%d (%s) is away, so that a standby takes its place", p.index, l.id)
	if dice.IntN(2) == 0 {
		ways := cutLinks(w, isolate, p.index, dice)
		w.cut(ways, 1)
		sleep(w.faultsDone, f.For)
		w.cut(ways, -1)
	} else {
		restartNode(w, fault{Kind: kill, For: f.For}, p, dice)
	}
	if w.wasRemoved(l.id) {
		w.logEvent("n%d (%s) %s", p.index, l.id, replacedByStandby)
	}
}

const replacedByStandby = "was replaced by a standby"
