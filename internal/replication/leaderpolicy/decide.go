// Package leaderpolicy decides when a leader hands over, and to whom. It does no I/O, and Decide reads no clock. Package
// raftgroup collects the Situation and carries out the decision.
//
// The claim with the highest rank in reason.go decides. The cooldown is the least time between two handovers for one reason, in
// election timeouts. It doubles while the reason keeps returning, whichever node leads.
//
//	reason                             successor                                            cooldown
//	shutdown, operator                 the named voter, or the healthiest, then by priority none
//	comparing                          a voter that has compared its indexes                2
//	damaged                            a voter in a better condition                        2; none if the state is unusable
//	not committing, slow disk or links a voter that is four times faster                    4
//	disk space                         a voter with space, if a majority has space          2
//	low bandwidth                      a voter that can send four times as much             2
//	abandoned calls                    any voter                                            2
//	unknown operation                  the voter that forwarded the call, or that knows it  2
//	migration                          a voter with the older release                       2
//	priority                           the voter with the highest priority                  30 for each former leader
//
// A voter that was recently slow, or has repeatedly failed as the leader, is passed over for a while. A leader that commits stays
// even if its followers cannot forward calls; those followers are not ready. Calls of new operations during a rollout delay the
// handover for a migration, and so the writes to its table.
//
// To add a reason, give it a rank and a name in reason.go, and call raftgroup.Group.Suggest for as long as it lasts.
package leaderpolicy

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/replication/transport"
)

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

// Claim is a reason to hand over, with the members that would satisfy it. If it names none, any voter would.
type Claim struct {
	Reason Reason
	To     []transport.NodeID
}

// Voter is another voter, as the leader sees it.
type Voter struct {
	ID        transport.NodeID
	Priority  int64
	Condition Condition
	// Healthy is true if the voter says that it can serve, and HealthyFor is for how long it has said so.
	Healthy    bool
	HealthyFor time.Duration
	// Failing is true if appends to the voter fail, and Slow if it needs long to store them.
	Failing, Slow bool
	Stored        uint64
}

// Situation is everything that a decision depends on.
type Situation struct {
	Now     time.Time
	Timeout time.Duration // the election timeout
	// Priority and Condition are the leader's.
	Priority  int64
	Condition Condition
	Voters    []Voter
	// Snapshotting is true while the leader sends a snapshot, which a handover would cancel. An attempt after a failed one does
	// not count, since the attempts may never end.
	Snapshotting bool
	// Claims are in any order. ReasonPriority, ReasonComparing and ReasonDamaged need none.
	Claims []Claim
	// NewerUsed is when an operation was last called that an earlier leader did not know.
	NewerUsed time.Time
	Attempts  Attempts
	History   History
}

// Decide returns the claim of the highest rank that is due, with its candidates in the order of preference.
func Decide(s Situation) (decided Claim, due bool) {
	claims := append(slices.Clone(s.Claims), Claim{Reason: ReasonPriority}, Claim{Reason: ReasonComparing}, Claim{Reason: ReasonDamaged})
	sorting.Stable(claims, func(a, b Claim) int { return cmp.Compare(b.Reason, a.Reason) })
	for _, c := range claims {
		if !c.Reason.Requested() && (s.Now.Before(s.Attempts.retryAt[c.Reason]) || s.coolsDown(c.Reason)) {
			continue
		}
		candidates := slices.DeleteFunc(slices.Clone(s.Voters), func(v Voter) bool { return !s.suits(c, v) })
		if len(candidates) == 0 || !s.isFeasible(c.Reason, candidates) {
			continue
		}
		sorting.Stable(candidates, func(a, b Voter) int { return s.prefer(c.Reason, b, a) })
		decided.Reason = c.Reason
		for _, v := range candidates {
			decided.To = append(decided.To, v.ID)
		}
		return decided, true
	}
	return Claim{}, false
}

// coolsDown reports whether a reason must wait because of earlier handovers, by whichever leader.
func (s Situation) coolsDown(reason Reason) bool {
	past := s.History.handovers[reason]
	wait := reason.cooldown(past.count, s.Timeout)
	switch {
	case reason == ReasonMigration && min(s.Now.Sub(s.NewerUsed), s.Now.Sub(s.History.handovers[ReasonUnknownOperation].at)) < wait:
		return true // the older release would hand back immediately
	case reason == ReasonPriority:
		return false // each member has its own cooldown
	case reason == ReasonDamaged && s.Condition == Unusable:
		return false // this node serves no call
	case s.History.lastHandover < reason:
		return false // of two reasons that undo each other, only the lower one waits
	}
	return s.Now.Sub(past.at) < wait
}

// cooldown returns how long a reason waits after a number of handovers in a row.
func (r Reason) cooldown(handovers int, timeout time.Duration) time.Duration {
	least := plannedCooldownMin * timeout
	if r.Degraded() {
		least = degradedCooldownMin * timeout
	}
	return backoff.Schedule{Min: least, Max: cooldownMax * timeout}.After(handovers)
}

// suits reports whether a voter is a candidate for a claim.
func (s Situation) suits(c Claim, v Voter) bool {
	record := s.History.members[v.ID]
	switch {
	case len(c.To) > 0 && !slices.Contains(c.To, v.ID):
		return false
	case c.Reason == ReasonDamaged:
		return max(v.Condition, Comparing) < s.Condition && !v.Failing
	case c.Reason == ReasonComparing:
		return s.Condition == Comparing && v.Condition == Sound && v.Healthy && !v.Failing
	case v.Condition > s.Condition && !c.Reason.Requested():
		return false // it would hand back
	case c.Reason.Degraded():
		return true // what this node knows of the voter may be its own fault, so the probe decides
	case v.Failing:
		return c.Reason.Requested() && slices.ContainsFunc(s.Claims, func(other Claim) bool { return other.Reason == ReasonNotCommitting })
	case c.Reason >= ReasonDiskSpace:
		return true
	case c.Reason == ReasonPriority:
		// Members that became healthy together say so up to a check-in apart. The first must not win for that.
		return v.Priority > s.Priority && v.HealthyFor >= (settledTimeouts-1)*s.Timeout && !s.priorityCoolsDown(record)
	}
	// Calls wait for these reasons, so a member that comes and goes is passed over only until it has settled.
	unsettled := record.outages.count > 1 && record.outages.coolsDown(s.Now, s.Timeout) && v.HealthyFor < settledTimeouts*s.Timeout
	return !unsettled && !record.degradations.coolsDown(s.Now, s.Timeout)
}

// priorityCoolsDown reports whether the priority of a former leader does not count yet. Members that were replaced because
// of their release wait for each other, or each would take its own turn at being replaced again.
func (s Situation) priorityCoolsDown(record memberRecord) bool {
	if record.lastLoss == ReasonUnknownOperation || record.lastLoss == ReasonMigration {
		for _, other := range s.History.members {
			if other.lastLoss == record.lastLoss && other.losses.coolsDown(s.Now, s.Timeout) {
				return true
			}
		}
	}
	return record.losses.coolsDown(s.Now, s.Timeout)
}

// isFeasible reports whether the cluster as a whole allows a handover to some candidates.
func (s Situation) isFeasible(reason Reason, candidates []Voter) bool {
	majority := (len(s.Voters)+1)/2 + 1
	switch {
	case reason.Degraded() || reason == ReasonLowBandwidth:
		return len(s.Voters) >= majority
	case reason == ReasonDiskSpace: // this node stores no more entries afterwards
		return len(slices.DeleteFunc(slices.Clone(candidates), func(v Voter) bool { return !v.Healthy })) >= majority
	case reason == ReasonPriority:
		return !s.Snapshotting && slices.ContainsFunc(candidates, func(v Voter) bool { return v.HealthyFor >= settledTimeouts*s.Timeout })
	}
	return true
}

// prefer is above 0 if a is the better successor.
func (s Situation) prefer(reason Reason, a, b Voter) int {
	merit := func(v Voter) int {
		switch record := s.History.members[v.ID]; {
		case !v.Healthy:
			return 0
		case v.Slow, reason == ReasonUnknownOperation && record.lastLoss == reason: // it may still have that release
			return 1
		case record.losses.coolsDown(s.Now, s.Timeout):
			return 2
		}
		return 3
	}
	return cmp.Or(cmp.Compare(b.Condition, a.Condition), cmp.Compare(merit(a), merit(b)), cmp.Compare(a.Priority, b.Priority), cmp.Compare(a.Stored, b.Stored))
}
