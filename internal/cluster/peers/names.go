package peers

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A machine that has lost its disk returns with a new node id, but with the name and often the address that the
// operator gave it. It is then the successor of its old member, and package membership removes the old member once the
// successor has caught up. If two running nodes shared a name by mistake, the same rule would remove one, and the
// cluster would lose a voter.
//
// Invariants:
//
//   - A node does not join while a member with its name answers.
//   - A node that has met a running member with its name sets Renamed in node.json, which its profile passes on. Its
//     name makes it nobody's successor while that flag is set.
//   - Likewise a member that has changed its name (Renamed) or its address (Moved) replaces nobody through the new
//     value, and an initial member of the cluster replaces nobody at all.

// successors returns the nodes that may have replaced a member.
func (r *Roster) successors(id transport.NodeID) (ids []transport.NodeID) {
	all := append(r.records.profiles(), r.Own())
	at := slices.IndexFunc(all, func(p peerinfo.Profile) bool { return p.Node == id })
	if at < 0 {
		return nil
	}
	for _, p := range all {
		if r.replaces(p, all[at]) {
			ids = append(ids, p.Node)
		}
	}
	return ids
}

// replaces reports whether a node may have replaced a member. If both have a name, the names must match, and the
// address does not count, because it may have changed hands. Otherwise the addresses must match.
func (r *Roster) replaces(p, member peerinfo.Profile) bool {
	matches := p.Peer == member.Peer && !p.Moved
	if p.Name != "" && member.Name != "" {
		matches = p.Name == member.Name && !p.Renamed
	}
	// An initial member has Moved and Renamed in its profile. But the known profile may be from before the cluster
	// formed, so node.json is checked too.
	initial := slices.ContainsFunc(r.dir.Identity().InitialMembers, func(m datadir.InitialMember) bool { return m.Node == p.Node })
	return p.Node != member.Node && matches && !initial
}

// checkSuccession returns an error while this node replaces a voter, and the cluster still lacks that voter's vote. Whoever
// replaces the next disk as soon as this node is ready would otherwise lose the majority.
func (r *Roster) checkSuccession() error {
	self, members := r.dir.Identity().Node, r.replica.Members()
	indexOf := func(id transport.NodeID) int {
		return slices.IndexFunc(members, func(m raftgroup.Member) bool { return m.ID == id })
	}
	own := indexOf(self)
	if own < 0 || r.config.NeverVote {
		return nil
	}
	profile := r.Own()
	for _, p := range r.records.profiles() {
		if !r.replaces(profile, p) {
			continue
		}
		// As on the leader, only the newer of two members replaces the other.
		at := indexOf(p.Node)
		stillVotes := at >= 0 && at < own && members[at].Voter
		// The leader removes the predecessor first, and then promotes the successor.
		awaitsVote := at < 0 && !members[own].Voter && r.lacksVoters(members)
		if stillVotes || awaitsVote {
			return fmt.Errorf("this node replaces the member %s, and has not taken over its vote yet", p.Node)
		}
	}
	return nil
}

// lacksVoters reports whether the leader gives the next standby a vote.
func (r *Roster) lacksVoters(members []raftgroup.Member) bool {
	wanted, _ := r.replica.Data().Machine.Voters()
	if wanted == 0 { // Stored(v0.7.0): below level.Voters, an even number of voters is completed
		return Votes(members)%2 == 0
	}
	return Votes(members) < wanted
}

// noteNamesake takes the profile that a running node of this cluster has just sent. If that node is a member with this
// node's name, it logs the mistake once and sets Renamed. The node stops if it cannot save the flag.
func (r *Roster) noteNamesake(other peerinfo.Profile) {
	if other.Name == "" || other.Name != r.config.Name || !r.isMember(other.Node) {
		return
	}
	if r.namesakeLogged.CompareAndSwap(false, true) {
		r.config.Log.Error("another member has the same name: restart the nodes one at a time, each with its own --name", "name", other.Name, "other_peer", other.Peer)
	}
	if err := r.setRenamed(true); err != nil {
		r.config.Fail(err)
	}
}

// setRenamed saves datadir.Identity.Renamed if it changes.
func (r *Roster) setRenamed(renamed bool) error {
	if r.dir.Identity().Renamed == renamed {
		return nil
	}
	return r.dir.Update(func(id *datadir.Identity) { id.Renamed = renamed })
}

// checkName returns an error while a member of the cluster that this new node wants to join has its name, and is not
// lost. in is the answer of a node of that cluster.
//
// A silent member that has never answered this node counts as lost: that is the usual replacement of a disk. A member
// that has answered counts as lost only after Config.ReplaceAfter, since it may be restarting. A silent observer, which
// never votes, counts as lost immediately, because replacing it costs no vote.
func (b *bootstrap) checkName(ctx context.Context, in *peerinfo.Info) error {
	self := b.dir.Identity()
	var holder peerinfo.Profile
	for _, p := range append(in.Profiles, in.Profile) {
		if p.Name == "" || p.Name != self.Name || p.Node == self.Node || !in.MayHave(p.Node) {
			continue
		}
		holder = p
		if answer := b.askAll(ctx, []string{p.Peer})[0]; answer.Node == p.Node && answer.Name == p.Name {
			b.nameSeen = time.Now()
			return cmp.Or(b.setRenamed(true), fmt.Errorf("the name %q belongs to the member at %s, which answers: choose another name, or remove that member", p.Name, p.Peer))
		}
	}
	isLost := b.config.ReplaceAfter >= 0 && time.Since(b.nameSeen) > b.config.ReplaceAfter
	observes := holder.NeverVote && !slices.Contains(in.Voters, holder.Node)
	hasMetHolder := holder.Node != "" && self.Renamed
	if hasMetHolder && !isLost && !observes {
		return fmt.Errorf("the name %q belongs to the member at %s, which ran at the same time as this node and may be restarting: choose another name, or remove that member",
			holder.Name, holder.Peer)
	}
	// The name is free, or its holder is lost. So this node may join, as the successor of the holder if there is one.
	return b.setRenamed(false)
}
