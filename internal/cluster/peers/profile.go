package peers

import (
	"cmp"
	"strings"

	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Raft names members by their ids. A member's name and addresses are in its profile, which it tells the others at each
// start, and which they pass on. Each node keeps the newest profile of every member in members.json. So any number of
// members may move, also all at once. A wrong address only costs time, because a handshake asks for an id and never
// ends at another member.
//
// A profile carries the number of its node's start, which orders the profiles of that node. The rules are:
//
//   - What a member says about itself always replaces the known profile.
//   - A profile that another node passes on is ignored if it is from an earlier start, or if the member itself has
//     corrected it. So one wrong report with a high number cannot hide a member permanently.

// ProfileOf returns the profile of this node, without its position.
func ProfileOf(c Config, id *datadir.Identity) peerinfo.Profile {
	// Moved and Renamed say that this node replaces no member with the same address or name (names.go). That also holds
	// for each initial member of a cluster.
	initial := len(id.InitialMembers) > 0
	return peerinfo.Profile{
		Node: id.Node, Start: id.Starts.Count, Name: c.Name, Peer: id.Peer, HTTP: c.HTTP, RESP: c.RESP, Version: c.Platform.Version,
		Moved: id.Moved || initial, Renamed: id.Renamed || initial, Backups: c.Backups, Addrs: c.Addrs,
		NeverVote: c.NeverVote,
	}
}

// learn records profiles by the rules above. from is the node that has sent them, or "" if none of them counts as a
// member's own word.
func (m *memberRecords) learn(profiles []peerinfo.Profile, from transport.NodeID) {
	members := m.current()
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.members)+len(profiles) > knownMax {
		m.forgetOthers(members)
	}
	for _, p := range profiles {
		if p.Node == m.id || p.Node == "" {
			continue
		}
		a := m.of(p.Node)
		isFirstHand := p.Node == from
		if !isFirstHand && p.Start == a.Profile.Start {
			// These two flags can be set during a start, when the member forms a cluster or meets a member with its
			// name. Another node may pass on a copy from before that, which must not clear them.
			p.Moved, p.Renamed = p.Moved || a.Profile.Moved, p.Renamed || a.Profile.Renamed
			// The position can change too. The member tells each other member of that.
			p.JoinPosition = cmp.Or(a.Profile.JoinPosition, p.JoinPosition)
		}
		isStale := !isFirstHand && (p.Start < a.Profile.Start || p == a.refuted)
		if p == a.Profile || isStale {
			continue
		}
		if isFirstHand && p.Start <= a.Profile.Start {
			// The number of the start would not keep the corrected profile from returning, so it is remembered.
			a.refuted = a.Profile
		}
		a.Profile = p
		m.saveSoon()
	}
}

// profile returns the newest profile of another member, with empty fields if none is known.
func (m *memberRecords) profile(id transport.NodeID) peerinfo.Profile {
	if p := m.read(id).Profile; p.Node != "" {
		return p
	}
	return peerinfo.Profile{Node: id}
}

// profiles returns all known profiles of other members.
func (m *memberRecords) profiles() (all []peerinfo.Profile) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, a := range m.members {
		if a.Profile.Node != "" {
			all = append(all, a.Profile)
		}
	}
	sorting.Stable(all, func(a, b peerinfo.Profile) int { return strings.Compare(string(a.Node), string(b.Node)) })
	return all
}
