package node

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// own returns the profile of this node.
func (e *exchange) own() profile { return profileOf(e.config, e.dir.identity()) }

// addresses returns all addresses at which there may be other members.
func (e *exchange) addresses() []string {
	id := e.dir.identity()
	addrs := slices.Clone(e.config.Join)
	for _, m := range id.InitialMembers {
		addrs = append(addrs, e.locate(m.Node))
	}
	for _, p := range e.records.profiles() {
		addrs = append(addrs, p.Peer)
	}
	slices.Sort(addrs)
	return slices.DeleteFunc(slices.Compact(addrs), func(addr string) bool { return addr == "" || addr == id.Peer })
}

// locate returns the address of a member's peer port, "" if it is not known.
func (e *exchange) locate(id transport.NodeID) string {
	own := e.dir.identity()
	if id == own.Node {
		return own.Peer
	}
	if p := e.records.profile(id); p.Peer != "" {
		return p.Peer
	}
	// The profiles may be lost with members.json.
	for _, m := range own.InitialMembers {
		if m.Node == id {
			return m.Peer
		}
	}
	return ""
}

// profile returns the newest profile of a member, which may be this node.
func (e *exchange) profile(id transport.NodeID) profile {
	if own := e.own(); own.Node == id {
		return own
	}
	p := e.records.profile(id)
	if p.Peer == "" {
		p.Peer = e.locate(id)
	}
	return p
}

// describe returns the name and the address of a member, or the address alone.
func (e *exchange) describe(id transport.NodeID) string {
	p := e.profile(id)
	if p.Name == "" || p.Peer == "" {
		return p.title()
	}
	return p.Name + " at " + p.Peer
}

// isMember reports whether a node is among the members.
func (e *exchange) isMember(id transport.NodeID) bool {
	return slices.ContainsFunc(e.members(), func(m raftgroup.Member) bool { return m.ID == id })
}

// members returns the members of the cluster as far as this node knows.
func (e *exchange) members() []raftgroup.Member {
	members := e.replica.Members()
	if len(members) > 0 {
		return members
	}
	if e.frozen.Load() { // raft does not run, and the initial members may have been replaced
		for _, p := range append(e.records.profiles(), e.own()) {
			members = append(members, raftgroup.Member{Member: transport.Member{ID: p.Node, Addr: p.Peer}, Voter: true})
		}
		return members
	}
	for _, m := range e.dir.identity().InitialMembers {
		members = append(members, raftgroup.Member{Member: transport.Member{ID: m.Node, Addr: e.locate(m.Node)}, Voter: true})
	}
	return members
}

// describeAll returns the names and addresses of members.
func (e *exchange) describeAll(ids []transport.NodeID) string {
	var texts []string
	for _, id := range ids {
		texts = append(texts, e.describe(id))
	}
	return strings.Join(texts, ", ")
}

// votes counts the voters among members.
func votes(members []raftgroup.Member) (count int) {
	for _, m := range members {
		if m.Voter {
			count++
		}
	}
	return count
}

// joinNames returns one or more names in the form "a, b and c".
func joinNames(names []string) string {
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}
