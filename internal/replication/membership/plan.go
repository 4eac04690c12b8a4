package membership

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/replication/transport"
)

// This file decides which change of the configuration the leader makes without being asked. A leader that simply
// removed silent voters would shrink the cluster with each outage, until one more failure stops it. So the leader
// only adds and replaces voters, unless there are more than the operator wants.
//
// A learner is a member without a vote. A standby is a learner that has caught up and is kept in reserve. An
// observer is a learner that is configured never to vote. A successor is a member that has joined with the name or
// the address of an earlier member, its predecessor: a disk was lost, or a machine was replaced.
//
// The rules:
//
//   - Standbys are promoted up to the number of voters, and voters beyond that number become standbys.
//   - A standby that outranks a voter takes over its vote (precedence.go).
//   - Stored(v0.7.0): below level.Voters there is no such number. Standbys are then promoted one by one up to three
//     voters, and from there in pairs, because an even number of voters survives no more failures than the odd number
//     below it.
//   - A standby replaces a voter that has been silent for Config.ReplaceAfter, or for a few election timeouts if
//     the voter has a successor.
//   - A voter that is configured never to vote gives up its vote once three other voters remain, or the number
//     of voters if that is lower, and all of them can serve. A standby is promoted to make that possible.
//   - An observer is never promoted. It is removed ("forgotten") when it has been silent for too long. So is a
//     standby of a cluster that has a number of voters. Both join anew when they start again.
//
// Invariants: a voter is removed only if a standby or its successor takes over its vote, and only if a majority of
// the remaining voters answers. A plan has at most one change, and the caller plans again after each change.
//
// Goroutines: the functions here read only their arguments and the manager's Config. They do no I/O and take no lock.

const (
	// votersWanted is the least number of voters that survives a failure.
	votersWanted = 3
	// votersMax is the highest number of voters. Nine voters survive the loss of four, and each additional voter
	// makes every write slower.
	votersMax = 9
	// ObserversMax bounds the observers. The leader sends each entry to each observer, and the names and addresses
	// of all members must fit one message.
	ObserversMax = 32
	// silentTimeouts is the number of election timeouts without an answer after which a member counts as
	// unreachable. A restart takes less time.
	silentTimeouts = 3
)

// memberState is a member as the leader sees it.
type memberState struct {
	id    transport.NodeID
	name  string
	voter bool
	// answers is true if the member has accepted a heartbeat within the last election timeout, so that it can take
	// part in a majority now.
	answers bool
	// silent is how long the member has not answered, counted from the start of this node's leadership at the
	// earliest. A new leader has heard from no member yet: then answers is false although silent is short.
	silent time.Duration
	// notReady says why the member cannot serve calls, although it may answer. No change relies on such a member.
	notReady string
	// damaged is true if the member's copy of the data is, or may be, corrupt. The member cannot serve, but it
	// votes and stores the log, so notReady is empty.
	damaged bool
	// caughtUp is true for a voter, and for a learner that has met its goal and has enough disk space.
	caughtUp bool
	// hasSuccessor is true if a successor of the member answers, and successorVotes if that successor is a voter.
	hasSuccessor, successorVotes bool
	// neverVotes is true if the member is configured never to vote. It may still have a vote from before.
	neverVotes bool
	// settingUnknown is true if the leader lacks the member's profile, which has the setting neverVotes.
	settingUnknown bool
	// successor is a successor of the member that answers, or "".
	successor transport.NodeID
	// position is the place of the member in its own Config.Join, from 1, or 0 if it is not listed there. positionUnknown is
	// true if the member has not said so. wasRemoved is true if an operator has removed an earlier member with its name.
	position                    int
	positionUnknown, wasRemoved bool
	// precedence follows from those fields, and rank orders the members by precedence and then by age. The lowest value gets
	// a vote first, and loses it last.
	precedence, rank int
	// soundFor is how long the member has been sound and caught up, and swaps how often its name has recently taken a vote over.
	soundFor time.Duration
	swaps    int
	// leaving is true while an operator waits for the removal of the member.
	leaving bool
}

// findState returns the state of a member, or the zero value.
func findState(states []memberState, id transport.NodeID) memberState {
	if at := slices.IndexFunc(states, func(s memberState) bool { return s.id == id }); at >= 0 {
		return states[at]
	}
	return memberState{}
}

// isSound reports whether the member could take part in a majority and serve.
func (s memberState) isSound() bool { return s.answers && s.notReady == "" && !s.damaged }

// isCandidate reports whether the member is a standby, or will be one when it has caught up.
func (s memberState) isCandidate() bool { return !s.voter && !s.neverVotes && s.answers }

// countStayingVoters counts the voters that are not configured to give up their votes.
func countStayingVoters(states []memberState) (voters int) {
	for _, s := range states {
		if s.voter && !s.neverVotes {
			voters++
		}
	}
	return voters
}

func (s memberState) isObserver() bool { return s.neverVotes && !s.voter }

// isStandby reports whether the member could be promoted now.
func (s memberState) isStandby() bool {
	return !s.voter && !s.neverVotes && s.caughtUp && s.answers && s.notReady == ""
}

// change is one change of the configuration. At most one field is set, and the zero value is no change.
type change struct {
	promote  transport.NodeID // a standby gets a vote
	swapIn   transport.NodeID // the same, although the cluster has its number of voters
	remove   transport.NodeID // a lost member leaves, and another member takes its place
	demote   transport.NodeID // a voter becomes an observer or a standby
	forget   transport.NodeID // a lost member without a vote leaves
	handOver transport.NodeID // a voter takes over from a leader that is to become a standby
}

// goal measures whether a learner keeps up with the log. A learner has caught up if it stores, within one election
// timeout, all entries that were committed when that timeout began. That is then about how long a commit may have
// to wait for it once it votes. See section 4.2.1 of Ongaro's dissertation.
type goal struct {
	// index was the commit index at the time set. It is 0 until the learner has a goal.
	index uint64
	set   time.Time
	// met is true if the learner has reached the previous goal in time, and is not yet late for this goal.
	met bool
}

// next returns the goal of a learner that is known to have stored the log up to the index stored.
func (g goal) next(stored, commit uint64, now time.Time, timeout time.Duration) goal {
	late := now.Sub(g.set) > timeout
	switch {
	case g.index == 0:
		return goal{index: commit, set: now}
	case stored >= g.index:
		return goal{index: commit, set: now, met: !late}
	case late:
		g.met = false
	}
	return g
}

// nextChange returns the next automatic change. The voters come before the observers. wanted is the number of
// voters, or 0 if the cluster has none.
func (m *Manager) nextChange(states []memberState, wanted int) change {
	if next := m.nextVoterChange(states, wanted); next != (change{}) {
		return next
	}
	for _, s := range states {
		// A learner whose setting is unknown may be an observer, which would otherwise stay forever. Its setting
		// may have been lost with the previous leader.
		mayBeObserver := !s.voter && (s.neverVotes || s.settingUnknown)
		// A cluster that was scaled down would otherwise keep its stopped standbys until they fill its limit of members.
		mayBeScaledAway := !s.voter && wanted > 0
		if (mayBeObserver || mayBeScaledAway) && m.isLost(s) {
			return change{forget: s.id}
		}
	}
	return change{}
}

// nextVoterChange returns the next change that concerns a voter, or a learner that may become a voter.
func (m *Manager) nextVoterChange(states []memberState, wanted int) change {
	voters := 0
	allVotersAnswer := true
	demotionWaits := false
	for _, s := range states {
		if !s.voter {
			continue
		}
		// The leader does not demote itself. It hands over first, and the next leader demotes it.
		if s.neverVotes && s.id != m.config.Self && canDemote(states, s.id, wanted) {
			return change{demote: s.id}
		}
		voters++
		allVotersAnswer = allVotersAnswer && s.answers
		demotionWaits = demotionWaits || s.neverVotes
	}
	best, standbys := chooseStandby(states)

	// One more voter makes the majority of an even number no larger, so this promotion can only help. It completes
	// a pair, and it is the second half of a replacement.
	if standbys > 0 && voters%2 == 0 && (wanted == 0 || voters < wanted) {
		return change{promote: best}
	}
	// A replacement begins with the removal. A promotion would enlarge the majority of an odd number of voters
	// while one of them is missing.
	for _, s := range states {
		if m.isLost(s) && m.canReplace(s, states, standbys) && (wanted == 0 || m.needsReplacement(s, states, wanted)) {
			return change{remove: s.id}
		}
	}
	staying := countStayingVoters(states)
	switch {
	case wanted > 0 && staying > wanted:
		return m.nextDemotion(states, staying-wanted)
	case wanted > 0 && standbys > 0 && (voters < wanted || staying < wanted && allVotersAnswer):
		// The majority grows by at most one, and so do the voters that answer.
		return change{promote: best}
	case wanted > 0:
		return m.nextSwap(states, wanted)
	case standbys > 0 && voters < votersWanted:
		return change{promote: best}
	case !allVotersAnswer:
		// The standbys stay in reserve, because the silent voter may need a replacement soon.
		return change{}
	case standbys > 1 && voters < votersMax:
		// This is the first promotion of a pair.
		return change{promote: best}
	case standbys > 0 && demotionWaits && voters == votersWanted:
		// With a fourth voter, three voters remain after the demotion.
		return change{promote: best}
	}
	return change{}
}

// needsReplacement reports whether a cluster with a number of voters should replace a lost member now.
func (m *Manager) needsReplacement(lost memberState, states []memberState, wanted int) bool {
	if !lost.voter || lost.successorVotes {
		return true
	}
	if countStayingVoters(states) > wanted {
		return false // no standby would get the vote, so the voter is demoted instead
	}
	// The vote is kept for a successor that is catching up. If another standby got it, the vote might have to move twice.
	isOverdue := m.config.ReplaceAfter >= 0 && lost.silent > m.config.ReplaceAfter
	return isOverdue || findState(states, lost.successor).isStandby()
}

// nextDemotion returns the next step for a cluster that has some voters too many.
func (m *Manager) nextDemotion(states []memberState, excess int) change {
	if slices.ContainsFunc(states, func(s memberState) bool { return s.voter && s.leaving }) {
		return change{} // the voter in excess has been promoted to take over from the leaving one
	}
	surplus, blocker := m.chooseSurplus(states, excess)
	for _, s := range surplus {
		if !s.isSound() && s.id != m.config.Self && m.hasMajorityWithout(states, s.id) {
			return change{demote: s.id} // the cluster tolerates no fewer failures without this voter
		}
	}
	if blocker.id != "" {
		return change{} // a demotion must not use up the failure that the cluster still tolerates
	}
	for _, s := range surplus {
		if s.id != m.config.Self && m.hasMajorityWithout(states, s.id) {
			return change{demote: s.id}
		}
	}
	if len(surplus) == 1 && surplus[0].id == m.config.Self {
		return m.nextHandover(states)
	}
	return change{}
}

// nextHandover returns the next step for a leader that is the only voter in excess, while the other voters are sound. The
// leader does not demote itself: see tryRemove.
func (m *Manager) nextHandover(states []memberState) change {
	others := slices.DeleteFunc(slices.Clone(states), func(s memberState) bool { return !s.voter || s.neverVotes || s.id == m.config.Self })
	sorting.Stable(others, func(a, b memberState) int { return cmp.Compare(a.rank, b.rank) })
	if at := slices.IndexFunc(others, func(s memberState) bool { return !s.positionUnknown }); at >= 0 {
		return change{handOver: others[at].id}
	}
	// Mixed(v0.7.0): a leader of that release ranks the members differently, and might hand leadership back each time. So this
	// leader keeps its vote, and a swap corrects that after the upgrade.
	if last := others[len(others)-1]; m.hasMajorityWithout(states, last.id) {
		return change{demote: last.id}
	}
	return change{}
}

// isUnreachable reports whether a member has been silent for longer than a restart takes.
func (m *Manager) isUnreachable(s memberState) bool {
	return s.silent > silentTimeouts*m.config.ElectionTimeout
}

// chooseSurplus returns the voters that are to become standbys: first those that are unreachable, and then those with
// the highest ranks. blocker is a remaining voter that is not sound, or the zero value.
func (m *Manager) chooseSurplus(states []memberState, excess int) (surplus []memberState, blocker memberState) {
	voters := slices.DeleteFunc(slices.Clone(states), func(s memberState) bool { return !s.voter || s.neverVotes })
	sorting.Stable(voters, func(a, b memberState) int {
		switch {
		case m.isUnreachable(a) == m.isUnreachable(b):
			return cmp.Compare(b.rank, a.rank)
		case m.isUnreachable(a):
			return -1
		}
		return 1
	})
	for _, s := range voters[excess:] {
		if !s.isSound() {
			blocker = s
		}
	}
	return voters[:excess], blocker
}

// chooseStandby returns the standby to promote next, and the number of standbys. It chooses the lowest rank, but a
// damaged standby only if all standbys are damaged.
func chooseStandby(states []memberState) (id transport.NodeID, standbys int) {
	var best memberState
	for _, s := range states {
		if !s.isStandby() {
			continue
		}
		if standbys == 0 || (best.damaged && !s.damaged) || (best.damaged == s.damaged && s.rank < best.rank) {
			best = s
		}
		standbys++
	}
	return best.id, standbys
}

// isLost reports whether a member has been silent for so long that the leader may remove it without being asked.
func (m *Manager) isLost(s memberState) bool {
	// A successor shows that the member will not return, so there is no need to wait for ReplaceAfter.
	if s.hasSuccessor && m.isUnreachable(s) {
		return true
	}
	return m.config.ReplaceAfter >= 0 && s.silent > m.config.ReplaceAfter
}

// canReplace reports whether a lost member can be removed because another member takes its place.
func (m *Manager) canReplace(lost memberState, states []memberState, standbys int) bool {
	if lost.isObserver() {
		return false // nextChange forgets it
	}
	if !lost.voter {
		return lost.hasSuccessor // a learner counts in no majority
	}
	// A successor votes already if the number of voters was even, because then its promotion came first.
	hasReplacement := lost.successorVotes || standbys > reservedStandbys(lost, states)
	return hasReplacement && m.hasMajorityWithout(states, lost.id)
}

// reservedStandbys returns how many standbys must not replace a lost voter, because they are the successors of
// other voters. A predecessor is removed once its successor votes. If that successor had replaced the lost voter,
// the cluster would lose two voters and gain one.
//
// A predecessor counts even while it still seems to answer, because its successor can catch up within one election
// timeout.
func reservedStandbys(lost memberState, states []memberState) (count int) {
	if lost.hasSuccessor {
		return 0 // the voter is itself a predecessor, for which the standbys are reserved
	}
	for _, s := range states {
		if s.voter && s.hasSuccessor && !s.successorVotes {
			count++
		}
	}
	return count
}

// hasMajorityWithout reports whether the cluster could commit and serve without one of its voters.
//
// raft does not check that. It uses a configuration as soon as it is in the log, and accepts no other change until
// the configuration is committed (raft.go: configurationChangeChIfStable). So a removal that leaves no majority
// cannot be undone.
func (m *Manager) hasMajorityWithout(states []memberState, id transport.NodeID) bool {
	voters := 0
	available := 0
	oneCanServe := false
	for _, s := range states {
		if !s.voter || s.id == id {
			continue
		}
		voters++
		if s.answers && s.notReady == "" {
			available++
			oneCanServe = oneCanServe || !s.damaged
		}
	}
	if !oneCanServe {
		return false // damaged voters make a majority, but none of them can execute calls
	}
	return available > voters/2
}

// canDemote reports whether a voter may give up its vote. node.Status explains the same conditions to operators.
func canDemote(states []memberState, id transport.NodeID, wanted int) bool {
	others := 0
	for _, s := range states {
		if !s.voter || s.id == id {
			continue
		}
		if !s.isSound() {
			// A demotion is never urgent, and must not use up the failure that the cluster still tolerates.
			return false
		}
		others++
	}
	return others >= min(votersWanted, cmp.Or(wanted, votersWanted)) // fewer voters survive no failure
}

// roomForObserver reports whether one more observer fits. At the limit it fits only in place of an unreachable
// observer, and forget is the observer that has been silent longest.
func (m *Manager) roomForObserver(states []memberState) (forget transport.NodeID, fits bool) {
	observers := slices.DeleteFunc(slices.Clone(states), func(s memberState) bool { return !s.isObserver() })
	if len(observers) < ObserversMax {
		return "", true
	}
	longest := slices.MaxFunc(observers, func(a, b memberState) int { return cmp.Compare(a.silent, b.silent) })
	if !m.isUnreachable(longest) {
		return "", false
	}
	return longest.id, true
}
