package clusterpolicy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A node in no cluster joins one or forms one, whichever is right. So the command line is the same on all nodes, and for
// each start. The node asks at all addresses in Config.Join:
//
//   - One of those nodes is in a cluster: the node asks the leader of that cluster to add it, until it does.
//   - None is, and all of them answer: they form a cluster. Each node reports the ids that it found at the join addresses
//     of all nodes. Once the reports agree, the node with the lowest id draws the cluster id; the others ask until one of
//     them knows a cluster that was formed with this node, and adopt it. Each writes the same first entry, so that losing
//     any of them at that moment loses one member, and not the list.
//   - One is silent: it may be the rest of a cluster whose other members have lost their disks. The node waits.
//   - One has left a cluster, and has set its data aside: that cluster has the data, wherever it runs. The node waits.
//
// An observer takes no part in forming. A new cluster begins at the highest level that all of its first members support. If
// any of them has Config.Restore, the one of these with the lowest id restores the backup alone, and the others join it.

// MembersMax bounds the members of a cluster that are no observers: nine voters survive the loss of four, and each more
// makes every write slower.
const MembersMax = 9

// ErrDuplicate is wrapped by the error of a node that has the name or the address of another new node.
var ErrDuplicate = errors.New("so the cluster does not form")

// CheckStart returns an error if a node with an identity could never get into a cluster.
func CheckStart(id datadir.Identity, s Settings) error {
	switch {
	case len(s.Others) > 0:
		return nil
	case id.Removed:
		return fmt.Errorf("%w: start it with --join to let it join as a new member", fatal.ErrRemoved)
	case id.Cluster == "" && !s.MayBeAlone: // a list without other nodes may be the rest of a longer one
		return errors.New("the node belongs to no cluster yet: name the peer addresses of other members with --join (Config.Join), " +
			"or start a cluster of this node alone with --alone (Config.Alone)")
	}
	return nil
}

// SeekAddrs returns the addresses that a node in no cluster asks, given the answers of the previous round.
func (n *Node) SeekAddrs(previous []peerinfo.Answer) []string {
	addrs := append(slices.Clone(n.Others), n.Stored.JoinAt)
	for _, a := range previous {
		if !n.onlyRemembers(a.Addr) {
			addrs = append(addrs, a.Join...)
		}
	}
	slices.Sort(addrs)
	return slices.DeleteFunc(slices.Compact(addrs), func(addr string) bool { return addr == "" || addr == n.Peer })
}

// onlyRemembers reports whether an address is the one at which this node has last heard of its cluster, and is not configured.
func (n *Node) onlyRemembers(addr string) bool {
	return addr == n.Stored.JoinAt && !slices.Contains(n.Others, addr)
}

// counts reports whether an answer is evidence of the cluster that this node should join.
func (n *Node) counts(a *peerinfo.Answer, all []peerinfo.Answer) bool {
	// Stored(v0.5.0): that release has saved only the address, so Seeks may be empty.
	if !n.onlyRemembers(a.Addr) || a.Err != nil || n.Seeks == "" {
		return true
	}
	if a.Cluster != n.Seeks && !a.History().IsRecoveryOf(n.Seeks) {
		return false // the address has changed hands, perhaps to a rehearsal of the same cluster
	}
	// An operator may send a removed voter to another cluster, which may be silent or still forming. So the voter returns
	// by itself only if the nodes in its list have left the same cluster.
	isFellow := func(other peerinfo.Answer) bool { return other.Seeks == n.Seeks }
	if a.Cluster == n.Seeks && !n.NeverVote && len(n.Others) > 0 && !slices.ContainsFunc(all, isFellow) {
		return false
	}
	// The configured addresses win if an operator has restored a backup there.
	return !slices.ContainsFunc(all, func(other peerinfo.Answer) bool { return other.Cluster != "" && other.History().Continues(a.History()) })
}

// Seek decides for a node in no cluster, from the answers at SeekAddrs. fresh is an unused cluster id.
func (n *Node) Seek(answers []peerinfo.Answer, fresh string) Action {
	found := []peerinfo.Info{n.Info} // each node once, also if it has several addresses
	var missing []string
	for _, a := range answers {
		switch {
		case !n.counts(&a, answers):
		case a.Err != nil:
			missing = append(missing, a.DescribeError())
		case a.Node == n.Node && a.Peer != n.Peer:
			return stopCopy(a.Addr, n.Node)
		case a.Service != n.Service:
			return stop(fmt.Errorf("the node at %s runs the service %q and this one runs %q", a.Addr, a.Service, n.Service))
		case a.Cluster != "" && a.Level > n.LevelMax:
			return stop(level.Unsupported("the node at "+a.Addr, a.Level, n.LevelMax, a.Version))
		case !slices.ContainsFunc(found, func(other peerinfo.Info) bool { return other.Node == a.Node }):
			found = append(found, a.Info)
		}
	}
	if members := slices.DeleteFunc(slices.Clone(found), func(info peerinfo.Info) bool { return info.Cluster == "" }); len(members) > 0 {
		return n.choose(members, answers)
	}
	former := slices.IndexFunc(found, func(info peerinfo.Info) bool { return info.Seeks != "" })
	switch {
	case former >= 0:
		return wait(append(missing, fmt.Sprintf("the node at %s belongs to cluster %s, so it forms no new cluster: start that cluster, or add one of its members to --join; "+
			"if all of them are lost, move that node's data directory away before you restore a backup, and keep it: its old data may be the last copy", found[former].Peer, found[former].Seeks))...)
	case len(missing) > 0:
		return wait(missing...)
	case n.Repairs:
		return wait("this node repairs itself from its cluster, and none of the other nodes has that cluster any more: keep its data directory, and restore a backup")
	case n.NeverVote:
		return wait("no node in --join is in a cluster, and an observer forms none: start the voters")
	}
	return n.form(found, fresh)
}

// choose decides which cluster to enter, from one or more nodes that are in a cluster.
func (n *Node) choose(members []peerinfo.Info, answers []peerinfo.Answer) Action {
	// A node of a cluster that a recovery has ended stops as soon as it hears of that. Even a rehearsal knows of the recovery.
	members = slices.DeleteFunc(members, func(old peerinfo.Info) bool {
		return slices.ContainsFunc(answers, func(a peerinfo.Answer) bool { return a.Cluster != old.Cluster && a.History().HasEnded(old.Cluster) })
	})
	if len(members) == 0 {
		return wait("the cluster in --join was recovered as another one: start that cluster, or add one of its members to --join")
	}
	// A node without a log proves nothing beside one that has a log: its cluster may have been lost before it got the data.
	isEmpty := func(info peerinfo.Info) bool { return info.End.Index == 0 }
	if withLog := slices.DeleteFunc(slices.Clone(members), isEmpty); len(withLog) > 0 {
		members = withLog
	}
	in := &members[0]
	for _, other := range members {
		if other.Cluster == in.Cluster {
			continue
		}
		text := fmt.Sprintf("the addresses to join belong to two clusters: the node at %s is in %s, and the one at %s in %s", in.Peer, in.Cluster, other.Peer, other.Cluster)
		if in.History().Continues(other.History()) || other.History().Continues(in.History()) {
			// A restore is under way, and the operator has not stopped all old nodes yet.
			return wait(text, "stop the nodes of one of them, and move their data directories away")
		}
		return stop(errors.New(text))
	}
	if !slices.Contains(in.First, n.Node) {
		return Action{Kind: Join, In: in}
	}
	var first []peerinfo.Profile
	for _, id := range in.First {
		first = append(first, in.ProfileOf(id))
	}
	return Action{Kind: Adopt, Profiles: append(slices.Clone(in.Profiles), in.Profile), Save: Enter(in.Cluster, 1, in.Level, nil, first)}
}

// form decides for nodes that all answer, and have never been in a cluster. They form one once all of them see the same nodes.
func (n *Node) form(found []peerinfo.Info, fresh string) Action {
	listed := len(found)
	found = slices.DeleteFunc(found, func(info peerinfo.Info) bool { return info.NeverVote })
	slices.SortFunc(found, func(a, b peerinfo.Info) int { return cmp.Compare(a.Node, b.Node) })
	switch {
	case len(found) == 1 && listed > 1: // other nodes with this list would each form a cluster too
		return wait("all other nodes in --join are observers: list the other voters too, or start a single voter with --alone and without --join")
	case len(found) == 1 && !n.MayBeAlone:
		return stop(errors.New("all addresses in --join belong to this node: list the other members too, or start a cluster of this node alone with --alone"))
	case len(found) > MembersMax:
		return Action{Kind: Stop, Err: fmt.Errorf("%d members are over the limit of %d", len(found), MembersMax)}
	}
	if action := n.findDuplicate(found); action.Kind != Proceed {
		return action
	}
	var ids []transport.NodeID
	var profiles []peerinfo.Profile
	common := n.LevelMax
	for _, info := range found {
		if IsTooOld(&info, n.LevelMax) {
			return stopBeside(&info)
		}
		common = min(common, info.LevelMax)
		ids = append(ids, info.Node)
		info.Moved, info.Renamed = true, true // an initial member replaces no other member
		profiles = append(profiles, info.Profile)
	}
	var missing []string
	for _, info := range found {
		if info.Node != n.Node && !slices.Equal(info.Sees, ids) {
			missing = append(missing, fmt.Sprintf("%s does not see all members yet", info.Peer))
		}
	}
	action := Action{Kind: Found, Profiles: profiles, Save: Enter(fresh, 1, common, nil, profiles)}
	founder := found[max(0, slices.IndexFunc(found, func(info peerinfo.Info) bool { return info.Restores }))]
	switch {
	case len(missing) == 0 && founder.Node != n.Node && founder.Restores:
		action = wait(fmt.Sprintf("the node at %s is restoring a backup", founder.Peer))
	case len(missing) > 0, founder.Node != n.Node:
		action = wait(missing...)
	case founder.Restores:
		action.Kind = Restore
	}
	action.Sees = ids
	return action
}

// findDuplicate stops this node if it has the name or the address of another new node. If two others have, it waits.
func (n *Node) findDuplicate(found []peerinfo.Info) (action Action) {
	for i, first := range found {
		for _, second := range found[:i] {
			var err error
			switch {
			case first.Peer == second.Peer:
				err = fmt.Errorf("two nodes advertise the same address %s, %w: give each node its own --advertise address", first.Peer, ErrDuplicate)
			case first.Name != "" && first.Name == second.Name:
				err = fmt.Errorf("the nodes at %s and %s have the same name %q, %w: give each node its own --name, or omit it", first.Peer, second.Peer, first.Name, ErrDuplicate)
			default:
				continue
			}
			if first.Node == n.Node || second.Node == n.Node {
				return stop(err)
			}
			action = wait(err.Error())
		}
	}
	return action
}

// Enter returns the change of node.json that makes a node a member, since the configuration with an index. first is the
// initial members, if the node is one of them.
func Enter(cluster string, since uint64, level int, lineage []datadir.Ancestor, first []peerinfo.Profile) func(*datadir.Identity) {
	return func(id *datadir.Identity) {
		id.Cluster = cluster
		id.Since = since
		id.Lineage = lineage
		id.Seeks, id.JoinAt = "", ""
		id.RaiseLevel(level)
		for _, p := range first {
			id.InitialMembers = append(id.InitialMembers, datadir.InitialMember{Node: p.Node, Peer: p.Peer})
		}
	}
}

// stop stops the node until an operator changes something.
func stop(err error) Action { return Action{Kind: Stop, Err: fatal.Permanent(err)} }

// stopCopy stops a node that has found another one with its id.
func stopCopy(addr string, id transport.NodeID) Action {
	return stop(fmt.Errorf("the node at %s has the same id as this one, %s: its data directory is a copy; give one of them an empty directory", addr, id))
}
