package peers

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Raft names members by their ids. Where a member can be reached is in its profile, which it tells
// the others at each start. Each node keeps the newest profile of every member in members.json. So
// any number of members may move, also all at once: a wrong address costs time, but a handshake asks
// for an id, and never ends at another member.

// ProfileOf returns the profile of this node.
func ProfileOf(c Config, id *datadir.Identity) peerinfo.Profile {
	initial := len(id.InitialMembers) > 0
	return peerinfo.Profile{
		Node: id.Node, Start: id.Starts.Count, Name: c.Name, Peer: id.Peer, HTTP: c.HTTP, RESP: c.RESP, Version: c.Platform.Version,
		Moved: id.Moved || initial, Renamed: id.Renamed || initial, Backups: c.Backups, Addrs: c.Addrs,
		NeverVote: c.NeverVote, KnowsObservers: true,
	}
}

// learn keeps the profiles of other members that are newer than those it has. That of the node from
// which they come is right even if another member has named a newer start.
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
		if p.Node != from && p.Start == a.Profile.Start {
			// Another member may pass on a profile from before the member had formed the cluster or met a namesake.
			p.Moved, p.Renamed = p.Moved || a.Profile.Moved, p.Renamed || a.Profile.Renamed
		}
		if p == a.Profile || p.Node != from && (p.Start < a.Profile.Start || p == a.refuted) {
			continue
		}
		if p.Start <= a.Profile.Start && p.Node == from {
			a.refuted = a.Profile
		}
		a.Profile = p
		m.saveSoon()
	}
}

// profile returns the newest profile of another member, with empty fields if none is known.
func (m *memberRecords) profile(id transport.NodeID) peerinfo.Profile {
	m.mu.Lock()
	defer m.mu.Unlock()
	if a := m.members[id]; a != nil && a.Profile.Node != "" {
		return a.Profile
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
	slices.SortFunc(all, func(a, b peerinfo.Profile) int { return strings.Compare(string(a.Node), string(b.Node)) })
	return all
}
