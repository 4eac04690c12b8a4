package peers

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A new node with the name of a silent member replaces that member. So no two members may have one name, and a node
// that has met a running member with its name must never count as its successor. Such a node sets Renamed in
// node.json.

// successors returns the members that may run in the place of another one: they have its name. Where one of the two has
// no name, the address decides; otherwise it may have changed hands. The initial members, and a member that took the name
// or the address later, have a place of their own: the cluster would shrink if they replaced the other one.
func (r *Roster) successors(id transport.NodeID) (ids []transport.NodeID) {
	all := append(r.records.profiles(), r.Own())
	at := slices.IndexFunc(all, func(p peerinfo.Profile) bool { return p.Node == id })
	if at < 0 {
		return nil
	}
	for _, p := range all {
		same := p.Peer == all[at].Peer && !p.Moved
		if p.Name != "" && all[at].Name != "" {
			same = p.Name == all[at].Name && !p.Renamed
		}
		// The profile of an initial member may be from before the cluster formed, and then does not say that it is one.
		initial := slices.ContainsFunc(r.dir.Identity().InitialMembers, func(m datadir.InitialMember) bool { return m.Node == p.Node })
		if p.Node != id && same && !initial {
			ids = append(ids, p.Node)
		}
	}
	return ids
}

// noteNamesake takes the profile of a node of this cluster that runs.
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

// checkName returns an error while a member of the cluster that this node wants to join has its name, and is not lost.
// A member that has answered this node counts as lost only after Config.ReplaceAfter, since it may be restarting.
// An observer counts as lost immediately: replacing it costs no vote.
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
	if holder.Node != "" && self.Renamed && !isLost && !observes {
		return fmt.Errorf("the name %q belongs to the member at %s, which ran at the same time as this node and may be restarting: choose another name, or remove that member",
			holder.Name, holder.Peer)
	}
	return b.setRenamed(false)
}
