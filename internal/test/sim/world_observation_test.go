package sim_test

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/node"
)

// observation is one sample of a product plan. It does not change after it has been published.
type observation struct {
	now time.Duration
	condition
	// changed is when the faults last changed, or an event last delayed all calls.
	changed time.Duration
	// disturbed is when such an event ends, or has ended.
	disturbed time.Duration
	// calmSince is since when there has been one leader, no busy link, and no fault other than full disks.
	calmSince time.Duration
	// busy is for how long some link has been busy since changed.
	busy time.Duration
	// leader leads the highest term that has had a leader; nil if that node no longer leads.
	leader   *process
	term     uint64
	statuses map[*process]node.Status
	// unsourced is the result of withoutSoundSource. These followers are neither able nor healthy.
	unsourced machineSet
}

// calm returns for how long the cluster has been calm.
func (o *observation) calm() time.Duration { return o.now - o.calmSince }

// observed returns the newest observation.
func (w *simulation) observed() *observation {
	return cmp.Or(stateOf[atomic.Pointer[observation]](w).Load(), new(observation))
}

// observe turns a sample into the newest observation, and returns it.
func (w *simulation) observe(statuses map[*process]node.Status) *observation {
	o := w.nextObservation(w.observed(), statuses)
	stateOf[atomic.Pointer[observation]](w).Store(o)
	return o
}

func (w *simulation) nextObservation(last *observation, statuses map[*process]node.Status) *observation {
	o := &observation{now: w.now(), condition: w.condition(), changed: last.changed, calmSince: last.calmSince, term: last.term, statuses: statuses}
	o.disturbed = w.disturbanceEnd()
	for l, s := range statuses {
		if s.Role == node.Leader && s.Term >= o.term {
			o.leader, o.term = l, s.Term
		}
	}
	if o.term != last.term {
		w.logEvent("n%d leads term %d", o.leader.machine.index, o.term)
	}
	o.unsourced = w.withoutSoundSource(o)
	o.able &^= o.unsourced
	o.healthy &^= o.unsourced
	isDisturbed := o.disturbed >= last.now
	isBusy := w.linksAreBusy(o.now - last.now)
	switch {
	case isDisturbed || o.condition != last.condition:
		o.changed = o.now
	case isBusy:
		o.busy = last.busy + o.now - last.now
	default:
		o.busy = last.busy
	}
	if isBusy || isDisturbed || !w.isFaultless(o.condition) || o.leader == nil || o.term != last.term || o.processes != last.processes {
		o.calmSince = o.now
	}
	return o
}

// withoutSoundSource returns the followers that need a snapshot which their leader must not send: it is suspect, and a member
// is missing from the comparison that would decide. See docs/reference/integrity.md#without-a-sound-majority.
func (w *simulation) withoutSoundSource(o *observation) (followers machineSet) {
	leader, others := o.statuses[o.leader], o.condition
	others.damaged, others.slowest = 0, 0
	if d := leader.Integrity.Damage; d == nil || d.Kind != "suspected" || w.isFaultless(others) {
		return 0
	}
	for l, s := range o.statuses {
		if s.LastIndex+1 < leader.FirstIndex {
			followers |= 1 << l.machine.index
		}
	}
	return followers
}

// isFaultless reports whether all nodes run and reach each other, and have no fault other than a full disk.
func (w *simulation) isFaultless(c condition) bool {
	var all machineSet
	for _, p := range w.survivors() {
		if c.processes[p.index] == nil {
			return false
		}
		all |= 1 << p.index
	}
	return c.majority > 0 && c.able.len() >= 2*c.majority-1 && c.slowest == 0 && c.stalled|c.damaged == 0 && c.isConnected(all)
}
