package membership

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

// The leader alone changes the members, one at a time. What it does by itself never takes a voter
// from the cluster, unless that voter asks for it:
//
//   - A member that has caught up gets a vote: each one up to three voters, and from there two at a
//     time, because an even number survives no more failures than the odd one below. The one that is
//     left over is a standby.
//   - A standby replaces a voter that is silent for too long. It does so immediately if another node
//     runs in the place of that voter: its disk was lost, or its machine was replaced.
//   - A voter whose successor votes already is removed. That happens in a cluster with an even number
//     of voters: the successor gets its vote first, because that makes no majority larger.
//   - A member that never votes is never promoted. If it has a vote from earlier times, it gives that up once
//     three other voters remain and all of them can serve. A standby is promoted to make that possible.
//   - Without a vote, such a member is an observer. It is forgotten when it is silent for too long.

const (
	// votersWanted is the number of voters up to which each member gets a vote.
	votersWanted = 3
	// votersMax bounds the voters: nine survive the loss of four, and each more makes every write
	// slower.
	votersMax = 9
	// ObserversMax bounds the observers. The leader sends each entry to each of them, and all profiles must fit one message.
	ObserversMax = 32
	// silentTimeouts is after how many election timeouts without an answer a member counts as
	// unreachable. One that restarts takes less.
	silentTimeouts = 3
)

// goal is a commit index that a learner has to store in time.
type goal struct {
	index uint64
	set   time.Time
	// met is true if the learner was in time for the previous goal.
	met bool
}

// memberState is a member as the leader sees it.
type memberState struct {
	id    transport.NodeID
	voter bool
	// silent is how long the member has not answered since this node leads, and answers is true if it
	// can take part in a majority now. A new leader has heard from no member yet: then silent is short
	// and answers is false.
	silent  time.Duration
	answers bool
	// notReady says why the member cannot serve, although it may answer. A change does not rely on such a member.
	notReady string
	// damaged is true, and notReady empty, for a member whose state is damaged or suspect. It votes and stores the log.
	damaged bool
	// caughtUp is true for a voter, and for a learner that has room and stores the log as fast as it grows.
	caughtUp bool
	// hasSuccessor is true if another member that answers runs in its place, and successorVotes if that one is a
	// voter.
	hasSuccessor, successorVotes bool
	// neverVotes is true if the member has that setting, and settingUnknown if its release is not known to have it.
	neverVotes, settingUnknown bool
}

func (s memberState) isObserver() bool { return s.neverVotes && !s.voter }

// change is a change of the members; the zero value is none.
type change struct {
	promote, remove, demote, forget transport.NodeID
}

// next returns the goal after a learner is known to have stored the log up to an index. A learner
// has caught up if it stores in one election timeout what was committed at its beginning: that is
// how long writes may wait for it once it votes.
func (g goal) next(stored, commit uint64, now time.Time, timeout time.Duration) goal {
	switch late := now.Sub(g.set) > timeout; {
	case g.index == 0:
		return goal{index: commit, set: now}
	case stored >= g.index:
		return goal{index: commit, set: now, met: !late}
	case late:
		g.met = false
	}
	return g
}

// nextChange returns the next change that needs nobody to ask for it.
func (m *Manager) nextChange(states []memberState) change {
	// A member whose setting is unknown may be an observer, which would otherwise stay forever. Its profile may have been lost
	// with the previous leader, or stored without the setting by an older release.
	gone := slices.IndexFunc(states, func(s memberState) bool { return !s.voter && (s.neverVotes || s.settingUnknown) && m.isLost(s) })
	next := m.nextVoterChange(states)
	if next == (change{}) && gone >= 0 {
		next.forget = states[gone].id
	}
	return next
}

// nextVoterChange returns the next change that concerns a voter or a standby.
func (m *Manager) nextVoterChange(states []memberState) change {
	voters, silent, leaving, standby := 0, 0, false, []memberState(nil)
	for _, s := range states {
		switch {
		case s.voter && s.neverVotes && s.id != m.config.Self && canDemote(states, s.id):
			return change{demote: s.id}
		case s.voter:
			voters++
			leaving = leaving || s.neverVotes
			if !s.answers {
				silent++ // it may need a standby soon
			}
		case s.caughtUp && s.answers && s.notReady == "" && !s.neverVotes:
			standby = append(standby, s)
		}
	}
	if sound := slices.IndexFunc(standby, func(s memberState) bool { return !s.damaged }); sound > 0 {
		standby[0], standby[sound] = standby[sound], standby[0]
	}
	if voters%2 == 0 && len(standby) > 0 {
		return change{promote: standby[0].id} // also the second half of a replacement
	}
	for _, s := range states {
		switch {
		case !m.isLost(s), s.isObserver():
		case !s.voter && s.hasSuccessor, s.voter && (len(standby) > reservedStandbys(s, states) || s.successorVotes) && m.hasMajorityWithout(states, s.id):
			return change{remove: s.id}
		}
	}
	if len(standby) > 0 && voters < votersWanted || len(standby) > 1 && voters < votersMax && silent == 0 {
		return change{promote: standby[0].id}
	}
	if len(standby) > 0 && leaving && voters == votersWanted && silent == 0 {
		return change{promote: standby[0].id}
	}
	return change{}
}

// canDemote reports whether a voter may give up its vote. node.Status explains the same conditions to operators.
func canDemote(states []memberState, id transport.NodeID) bool {
	others := 0
	for _, s := range states {
		if !s.voter || s.id == id {
			continue
		}
		if !s.answers || s.notReady != "" || s.damaged || s.settingUnknown {
			return false
		}
		others++
	}
	return others >= votersWanted
}

// roomForObserver returns whether one more observer fits, and the one that has to be forgotten for that, if any.
func (m *Manager) roomForObserver(states []memberState) (forget transport.NodeID, fits bool) {
	observers := slices.DeleteFunc(slices.Clone(states), func(s memberState) bool { return !s.isObserver() })
	if len(observers) < ObserversMax {
		return "", true
	}
	longest := slices.MaxFunc(observers, func(a, b memberState) int { return cmp.Compare(a.silent, b.silent) })
	if longest.silent <= silentTimeouts*m.config.ElectionTimeout {
		return "", false
	}
	return longest.id, true
}

// reservedStandbys returns how many standbys must not replace a voter, because they succeed other voters. Those are removed
// once their successors vote, so one standby would replace two voters. A predecessor that still seems to answer counts too: its
// successor can catch up within one election timeout.
func reservedStandbys(voter memberState, states []memberState) (count int) {
	if voter.hasSuccessor {
		return 0
	}
	for _, s := range states {
		if s.voter && s.hasSuccessor && !s.successorVotes {
			count++
		}
	}
	return count
}

// isLost reports whether a member may be replaced without being asked to.
func (m *Manager) isLost(s memberState) bool {
	return s.hasSuccessor && s.silent > silentTimeouts*m.config.ElectionTimeout || m.config.ReplaceAfter >= 0 && s.silent > m.config.ReplaceAfter
}

// hasMajorityWithout reports whether a majority of the voters can commit without one of them, and one can serve. raft does
// not check it, and if it is not so, no later change is possible (raft.go:
// configurationChangeChIfStable).
func (m *Manager) hasMajorityWithout(states []memberState, id transport.NodeID) bool {
	voters, answer, serves := 0, 0, false
	for _, s := range states {
		if s.voter && s.id != id {
			voters++
			if s.answers && s.notReady == "" {
				answer++
				serves = serves || !s.damaged
			}
		}
	}
	if !serves {
		return false
	}
	return answer > voters/2
}
