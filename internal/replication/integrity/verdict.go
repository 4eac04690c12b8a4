package integrity

import (
	"bytes"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage"
)

// positionName stands for the table if members differ in their revision, or in their hash of all entries.
const positionName = "(revision)"

// verdict is what the digests of one slice prove.
type verdict struct {
	// agreeing has the members with a proven digest, and odd the others that have answered. Both are empty if no digest is
	// proven. The proof is an independent majority, or that all members agree and no differing copy was lost.
	agreeing, odd []transport.NodeID
	// differs is true unless all digests are equal, and table then names where they differ.
	differs bool
	table   string
	// first is the first key of the slice on any member. next is where the next slice begins; nil after the last one.
	first, next []byte
	// intact is true unless a member knows that a disputed copy was lost.
	intact bool
}

// isContested reports whether the digests differ, and none has a majority.
func (v verdict) isContested() bool { return v.differs && len(v.agreeing) == 0 }

// judge compares the digests of the members that have answered. The others decide without the observers, which then agree
// with a proven digest or are odd. So an observer neither causes nor ends a dispute.
func judge(all []raftgroup.Member, digests map[transport.NodeID]digest) verdict {
	parties := withoutObservers(all)
	deciding, observed := make(map[transport.NodeID]digest), maps.Clone(digests)
	for _, id := range idsOf(parties) {
		if d, answered := digests[id]; answered {
			deciding[id] = d
			delete(observed, id)
		}
	}
	v := judgeParties(parties, deciding)
	for id, d := range observed {
		switch {
		case len(deciding) == 0:
			v.next = earlier(v.next, d.Next)
		case len(v.agreeing) == 0:
		case d.equal(digests[v.agreeing[0]]):
			v.agreeing = append(v.agreeing, id)
		default:
			v.odd = append(v.odd, id)
			v.noteDifference(d, digests[v.agreeing[0]])
		}
	}
	slices.Sort(v.agreeing)
	slices.Sort(v.odd)
	return v
}

// noteDifference notes that an observer differs from the proven digest.
func (v *verdict) noteDifference(d, proven digest) {
	v.differs, v.first = true, earlier(v.first, d.First)
	switch {
	case v.table != "":
	case d.Revision != proven.Revision || d.Chain != proven.Chain:
		v.table = positionName
	case v.first != nil:
		v.table = shorten(storage.TableName(v.first))
	}
}

// judgeParties is judge for members that are no observers. Silent voters count against each digest.
func judgeParties(all []raftgroup.Member, digests map[transport.NodeID]digest) (v verdict) {
	voters, members := votersOf(all), slices.Sorted(maps.Keys(digests))
	lost, complete := false, false
	for _, id := range members {
		d := digests[id]
		v.first, v.next = earlier(v.first, d.First), earlier(v.next, d.Next)
		lost, complete = lost || d.Lost, complete || !d.LeftOut
		if reference := digests[members[0]]; !d.equal(reference) {
			v.differs = true
			if d.Revision != reference.Revision || d.Chain != reference.Chain {
				v.table = positionName
			}
		}
	}
	v.intact = !lost
	if v.differs && v.table == "" && v.first != nil {
		v.table = shorten(storage.TableName(v.first)) // a member without that record begins later
	}
	unanimous := !v.differs && len(members) == len(all) && complete && v.intact
	for _, candidate := range members {
		d := digests[candidate]
		equal := slices.DeleteFunc(slices.Clone(members), func(id transport.NodeID) bool { return !digests[id].equal(d) })
		if unanimous || countIndependent(intersection(equal, voters), digests) > len(voters)/2 {
			v.agreeing, v.next = equal, d.Next
			v.odd = slices.DeleteFunc(members, func(id transport.NodeID) bool { return slices.Contains(equal, id) })
			break
		}
	}
	return v
}

// countIndependent returns how many independent states some members have. A copy counts as its source, and not at all if the
// source is silent or a copy too. A member that has left out a write would outvote the members that have it.
func countIndependent(members []transport.NodeID, digests map[transport.NodeID]digest) int {
	independent := make(map[transport.NodeID]bool)
	for _, id := range members {
		switch d := digests[id]; {
		case d.LeftOut:
		case !d.Copied:
			independent[id] = true
		default:
			if source, answered := digests[d.Source]; answered && !source.Copied {
				independent[d.Source] = true
			}
		}
	}
	return len(independent)
}

// earlier returns the smaller of two keys, of which nil is the greatest.
func earlier(a, b []byte) []byte {
	if a == nil || b != nil && bytes.Compare(b, a) < 0 {
		return b
	}
	return a
}

// hasSoundMajority reports whether a majority of the voters is among some sound members.
func hasSoundMajority(voters, sound []transport.NodeID) bool {
	return len(intersection(voters, sound)) > len(voters)/2
}
