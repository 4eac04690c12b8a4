package raftgroup

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/replication/transport"
)

// This file decides who should lead. It does no I/O and reads no clock.

// All these times are in election timeouts.
const (
	// settledTimeouts is how long a member must be healthy before its priority counts.
	settledTimeouts = 10
	// A former leader is passed over for memberCooldownMin, and twice as long after each further loss.
	memberCooldownMin = 30
	// A reason that returns after a handover waits for degradedCooldownMin or plannedCooldownMin, and twice as long after
	// each further handover. The latter is shorter than the default deadline of the calls that wait.
	degradedCooldownMin = 4
	plannedCooldownMin  = 2
	cooldownMax         = 960
	// helpedTimeouts is how long a reason must stay away after its cooldown, for a handover to have helped.
	helpedTimeouts = 20
)

// claim is a reason to hand over, with the members that would satisfy it. If it names none, any voter would.
type claim struct {
	reason Reason
	to     []transport.NodeID
}

// voterState is another voter, as the leader sees it.
type voterState struct {
	id        transport.NodeID
	priority  int64
	condition condition
	// healthy is true if the voter says that it can serve, and healthyFor is for how long it has said so.
	healthy    bool
	healthyFor time.Duration
	// failing is true if appends to the voter fail, and slow if it needs long to store them.
	failing, slow bool
	stored        uint64
}

// situation is everything that a decision depends on.
type situation struct {
	now     time.Time
	timeout time.Duration // the election timeout
	// priority and condition are the leader's.
	priority  int64
	condition condition
	voters    []voterState
	// snapshotting is true while the leader sends a snapshot, which a handover would cancel.
	snapshotting bool
	// claims are in any order. ReasonPriority and ReasonDamaged need none.
	claims []claim
	// newerUsed is when an operation was last called that an earlier leader did not know.
	newerUsed time.Time
	// retryAt has the time from which each reason is tried again, if its last attempt found no successor.
	retryAt [reasonCount]time.Time
	history leaderHistory
}

// decide returns the claim of the highest rank that is due, with its candidates in the order of preference.
func decide(s situation) (decided claim, due bool) {
	claims := append(slices.Clone(s.claims), claim{reason: ReasonPriority}, claim{reason: ReasonDamaged})
	slices.SortStableFunc(claims, func(a, b claim) int { return cmp.Compare(b.reason, a.reason) })
	for _, c := range claims {
		if !c.reason.requested() && (s.now.Before(s.retryAt[c.reason]) || s.coolsDown(c.reason)) {
			continue
		}
		candidates := slices.DeleteFunc(slices.Clone(s.voters), func(v voterState) bool { return !s.suits(c, v) })
		if len(candidates) == 0 || !s.isFeasible(c.reason, candidates) {
			continue
		}
		slices.SortStableFunc(candidates, func(a, b voterState) int { return s.prefer(c.reason, b, a) })
		decided.reason = c.reason
		for _, v := range candidates {
			decided.to = append(decided.to, v.id)
		}
		return decided, true
	}
	return claim{}, false
}

// coolsDown reports whether a reason must wait because of earlier handovers, by whichever leader.
func (s situation) coolsDown(reason Reason) bool {
	past := s.history.handovers[reason]
	wait := reason.cooldown(past.count, s.timeout)
	switch {
	case reason == ReasonMigration && min(s.now.Sub(s.newerUsed), s.now.Sub(s.history.handovers[ReasonUnknownOperation].at)) < wait:
		return true // the older release would hand back immediately
	case reason == ReasonPriority:
		return false // each member has its own cooldown
	case reason == ReasonDamaged && s.condition == unusable:
		return false // this node serves no call
	case s.history.lastHandover < reason:
		return false // of two reasons that undo each other, only the lower one waits
	}
	return s.now.Sub(past.at) < wait
}

// cooldown returns how long a reason waits after a number of handovers in a row.
func (r Reason) cooldown(handovers int, timeout time.Duration) time.Duration {
	least := plannedCooldownMin * timeout
	if r.degraded() {
		least = degradedCooldownMin * timeout
	}
	return backoff.Schedule{Min: least, Max: cooldownMax * timeout}.After(handovers)
}

// suits reports whether a voter is a candidate for a claim.
func (s situation) suits(c claim, v voterState) bool {
	record := s.history.members[v.id]
	switch {
	case len(c.to) > 0 && !slices.Contains(c.to, v.id):
		return false
	case c.reason == ReasonDamaged:
		return v.condition < s.condition && !v.failing
	case v.condition > s.condition && !c.reason.requested():
		return false // it would hand back
	case c.reason.degraded():
		return true // what this node knows of the voter may be its own fault, so the probe decides
	case v.failing:
		return c.reason.requested() && slices.ContainsFunc(s.claims, func(other claim) bool { return other.reason == ReasonNotCommitting })
	case c.reason >= ReasonDiskSpace:
		return true
	case c.reason == ReasonPriority:
		// Members that became healthy together say so up to a check-in apart. The first must not win for that.
		return v.priority > s.priority && v.healthyFor >= (settledTimeouts-1)*s.timeout && !s.priorityCoolsDown(record)
	}
	// Calls wait for these reasons, so a member that comes and goes is passed over only until it has settled.
	unsettled := record.outages.count > 1 && record.outages.coolsDown(s.now, s.timeout) && v.healthyFor < settledTimeouts*s.timeout
	return !unsettled && !record.degradations.coolsDown(s.now, s.timeout)
}

// priorityCoolsDown reports whether the priority of a former leader does not count yet. Members that were replaced because
// of their release wait for each other, or each would take its own turn at being replaced again.
func (s situation) priorityCoolsDown(record memberRecord) bool {
	if record.lastLoss == ReasonUnknownOperation || record.lastLoss == ReasonMigration {
		for _, other := range s.history.members {
			if other.lastLoss == record.lastLoss && other.losses.coolsDown(s.now, s.timeout) {
				return true
			}
		}
	}
	return record.losses.coolsDown(s.now, s.timeout)
}

// isFeasible reports whether the cluster as a whole allows a handover to some candidates.
func (s situation) isFeasible(reason Reason, candidates []voterState) bool {
	majority := (len(s.voters)+1)/2 + 1
	switch {
	case reason.degraded() || reason == ReasonLowBandwidth:
		return len(s.voters) >= majority
	case reason == ReasonDiskSpace: // this node stores no more entries afterwards
		return len(slices.DeleteFunc(slices.Clone(candidates), func(v voterState) bool { return !v.healthy })) >= majority
	case reason == ReasonPriority:
		return !s.snapshotting && slices.ContainsFunc(candidates, func(v voterState) bool { return v.healthyFor >= settledTimeouts*s.timeout })
	}
	return true
}

// prefer is above 0 if a is the better successor.
func (s situation) prefer(reason Reason, a, b voterState) int {
	merit := func(v voterState) int {
		switch record := s.history.members[v.id]; {
		case !v.healthy:
			return 0
		case v.slow, reason == ReasonUnknownOperation && record.lastLoss == reason: // it may still have that release
			return 1
		case record.losses.coolsDown(s.now, s.timeout):
			return 2
		}
		return 3
	}
	return cmp.Or(cmp.Compare(b.condition, a.condition), cmp.Compare(merit(a), merit(b)), cmp.Compare(a.priority, b.priority), cmp.Compare(a.stored, b.stored))
}
