package peers

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Raft names members by their ids. Where a member can be reached is in its profile, which it tells
// the others at each start. Each node keeps the newest profile of every member in members.json. So
// any number of members may move, also all at once: a wrong address costs time, but a handshake asks
// for an id, and never ends at another member.

// Profile is what a node tells the others about itself. While the node runs, only Renamed may change.
type Profile struct {
	Node transport.NodeID `json:"node"`
	// Start is the number of the start to which the profile belongs. The newest one is right.
	Start uint64 `json:"start"`
	Name  string `json:"name,omitempty"`
	// Peer is Config.Advertise, HTTP and RESP are the fields of Config.
	Peer string `json:"peer"`
	HTTP string `json:"http,omitempty"`
	RESP string `json:"resp,omitempty"`
	// Version is the version of the program.
	Version string `json:"version,omitempty"`
	// Moved and Renamed are true if the member replaces no other member by its address, or by its name.
	Moved   bool `json:"moved,omitempty"`
	Renamed bool `json:"renamed,omitempty"`
	// Backups is true if the node has Config.Backups.
	Backups bool `json:"backups,omitempty"`
	// Addrs is Config.Addrs.
	Addrs Addrs `json:"addrs,omitempty"`
	// NeverVote is Config.NeverVote. KnowsObservers is true if the release has that setting. Otherwise NeverVote is true
	// if the member was an observer before.
	NeverVote      bool `json:"never_vote,omitempty"`
	KnowsObservers bool `json:"knows_observers,omitempty"`
}

// Size returns the bytes of the texts of the profile.
func (p Profile) Size() int {
	return len(p.Name) + len(p.Peer) + len(p.HTTP) + len(p.RESP) + len(p.Version) + len(p.Addrs)
}

// Title returns what people call the member.
func (p Profile) Title() string { return cmp.Or(p.Name, p.Peer, string(p.Node)) }

// is reports whether text is the name, the id or the address of the member.
func (p Profile) is(text string) bool {
	return text != "" && (text == p.Name || text == string(p.Node) || text == p.Peer)
}

// ProfileOf returns the profile of this node.
func ProfileOf(c Config, id *datadir.Identity) Profile {
	initial := len(id.InitialMembers) > 0
	return Profile{
		Node: id.Node, Start: id.Starts.Count, Name: c.Name, Peer: id.Peer, HTTP: c.HTTP, RESP: c.RESP, Version: datadir.ProgramVersion(),
		Moved: id.Moved || initial, Renamed: id.Renamed || initial, Backups: c.Backups, Addrs: c.Addrs,
		NeverVote: c.NeverVote, KnowsObservers: true,
	}
}

// learn keeps the profiles of other members that are newer than those it has. That of the node from
// which they come is right even if another member has named a newer start.
func (m *memberRecords) learn(profiles []Profile, from transport.NodeID) {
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
			p = p.withObserverFields(a.Profile)
		}
		if !p.KnowsObservers {
			// An observer that is rolled back to v0.4.0 or older cannot say what it is. It still comes and goes, so it stays
			// an observer. Such a release cannot ask to give up a vote either.
			votes := slices.ContainsFunc(members, func(m raftgroup.Member) bool { return m.ID == p.Node && m.Voter })
			p.NeverVote = (p.NeverVote || a.Profile.NeverVote) && !votes
		}
		if p == a.Profile || p.Node != from && (p.Start < a.Profile.Start || p.isCopyOf(a.refuted) || p == a.Profile.relayed()) {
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
func (m *memberRecords) profile(id transport.NodeID) Profile {
	m.mu.Lock()
	defer m.mu.Unlock()
	if a := m.members[id]; a != nil && a.Profile.Node != "" {
		return a.Profile
	}
	return Profile{Node: id}
}

// profiles returns all known profiles of other members.
func (m *memberRecords) profiles() (all []Profile) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, a := range m.members {
		if a.Profile.Node != "" {
			all = append(all, a.Profile)
		}
	}
	slices.SortFunc(all, func(a, b Profile) int { return strings.Compare(string(a.Node), string(b.Node)) })
	return all
}
