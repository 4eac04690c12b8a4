package integrity

import (
	"bytes"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage"
)

// positionName stands for the table if members differ in their revision, or in their hash of all entries.
const positionName = "(revision)"

// verdict is what the digests of one slice prove.
type verdict struct {
	// agreeing has the members with the digest of a majority of the voters, and odd the others that have answered. Both
	// are empty if no digest has a majority.
	agreeing, odd []transport.NodeID
	// differs is true unless all digests are equal, and table then names where they differ.
	differs bool
	table   string
	// next is where the next slice begins; nil after the last one.
	next []byte
}

// isContested reports whether the digests differ, and none has a majority.
func (v verdict) isContested() bool { return v.differs && len(v.agreeing) == 0 }

// judge compares the digests of the members that have answered. Silent voters count against each digest.
func judge(voters []transport.NodeID, digests map[transport.NodeID]digest) (v verdict) {
	members := slices.Sorted(maps.Keys(digests))
	var first []byte
	for _, id := range members {
		d := digests[id]
		first, v.next = earlier(first, d.First), earlier(v.next, d.Next)
		if reference := digests[members[0]]; !d.equal(reference) {
			v.differs = true
			if d.Revision != reference.Revision || d.Chain != reference.Chain {
				v.table = positionName
			}
		}
	}
	if v.differs && v.table == "" && first != nil {
		v.table = shorten(storage.TableName(first)) // a member without that record begins later
	}
	for _, voter := range voters {
		d, answered := digests[voter]
		equal := slices.DeleteFunc(slices.Clone(members), func(id transport.NodeID) bool { return !digests[id].equal(d) })
		votes := slices.DeleteFunc(slices.Clone(equal), func(id transport.NodeID) bool { return !slices.Contains(voters, id) })
		if answered && len(votes) > len(voters)/2 {
			v.agreeing, v.next = equal, d.Next
			v.odd = slices.DeleteFunc(members, func(id transport.NodeID) bool { return slices.Contains(equal, id) })
			break
		}
	}
	return v
}

// addSupport returns Comparison.support after one more slice.
func addSupport(before map[transport.NodeID]int, digests map[transport.NodeID]digest) map[transport.NodeID]int {
	support := make(map[transport.NodeID]int)
	for id, own := range digests {
		support[id] = before[id]
		for _, other := range digests {
			if own.equal(other) {
				support[id]++
			}
		}
	}
	return support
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
	votes := slices.DeleteFunc(slices.Clone(voters), func(id transport.NodeID) bool { return !slices.Contains(sound, id) })
	return len(votes) > len(voters)/2
}
