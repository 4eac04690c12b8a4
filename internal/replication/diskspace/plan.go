package diskspace

import (
	"cmp"
	"math"
	"slices"

	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// The state may grow by the headroom that a majority of the voters has. A member that has clearly less stands aside
// when its own headroom is used up, with these exceptions:
//
//   - Disks of equal size never have quite the same headroom. A voter that is within half of its reserve of the
//     majority limits the growth, and does not stand aside.
//   - A voter without which no majority stores entries is needed. It does not stand aside either, so that
//     deletions are committed. It refuses only committed entries that its disk cannot hold (spacegate.Gate).
//   - A stalled voter (raftgroup.StalledMembers) is part of no majority, like one that does not answer. It limits the
//     growth only while nothing can be committed without it, because it will have to store what is proposed meanwhile.

// unlimitedSpace is more than any disk has, and can be added to such sizes.
const unlimitedSpace = math.MaxInt64 / 4

// resumeShare is the part of its reserve that a member must gain before it returns, one in so many bytes.
const resumeShare = 16

func resumeStep(reserve int64) int64 { return max(reserve/resumeShare, spaceStep) }

// memberSpace is a member and its report.
type memberSpace struct {
	transport.Member
	spaceReport
	// stalled is true for a voter that has reported its space, but does not help to commit entries.
	stalled bool
}

// spacePlan is what the leader concludes from the reports of the members.
type spacePlan struct {
	// limit is the voter whose headroom limits the growth. Its Reserve is the least of those that may limit it.
	limit memberSpace
	// nextCheck is the least headroom of a member that has some left.
	nextCheck int64
	// terms has the terms of each member that has answered, and hasSpace whether it has room for the state.
	terms    map[transport.NodeID]spaceTerms
	hasSpace map[transport.NodeID]bool
	// shortage is true if another member lacks room.
	shortage bool
}

// planSpace makes the plan of a leader, given the other members that have answered.
func planSpace(self memberSpace, members []raftgroup.Member, others []memberSpace) *spacePlan {
	votes := make(map[transport.NodeID]bool)
	for _, m := range members {
		if m.Voter {
			votes[m.ID] = true
		}
	}
	majority := len(votes)/2 + 1
	all := append([]memberSpace{self}, others...)
	voters := slices.DeleteFunc(slices.Clone(all), func(m memberSpace) bool { return m.stalled || !votes[m.ID] && m.ID != self.ID })
	sorting.Stable(voters, func(a, b memberSpace) int { return cmp.Compare(b.Total, a.Total) })
	common := voters[min(majority, len(voters))-1]

	p := &spacePlan{limit: common, nextCheck: unlimitedSpace, terms: make(map[transport.NodeID]spaceTerms), hasSpace: make(map[transport.NodeID]bool)}
	reserve := common.Reserve
	for _, m := range all {
		margin := m.Reserve / 2
		t := spaceTerms{
			Needed: votes[m.ID] && storing(voters, m.ID) < majority, State: max(self.State, 1),
			Floor: min(0, common.Total-margin), Resume: min(resumeStep(m.Reserve), common.Total-margin/2),
		}
		t.Aside = !t.Needed && (m.Total < t.Floor || m.Aside && m.Total <= t.Resume)
		p.terms[m.ID] = t
		p.hasSpace[m.ID] = !m.Aside && m.Total-max(0, self.State-m.State) >= t.Floor
		p.shortage = p.shortage || m.ID != self.ID && (t.Aside || !p.hasSpace[m.ID])
		if m.Total > 0 && !m.Aside {
			p.nextCheck = min(p.nextCheck, m.Total)
		}
		counts := votes[m.ID] && (!m.stalled || len(voters) < majority)
		if counts && (t.Needed || !t.Aside && !m.Aside && m.Total >= common.Total-margin) {
			reserve = min(reserve, m.Reserve)
			if m.Total < p.limit.Total {
				p.limit = m
			}
		}
	}
	p.limit.Reserve = reserve
	return p
}

// storing returns how many of some voters store entries, apart from one.
func storing(voters []memberSpace, without transport.NodeID) int {
	count := 0
	for _, m := range voters {
		if m.ID != without && !m.Aside {
			count++
		}
	}
	return count
}

// differs reports whether a member has to learn something that an earlier plan, which may be nil, did not tell it.
func (p *spacePlan) differs(before *spacePlan) bool {
	if before == nil {
		return true
	}
	for id, now := range p.terms {
		if then, known := before.terms[id]; !known || then.Aside != now.Aside || then.Needed != now.Needed {
			return true
		}
	}
	return false
}
