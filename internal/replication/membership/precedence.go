package membership

import (
	"slices"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

// The operator decides who votes, by Config.Join. Whoever scales a cluster down stops the members that are not in that list,
// so those only stand in. The members take precedence in this order:
//
//  1. Those that their own Config.Join lists, by their position in it.
//  2. The other members, the oldest first.
//  3. Those that have the name of a member that an operator has removed (removals.go), in the order of 1 and 2.
//
// A standby with a higher precedence than a voter gets that voter's vote by a swap: the leader promotes the standby, and then
// demotes the voter in excess as it would after a lower number of voters. Age alone causes no swap.
//
// Invariants:
//
//   - A swap never lowers the number of failures that the cluster survives. Its promotion adds a voter that answers, and the
//     majority grows by at most one. Its demotion takes an unreachable voter, or else waits until the remaining voters are sound.
//   - Swaps end. Every leader computes the same precedence, and each swap gives a vote to a member that outranks a voter.
//   - A node that keeps failing waits longer for each swap. Only the leaders that made its earlier swaps know of them.

const (
	// unlisted is the precedence of a member that is not in its own list, and removed is added for a removed name. A list
	// has at most 32 addresses.
	unlisted = 100
	removed  = 1000
	// A standby must be sound for silentTimeouts before its first swap, and swapBackoff times as long before each further swap,
	// up to swapsCounted swaps: 3 s, 12 s, 48 s, 3 minutes and 13 minutes by default.
	swapBackoff  = 4
	swapsCounted = 4
	// stableTimeouts is the number of election timeouts after which the swaps of a sound voter are forgotten: an hour by default.
	stableTimeouts = 3600
	// swappersMax bounds the names whose swaps are counted. It is several generations of a cluster's nine members.
	swappersMax = 64
)

// rankMembers sets precedence and rank. states is in the order in which the members joined.
func rankMembers(states []memberState) {
	listsCount := arePositionsKnown(states)
	for i := range states {
		s := &states[i]
		s.precedence = unlisted
		if listsCount && s.position > 0 {
			s.precedence = min(s.position, unlisted)
		}
		if s.wasRemoved {
			s.precedence += removed
		}
		s.rank = s.precedence*len(states) + i
	}
}

// arePositionsKnown reports whether the leader knows the position of each voter, and of each member that could become one.
// Otherwise the lists do not count, because a listed member might lose its vote for lack of a profile.
//
// Mixed(v0.7.0): that release announces no position. Its leaders choose the voter in excess by another rule, and might undo
// each swap. So there is no swap until they are upgraded.
func arePositionsKnown(states []memberState) bool {
	return !slices.ContainsFunc(states, func(s memberState) bool { return s.positionUnknown && (s.voter || s.isCandidate()) })
}

// isOwedVote reports whether a member without a vote outranks a voter, so that a swap is due once it is sound. Below
// level.Voters, where wanted is 0, there is no swap: no voter is ever in excess there.
func isOwedVote(s memberState, states []memberState, wanted int) bool {
	if s.voter || s.neverVotes || s.leaving || wanted == 0 || !arePositionsKnown(states) {
		return false
	}
	return slices.ContainsFunc(states, func(v memberState) bool { return v.voter && !v.neverVotes && s.precedence < v.precedence })
}

// nextSwap returns the first half of a swap, for a cluster that has its number of voters.
func (m *Manager) nextSwap(states []memberState, wanted int) change {
	for _, s := range states {
		// The demotion could not follow while a voter is neither sound nor known to be unreachable.
		isDoubtful := !s.isSound() && !m.isUnreachable(s)
		if s.voter && (isDoubtful || s.leaving || s.neverVotes) {
			return change{}
		}
	}
	var best memberState
	for _, s := range states {
		isDue := s.isStandby() && !s.damaged && s.soundFor >= m.swapDelay(s.swaps) && isOwedVote(s, states, wanted)
		if isDue && (best.id == "" || s.rank < best.rank) {
			best = s
		}
	}
	return change{swapIn: best.id}
}

// swapDelay returns how long a standby must have been sound, if its name has had some swaps recently.
func (m *Manager) swapDelay(swaps int) time.Duration {
	delay := silentTimeouts * m.config.ElectionTimeout
	for range min(swaps, swapsCounted) {
		delay *= swapBackoff
	}
	return delay
}

// stability records how reliable the members have been.
type stability struct {
	// soundSince has the members that have been sound and caught up at each observation since a time in this term.
	soundSince map[transport.NodeID]time.Time
	// swaps counts the recent swaps by name, because a node that was replaced returns with a new id.
	swaps map[string]int
}

func newStability() stability { return stability{swaps: make(map[string]int)} }

// measure notes an observation of the members, and sets their fields soundFor and swaps.
func (r *stability) measure(states []memberState, now time.Time, electionTimeout time.Duration) {
	soundSince := make(map[transport.NodeID]time.Time)
	for i := range states {
		s := &states[i]
		if s.isSound() && s.caughtUp {
			since, wasSound := r.soundSince[s.id]
			if !wasSound {
				since = now
			}
			soundSince[s.id] = since
			s.soundFor = now.Sub(since)
		}
		if s.soundFor > stableTimeouts*electionTimeout {
			delete(r.swaps, s.name)
		}
		s.swaps = r.swaps[s.name]
	}
	r.soundSince = soundSince
}

// noteSwap counts a swap in favor of a member.
func (r *stability) noteSwap(name string) {
	if len(r.swaps) >= swappersMax {
		clear(r.swaps)
	}
	r.swaps[name]++
}

// Standing is what the leader tells operators about the claim of a member to a vote.
type Standing struct {
	// VoteDue is true for a member that gets the vote of another member a few election timeouts after it has caught up.
	VoteDue bool
	// WasRemoved is true if an operator has removed an earlier member with its name.
	WasRemoved bool
}

// standings is the Standing of each member at the last observation in a term.
type standings struct {
	term     uint64
	byMember map[transport.NodeID]Standing
}

// publishStandings makes an observation the source of Standing. The caller holds the lock.
func (m *Manager) publishStandings(states []memberState, wanted int) {
	byMember := make(map[transport.NodeID]Standing)
	for _, s := range states {
		// Nobody should wait for a node that keeps failing.
		byMember[s.id] = Standing{VoteDue: s.swaps == 0 && isOwedVote(s, states, wanted), WasRemoved: s.wasRemoved}
	}
	m.standings.Store(&standings{m.term, byMember})
}

// Standing returns the standing of a member, if this node leads. It takes no lock.
func (m *Manager) Standing(id transport.NodeID, voter bool) Standing {
	term, _ := m.group.LeaderTerm()
	if last := m.standings.Load(); last != nil && last.term == term {
		if standing, isObserved := last.byMember[id]; isObserved {
			return standing
		}
	}
	// The next observation decides. Until then, an operator must not conclude that the votes stay where they are.
	return Standing{VoteDue: !voter && !m.config.NeverVotes(id)}
}
