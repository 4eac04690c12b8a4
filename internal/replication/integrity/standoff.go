package integrity

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A suspect node sends no snapshot until a majority has confirmed its contents. In a standoff that never happens: each
// voter with a current state is suspect, and the other members cannot compare until they have received a state. One
// suspicion must then end without a majority. The copies that it outvotes later are contested, so they are kept.

// standoff describes the members in such a situation.
type standoff struct {
	// current has the members that can compare: the suspects, including this node, and sound members without a vote.
	current []raftgroup.Member
	// behind has the index of each member that needs a snapshot from the leader.
	behind map[transport.NodeID]uint64
	// leader is "" if there is none.
	leader transport.NodeID
}

// findStandoff reports whether the conditions of the members are a standoff. A silent member may still decide.
func findStandoff(members []raftgroup.Member, conditions map[transport.NodeID]condition, self, leader transport.NodeID) (standoff, bool) {
	s := standoff{behind: make(map[transport.NodeID]uint64), leader: leader}
	sender := conditions[cmp.Or(leader, self)]
	newest := max(sender.Index, conditions[self].Index)
	damaged := false
	for _, member := range members {
		switch c, answered := conditions[member.ID]; {
		case !answered:
			return standoff{}, false
		case c.Damaged:
			damaged = true
		case c.Index < min(sender.FirstEntry, newest): // raft also needs the entry before those that it sends
			s.behind[member.ID] = c.Index
		case c.Sound && member.Voter: // it takes over, and sends its state
			return standoff{}, false
		default:
			s.current = append(s.current, member)
		}
	}
	return s, slices.Contains(idsOf(s.current), self) && (damaged || len(s.behind) > 0)
}

// source returns the member whose copy counts: the one that agrees with the most others, or else the leader, from whose
// copy the clients are served. Only a voter can lead and send snapshots. support is Comparison.support.
func (s standoff) source(support map[transport.NodeID]int) transport.NodeID {
	candidates := votersOf(s.current)
	if len(candidates) == 0 {
		candidates = idsOf(s.current)
	}
	best := slices.MaxFunc(candidates, func(a, b transport.NodeID) int { return cmp.Or(support[a]-support[b], cmp.Compare(b, a)) })
	if slices.Contains(candidates, s.leader) && support[s.leader] == support[best] {
		return s.leader
	}
	return best
}

// winsStandoff reports whether the members are in a standoff in which the copy of this node counts.
func (m *Monitor) winsStandoff() bool {
	before, found := m.observeStandoff()
	if !found {
		return false
	}
	current := idsOf(before.current)
	c := Comparison{Period: Period{Began: m.now()}, among: current}
	if len(current) > 1 {
		var err error
		if c, err = m.compareRested(c, &m.refills.standoffAt); err != nil || len(c.Members) < len(current) {
			return false
		}
	}
	isOutvoted := slices.ContainsFunc(c.Differences, func(d Difference) bool { return slices.Contains(d.Odd, m.parts.Self) })
	if isOutvoted || c.isContested() && len(before.behind) == 0 { // a damaged member takes no contested copy
		return false
	}
	// A member that only seems to need a snapshot, as after its restart, advances meanwhile.
	if !backoff.Sleep(m.ctx, m.parts.ElectionTimeout) {
		return false
	}
	after, found := m.observeStandoff()
	unchanged := found && after.leader == before.leader && slices.Equal(idsOf(after.current), current) && maps.Equal(after.behind, before.behind)
	return unchanged && after.source(c.support) == m.parts.Self
}

// observeStandoff asks all members for their conditions.
func (m *Monitor) observeStandoff() (standoff, bool) {
	ctx, cancel := context.WithTimeout(m.ctx, prepareTimeouts*m.parts.ElectionTimeout)
	defer cancel()
	members := m.parts.Group.Members()
	conditions, errs := conditionMethod.askAll(ctx, m, members, struct{}{})
	for id := range errs {
		if m.isUnstartable(id) {
			conditions[id] = condition{Damaged: true}
		}
	}
	return findStandoff(members, conditions, m.parts.Self, m.parts.Group.Leader().ID)
}

// unstartableTime is for how long NoteUnstartable counts. Such a node asks several times a second.
const unstartableTime = 10 * time.Second

// NoteUnstartable is called when a member says that it cannot start, because its data is damaged.
func (m *Monitor) NoteUnstartable(member transport.NodeID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unstartable[member] = time.Now()
}

func (m *Monitor) isUnstartable(member transport.NodeID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.unstartable[member]) < unstartableTime
}
