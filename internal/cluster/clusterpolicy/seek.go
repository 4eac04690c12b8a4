package clusterpolicy

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A node with an empty data directory cannot tell the first start of its cluster from the loss of every disk that it knows
// of. So it asks at all addresses in Config.Join, joins the cluster that it finds there, and otherwise waits for init.
//
// Only a lone node begins a cluster by itself. It admits nobody, so it never stands in for a cluster with other members.
// Its flag may be left from before its cluster grew, so it first listens for members that dial it.
//
// A node that has left a cluster never founds one, because the cluster may continue on a node that is in nobody's Config.Join. A
// remembered address counts only for the same cluster or its recovery: it may have gone to a rehearsal, whose lineage looks like
// that of a real restore.

// MembersMax bounds the members of a cluster that are no observers: nine voters survive the loss of four, and each more
// makes every write slower.
const MembersMax = 9

// CheckStart returns an error if a node with an identity could never get into a cluster.
func CheckStart(id datadir.Identity, s Settings) error {
	switch {
	case len(s.Others) > 0, s.Position > 0 && !s.Alone:
		return nil
	case id.Removed:
		return fmt.Errorf("%w: start it with --join, and without --alone, to let it join as a new member", fatal.ErrRemoved)
	case id.Seeks != "" && s.Alone:
		return fmt.Errorf("the node belongs to cluster %s, so it cannot run alone: start it with --join instead of --alone; to begin a new cluster, move its data directory away, and keep it", id.Seeks)
	case id.Cluster == "" && !s.Alone && s.AloneAfter == 0:
		return errors.New("the node belongs to no cluster yet: name the peer addresses of the members with --join (Config.Join), " +
			"or start a cluster of this node alone with --alone (Config.Alone)")
	}
	return nil
}

// ErrNotAlone refuses a member that has Config.Alone and other members: after the loss of its disk, it would serve an empty state.
var ErrNotAlone = errors.New("this node has other members, so it cannot run alone: start it with serve and --join (Config.Join) instead of --alone (Config.Alone) or dev; " +
	"list the peer addresses of the voters there, which is only its own if the others are observers")

// CheckAlone stops such a member.
func (n *Node) CheckAlone() Action {
	if !n.Alone || len(n.Members) == 1 && n.Members[0].ID == n.Node {
		return Action{}
	}
	return stop(ErrNotAlone)
}

// Lone is the error with which a lone node refuses each node that wants to join it.
func (n *Node) Lone() error {
	return fmt.Errorf("the node %s runs alone, and admits no other member: restart it with serve and --join %s (Config.Join), "+
		"and without --alone (Config.Alone)", n.Describe(), n.Peer)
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

// ListDigest identifies some addresses, in any order, for datadir.Identity.LeftWith.
func ListDigest(addrs []string) string {
	sum := sha256.Sum256([]byte(strings.Join(slices.Sorted(slices.Values(addrs)), ",")))
	return hex.EncodeToString(sum[:8])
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
	// by itself only if the nodes in its list have left the same cluster, or if that list is unchanged and leads to no node.
	isFellow := func(other peerinfo.Answer) bool { return other.Seeks == n.Seeks }
	isConfigured := func(other peerinfo.Answer) bool {
		return other.Err == nil && other.Node != n.Node && slices.Contains(n.Others, other.Addr)
	}
	isListStale := n.Stored.LeftWith == ListDigest(n.Others) && !slices.ContainsFunc(all, isConfigured)
	if a.Cluster == n.Seeks && !n.NeverVote && len(n.Others) > 0 && !slices.ContainsFunc(all, isFellow) && !isListStale {
		return false
	}
	// The configured addresses win if an operator has restored a backup there.
	return !slices.ContainsFunc(all, func(other peerinfo.Answer) bool { return other.Cluster != "" && other.History().Continues(a.History()) })
}

// Seek decides for a node in no cluster, from the answers at SeekAddrs. fresh is an unused cluster id.
func (n *Node) Seek(answers []peerinfo.Answer, fresh string) Action {
	found := []peerinfo.Info{n.Info}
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
		default:
			found = append(found, a.Info)
		}
	}
	if members := slices.DeleteFunc(slices.Clone(found), func(info peerinfo.Info) bool { return info.Cluster == "" }); len(members) > 0 {
		return n.choose(members, answers)
	}
	for _, info := range found {
		if text := formerCluster(&info); text != "" {
			return wait(append(missing, text)...)
		}
	}
	if n.Alone || n.AloneAfter > 0 {
		return n.beginAlone(fresh)
	}
	return wait(append(missing, n.adviseInit())...)
}

// beginAlone decides for a new node that has no address to ask.
func (n *Node) beginAlone(fresh string) Action {
	dialers := n.Waiting.Dialers
	if n.Alone && n.Waiting.Restore != "" { // as for init, observers with old data do not hold a restore back
		dialers = slices.DeleteFunc(slices.Clone(dialers), func(d peerinfo.Dialer) bool { return d.Observer })
	}
	switch {
	case n.AloneAfter > 0 && len(dialers) > 0:
		return n.stopClaimed(dialers[0])
	case n.Waiting.Listened < n.AloneAfter && n.Alone:
		return wait("the data directory is empty, so this node first listens for a cluster that dials its address")
	case n.Waiting.Listened < n.AloneAfter:
		return wait("neither --join nor --alone is given, so this node runs alone unless a cluster dials its address")
	case n.Waiting.Restore != "":
		return Action{Kind: Restore}
	}
	return Action{Kind: Found, Save: enterFirst(Enter(fresh, 1, n.LevelMax, nil), []peerinfo.Profile{n.Profile}, 0)}
}

// stopClaimed stops a new node that was about to run alone, because a cluster has dialed its address.
func (n *Node) stopClaimed(d peerinfo.Dialer) Action {
	text := fmt.Sprintf("the address %s belongs to a member of the cluster %s (reported by the node at %s), so this node does not start a cluster of its own: "+
		"start it with --join and the peer addresses of all members", n.Peer, d.Cluster, d.Peer)
	if !n.Alone {
		return stop(errors.New(text + ", or give it another address"))
	}
	action := stop(errors.New(text + ", and without --alone; to run it alone, give it another address and an empty data directory"))
	// A supervisor may start the node again while that cluster is down, or has been recovered and dials it no more.
	action.Save = func(id *datadir.Identity) { id.Seeks = d.Cluster }
	return action
}

// adviseInit says when to run init, or which dialer rules it out. A voter comes first, since it may have more than an observer.
func (n *Node) adviseInit() string {
	dialers := n.Waiting.Dialers
	if voter := slices.IndexFunc(dialers, func(d peerinfo.Dialer) bool { return !d.Observer }); voter >= 0 {
		return describeDialer(dialers[voter], n.Peer)
	}
	if len(dialers) > 0 && n.Waiting.Restore == "" {
		return describeDialer(dialers[0], n.Peer)
	}
	run := "run `" + n.InitCommand + "` once"
	if n.InitCommand == "" { // the program may have no command line
		run = "run `quorate init` once (in Go: Node.Init)"
	}
	return "if this is the first start of a new cluster, or its restore with --restore, " + run +
		"; if the cluster has had data, do not: start a member that has the data, or restore a backup"
}

// formerCluster returns why a node rules out a new cluster, with the next step; "" if it has never been in a cluster.
func formerCluster(info *peerinfo.Info) string {
	switch cluster := cmp.Or(info.Cluster, info.Seeks); {
	case cluster != "":
		return fmt.Sprintf("the node %s belongs to cluster %s, so it founds no new cluster: start that cluster, or add one of its members to --join; "+
			"if all of them are lost, move that node's data directory away before you restore a backup, and keep it: its old data may be the last copy", info.Describe(), cluster)
	case info.Waiting != nil && info.Waiting.Repairs:
		return fmt.Sprintf("the node %s repairs itself from its cluster, which does not answer: start that cluster; "+
			"if it is lost, move that node's data directory away, keep it, and restore a backup", info.Describe())
	}
	return ""
}

// describeDialer returns why a node that dials an address rules out a new cluster, with the next step.
func describeDialer(d peerinfo.Dialer, addr string) string {
	return fmt.Sprintf("the node at %s has data of cluster %s and dials %s, so init founds no new cluster: add %s to --join and restart; "+
		"if that cluster has lost its majority, first run recover on that node; stop it only if its data is not wanted",
		d.Peer, cmp.Or(d.Cluster, "(unknown)"), addr, d.Peer)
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
	// Observers may be left from before a restore or a recovery, whose first members name a later beginning than entry 1.
	if at := slices.IndexFunc(members, func(info peerinfo.Info) bool { return info.Began > 1 && !info.IsObserver() }); at >= 0 {
		restored := members[at].Cluster
		members = slices.DeleteFunc(members, func(info peerinfo.Info) bool { return info.Cluster != restored && isStrayObserver(&info) })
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
	founder := slices.IndexFunc(members, func(m peerinfo.Info) bool { return slices.Contains(m.First, n.Node) })
	if founder < 0 {
		return Action{Kind: Join, In: in}
	}
	in = &members[founder]
	var first []peerinfo.Profile
	for _, id := range in.First {
		first = append(first, in.ProfileOf(id))
	}
	enter := Enter(in.Cluster, in.Began, in.Level, in.Lineage)
	return Action{Kind: Adopt, Profiles: append(slices.Clone(in.Profiles), in.Profile), Save: enterFirst(enter, first, in.FirstVoters)}
}

// Enter returns the change of node.json that makes a node a member, since the configuration with an index.
func Enter(cluster string, since uint64, level int, lineage []datadir.Ancestor) func(*datadir.Identity) {
	return func(id *datadir.Identity) {
		id.Cluster = cluster
		id.Since = since
		id.Lineage = lineage
		id.Seeks, id.JoinAt, id.LeftWith, id.CoveredBy = "", "", "", ""
		id.RaiseLevel(level)
	}
}

// stop stops the node until an operator changes something.
func stop(err error) Action { return Action{Kind: Stop, Err: fatal.Permanent(err)} }

// stopCopy stops a node that has found another one with its id.
func stopCopy(addr string, id transport.NodeID) Action {
	return stop(fmt.Errorf("the node at %s has the same id as this one, %s: its data directory is a copy; give one of them an empty directory", addr, id))
}
