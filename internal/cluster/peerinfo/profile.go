package peerinfo

import (
	"cmp"

	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Profile is what a node tells the others about itself. While the node runs, only Renamed and JoinPosition may change.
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
	// NeverVote is Config.NeverVote.
	NeverVote bool `json:"never_vote,omitempty"`
	// JoinPosition is the place of the node in its own Config.Join, from 1, or Unlisted. It is 0 if that is not known.
	//
	// Mixed(v0.7.0): that release sends no position, and drops the positions of the profiles that it passes on.
	JoinPosition int `json:"join_position,omitempty"`
}

// Unlisted is the JoinPosition of a node that its own Config.Join does not list.
const Unlisted = -1

// Size returns the bytes of the texts of the profile.
func (p Profile) Size() int {
	return len(p.Name) + len(p.Peer) + len(p.HTTP) + len(p.RESP) + len(p.Version) + len(p.Addrs)
}

// Title returns what people call the member.
func (p Profile) Title() string { return cmp.Or(p.Name, p.Peer, string(p.Node)) }

// Is reports whether text is the name, the id or the address of the member.
func (p Profile) Is(text string) bool {
	return text != "" && (text == p.Name || text == string(p.Node) || text == p.Peer)
}

// Describe returns the name and the address of the member, or the address alone.
func (p Profile) Describe() string {
	if p.Name == "" || p.Peer == "" {
		return p.Title()
	}
	return p.Name + " at " + p.Peer
}

// InitialMembers returns what node.json keeps of the profiles of the initial members.
func InitialMembers(profiles []Profile) (members []datadir.InitialMember) {
	for _, p := range profiles {
		members = append(members, datadir.InitialMember{Node: p.Node, Peer: p.Peer})
	}
	return members
}

// Members returns the members that some profiles describe, for a node without raft's configuration. Each that may vote counts
// as a voter.
func Members(profiles []Profile) (members []raftgroup.Member) {
	for _, p := range profiles {
		members = append(members, raftgroup.Member{Member: transport.Member{ID: p.Node, Addr: p.Peer}, Voter: !p.NeverVote, Observer: p.NeverVote})
	}
	return members
}
