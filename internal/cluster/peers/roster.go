package peers

import (
	"slices"
	"sync/atomic"

	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/replica"
	"github.com/quorate/quorate/internal/replication/transport"
)

// No single source says who the members are and where they are. Raft has the ids and the votes, but only while it runs.
// The profiles in members.json have the names and the addresses, but may include former members, and the file may be
// lost. node.json has the initial members with their first addresses, if this node is one of them. This file combines
// the three sources, and prefers them in that order.
//
// Nothing here sends a message, so each result may be out of date. A wrong address is harmless, because the handshake
// checks the id of the node that answers. The fields that are not atomic are set once by newRoster, and all methods are
// safe for concurrent use.

// Roster is what this node knows about the members without asking them: from its data directory, their profiles and raft.
type Roster struct {
	config   Config
	settings clusterpolicy.Settings
	dir      *datadir.Dir
	replica  *replica.Replica
	records  *memberRecords
	presence *presence
	// frozen is true while this node takes no part in raft, because its cluster is recovered.
	frozen atomic.Bool
	// advised is true while the last decision was clusterpolicy.AdviseRecovery.
	advised atomic.Bool
	// aliasPosition is the position of an address in Config.Join that is not this node's own, but leads to it; 0 if none does.
	aliasPosition atomic.Int32
	// namesakeLogged is true once this node has logged that another member has its name.
	namesakeLogged atomic.Bool
	// unstartable maps the transport.NodeID of a member to the time.Time at which it last said that it cannot start.
	unstartable syncmap.Map
}

// newRoster reads members.json. A node that finds the plan of a recovery in node.json starts frozen.
func newRoster(config Config, dir *datadir.Dir, r *replica.Replica) *Roster {
	members := func() []raftgroup.Member { return currentMembers(dir, r) }
	roster := &Roster{config: config, settings: config.Settings(), dir: dir, replica: r, records: openRecords(dir, config.Log, members)}
	roster.presence = newPresence(config, roster.describe)
	roster.frozen.Store(dir.Identity().Recovery != nil)
	return roster
}

// StoredIndex returns the last index that a member surely has in its log.
func (r *Roster) StoredIndex(id transport.NodeID) uint64 { return r.records.StoredIndex(id) }

// Own returns the profile of this node.
func (r *Roster) Own() peerinfo.Profile {
	own := ProfileOf(r.config, r.dir.Identity())
	own.JoinPosition = r.position()
	return own
}

// neverVotes reports whether a member, which may be this node, has Config.NeverVote.
func (r *Roster) neverVotes(id transport.NodeID) bool { return r.Profile(id).NeverVote }

// memberProfiles returns the profiles that this node passes on. It leaves out former members, or the nodes would keep
// teaching each other their profiles. While this node knows no configuration that includes it, it cannot tell who has
// left, and passes on all profiles.
func (r *Roster) memberProfiles() []peerinfo.Profile {
	members, committed := currentMembers(r.dir, r.replica), r.replica.Configuration()
	profiles := r.records.profiles()
	if len(members) == 0 {
		return profiles
	}
	return slices.DeleteFunc(profiles, func(p peerinfo.Profile) bool {
		// A removal that is not committed may still be undone, so both configurations count.
		inNewest := slices.ContainsFunc(members, func(m raftgroup.Member) bool { return m.ID == p.Node })
		return !inNewest && !committed.Has(p.Node)
	})
}

// currentMembers returns raft's newest configuration if that includes this node, and otherwise nil. A new member
// replays configurations from before its admission, which say nothing about who is a member now.
func currentMembers(dir *datadir.Dir, r *replica.Replica) []raftgroup.Member {
	members := r.Members()
	if !slices.ContainsFunc(members, func(m raftgroup.Member) bool { return m.ID == dir.Identity().Node }) {
		return nil
	}
	return members
}

// addresses returns all addresses at which there may be other members.
func (r *Roster) addresses() []string {
	id := r.dir.Identity()
	addrs := slices.Clone(r.config.Join)
	for _, m := range id.InitialMembers {
		addrs = append(addrs, r.locate(m.Node))
	}
	for _, p := range r.records.profiles() {
		addrs = append(addrs, p.Peer)
	}
	slices.Sort(addrs)
	return slices.DeleteFunc(slices.Compact(addrs), func(addr string) bool { return addr == "" || addr == id.Peer })
}

// locate returns the address of a member's peer port, "" if it is not known.
func (r *Roster) locate(id transport.NodeID) string { return r.Profile(id).Peer }

// Profile returns the newest profile of a member, which may be this node.
func (r *Roster) Profile(id transport.NodeID) peerinfo.Profile {
	own := r.dir.Identity()
	if id == own.Node {
		return r.Own()
	}
	p := r.records.profile(id)
	// The profiles may be lost with members.json.
	for _, m := range own.InitialMembers {
		if m.Node == id && p.Peer == "" {
			p.Peer = m.Peer
		}
	}
	return p
}

// describe returns the name and the address of a member, or the address alone.
func (r *Roster) describe(id transport.NodeID) string { return r.Profile(id).Describe() }

// RecoveryAdvice returns Config.RecoverCommand while clusterpolicy advises a recovery, and otherwise "".
func (r *Roster) RecoveryAdvice() string {
	if !r.advised.Load() {
		return ""
	}
	return r.config.RecoverCommand
}

// isMember reports whether a node is among the members.
func (r *Roster) isMember(id transport.NodeID) bool {
	return slices.ContainsFunc(r.Members(), func(m raftgroup.Member) bool { return m.ID == id })
}

// Members returns the members of the cluster as far as this node knows: raft's newest configuration, which may not be
// committed. While raft has none, a frozen node returns all nodes with a profile, and any other node the initial
// members.
func (r *Roster) Members() []raftgroup.Member {
	members := r.replica.Members()
	if len(members) > 0 {
		return members
	}
	if r.frozen.Load() { // raft does not run, and the initial members may have been replaced
		return peerinfo.Members(append(r.records.profiles(), r.Own()))
	}
	for _, m := range r.dir.Identity().InitialMembers {
		members = append(members, raftgroup.Member{Member: transport.Member{ID: m.Node, Addr: r.locate(m.Node)}, Voter: true})
	}
	return members
}

// Votes counts the voters among members.
func Votes(members []raftgroup.Member) (count int) {
	for _, m := range members {
		if m.Voter {
			count++
		}
	}
	return count
}
