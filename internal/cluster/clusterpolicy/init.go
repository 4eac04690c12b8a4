package clusterpolicy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// An operator founds a cluster with init, which repeats one attempt until it succeeds or is declined. The attempt goes to the
// founder, the first voting node in Config.Join. All nodes must find the same nodes there, so two inits have one founder.
//
// The founder saves the cluster id and the first voters in one write. That is the moment that counts, so an interrupted init
// leaves a cluster or nothing. The other first voters adopt the cluster from any member (seek.go), and all are in its first
// configuration. After a restore they begin with an empty log, so nothing commits before a majority has the backup.
//
// The sender repeats short attempts, because a request that waited on a node could found a cluster after the operator had given
// up. New nodes note who dials them, since members that are in nobody's Config.Join still ping each voter. A dial is only a
// reason to refuse.

// Request is one attempt of init.
type Request struct {
	// Voters is the number that the operator has given, or 0.
	Voters int `json:"voters,omitempty"`
	// Elapsed is the time since the first attempt. Listen is the time within which a member that runs dials each other member.
	Elapsed time.Duration `json:"elapsed"`
	Listen  time.Duration `json:"listen"`
}

// listed returns this node and the nodes at Config.Join, in that list's order, and what keeps it from knowing all of them.
func (n *Node) listed(answers []peerinfo.Answer) (nodes []peerinfo.Answer, doubts []string) {
	self := peerinfo.Answer{Addr: n.Peer, Info: n.Info}
	if n.Position > 0 {
		nodes = append(nodes, self)
	}
	for i, addr := range n.Others {
		a := answerAt(answers, addr)
		if a.Err == nil && a.Node == n.Node { // its own answer is older, and another init may have founded the cluster since
			a = &peerinfo.Answer{Addr: addr, Info: n.Info}
		}
		switch twin := indexOf(nodes, a.Node); {
		case a.Err != nil:
			doubts = append(doubts, a.DescribeError())
		case twin >= 0: // one of the names may be stale, and hide the node that has the data
			doubts = append(doubts, fmt.Sprintf("%s and %s in --join lead to the same node: correct the list or the name servers", nodes[twin].Addr, addr))
		case i+1 < n.Position:
			nodes = slices.Insert(nodes, len(nodes)-1, *a)
		default:
			nodes = append(nodes, *a)
		}
	}
	if indexOf(nodes, n.Node) < 0 {
		nodes = append(nodes, self)
	}
	return nodes, doubts
}

func indexOf(answers []peerinfo.Answer, id transport.NodeID) int {
	return slices.IndexFunc(answers, func(a peerinfo.Answer) bool { return a.Node == id })
}

// Finds returns the nodes that may vote among this node and those at Config.Join; nil unless each address leads to a node of its own.
func (n *Node) Finds(answers []peerinfo.Answer) (ids []transport.NodeID) {
	nodes, doubts := n.listed(answers)
	for _, a := range nodes {
		if !a.NeverVote && doubts == nil {
			ids = append(ids, a.Node)
		}
	}
	return ids
}

// InitAddrs returns the addresses that init asks after Others: those that the nodes advertise, and those of their members.
func (n *Node) InitAddrs(answers []peerinfo.Answer) (addrs []string) {
	nodes, _ := n.listed(answers)
	for _, a := range nodes {
		for _, p := range append(slices.Clone(a.Profiles), a.Profile) {
			isAsked := p.Peer == n.Peer || slices.Contains(n.Others, p.Peer) || slices.Contains(addrs, p.Peer)
			if !isAsked && (!p.NeverVote || slices.Contains(a.Voters, p.Node)) {
				addrs = append(addrs, p.Peer)
			}
		}
	}
	return addrs
}

// Init decides on an attempt, from the answers at Others and InitAddrs. fresh is an unused cluster id. The action is Proceed if
// the node In leads a cluster, and otherwise Wait, Decline, Forward, Found or Restore.
func (n *Node) Init(answers []peerinfo.Answer, r Request, fresh string) Action {
	nodes, doubts := n.listed(answers)
	answers = append(slices.Clone(answers), peerinfo.Answer{Addr: n.Peer, Info: n.Info})
	restores := slices.ContainsFunc(nodes, func(a peerinfo.Answer) bool { return a.Waiting != nil && a.Waiting.Restore != "" })
	if restores { // an observer with old data follows the restore by itself, and keeps that data
		nodes = slices.DeleteFunc(nodes, func(a peerinfo.Answer) bool { return a.IsObserver() && formerCluster(&a.Info) != "" })
	}
	if at := slices.IndexFunc(nodes, func(a peerinfo.Answer) bool { return a.Service != n.Service }); at >= 0 {
		return decline(failed("the node at %s runs the service %q and this one runs %q: correct --join", nodes[at].Addr, nodes[at].Service, n.Service))
	}
	if members := slices.DeleteFunc(slices.Clone(nodes), func(a peerinfo.Answer) bool { return a.Cluster == "" }); len(members) > 0 {
		return meetMembers(members, answers, doubts, r)
	}
	if err := n.checkNew(nodes); err != nil {
		return decline(err)
	}
	if action := meetDialers(nodes, answers, restores, r); action.Kind != Proceed {
		return action
	}
	voters := slices.DeleteFunc(slices.Clone(nodes), func(a peerinfo.Answer) bool { return a.NeverVote })
	for _, a := range voters {
		if doubts == nil && a.Node != n.Node && answerAt(answers, a.Peer).Node != a.Node {
			doubts = append(doubts, fmt.Sprintf("the node at %s advertises %s, which does not lead to it: correct its --advertise or the name servers", a.Addr, a.Peer))
		}
	}
	switch {
	case doubts != nil:
		return wait(doubts...)
	case len(voters) == 0:
		return decline(failed("all nodes in --join are observers, which found no cluster: list the voters"))
	}
	// The others do not know a node that their lists omit. It joins them later.
	other := voters[0]
	isOmitted := n.Position == 0 && other.Waiting.Finds != nil && !slices.Contains(other.Waiting.Finds, n.Node)
	if n.NeverVote || isOmitted {
		return Action{Kind: Forward, In: &other.Info}
	}
	if action := n.compareLists(nodes, n.Finds(answers), r); action.Kind != Proceed {
		return action
	}
	return n.found(voters, r, fresh)
}

// meetMembers decides if some nodes are in a cluster. Their leader has to answer itself, since they name it for a while after its end.
func meetMembers(members, answers []peerinfo.Answer, doubts []string, r Request) Action {
	mayElect := doubts != nil || r.Elapsed < r.Listen
	for _, m := range members {
		voters := m.Voters
		if len(voters) == 0 { // raft has not started, or has no log yet
			voters = m.First
		}
		present := slices.DeleteFunc(slices.Clone(voters), func(id transport.NodeID) bool { return indexOf(answers, id) < 0 })
		hasMajority := len(present) > len(voters)/2
		// A leader that has just lost its majority soon notices.
		at := indexOf(answers, m.Leader)
		leads := m.Leader != "" && at >= 0 && answers[at].Leader == m.Leader
		if leads && (hasMajority || r.Elapsed >= r.Listen) {
			return Action{In: &answers[at].Info}
		}
		mayElect = mayElect || hasMajority
	}
	best := slices.MaxFunc(members, func(a, b peerinfo.Answer) int { return a.End.Compare(b.End) })
	next := "start its other members; if they are permanently lost, run recover on this one"
	if best.End.Index == 0 {
		next = "start its other members; if they are permanently lost, empty this one's data directory, which has no data, and run init again"
	}
	text := fmt.Sprintf("the node %s is a member of cluster %s, of which no leader answers: %s", best.Describe(), best.Cluster, next)
	if mayElect {
		return wait(append(doubts, text)...)
	}
	return decline(failed("%s", text))
}

// checkNew returns an error unless some nodes in no cluster have never been in one, and can begin one together.
func (n *Node) checkNew(nodes []peerinfo.Answer) error {
	for i, a := range nodes {
		if text := formerCluster(&a.Info); text != "" {
			return failed("%s", text)
		}
		if a.Waiting == nil || a.LevelMax < n.PeerLevelMin {
			return failed("the node %s runs a release of Quorate without init: run this release on all first nodes of a new cluster", a.Describe())
		}
		for _, b := range nodes[:i] {
			switch {
			case a.Peer == b.Peer:
				return failed("two nodes advertise the same address %s: give each node its own --advertise address", a.Peer)
			case a.Name != "" && a.Name == b.Name:
				return failed("the nodes at %s and %s have the same name %q: give each node its own --name, or omit it", b.Peer, a.Peer, a.Name)
			case !a.NeverVote && !b.NeverVote && a.Waiting.Restore != b.Waiting.Restore:
				return failed("the nodes disagree on --restore: %s has %s, and %s has %s; restart them with the same setting",
					b.Describe(), cmp.Or(b.Waiting.Restore, "none"), a.Describe(), cmp.Or(a.Waiting.Restore, "none"))
			}
		}
	}
	return nil
}

// meetDialers declines while a node of an earlier cluster dials one of some new nodes.
func meetDialers(nodes, answers []peerinfo.Answer, restores bool, r Request) (action Action) {
	for _, a := range nodes {
		for _, d := range a.Waiting.Dialers {
			// A dialer that answers this node or the dialed one may have been founded meanwhile, by this init or another.
			// A new one may be an observer that has yet to say so.
			isRecent := d.Ago < r.Elapsed
			hasAnswered := indexOf(answers, d.Node) >= 0 || slices.Contains(a.Waiting.Finds, d.Node)
			mayBeExempt := restores && a.Waiting.Listened < r.Listen
			switch {
			case restores && d.Observer:
			case isRecent && !hasAnswered && !mayBeExempt:
				return decline(failed("%s", describeDialer(d, a.Peer)))
			case d.Ago < r.Listen: // the operator may just have stopped it
				action = wait(describeDialer(d, a.Peer))
			}
		}
	}
	return action
}

// compareLists lets init proceed once all nodes find the same voters as this one, and have listened for long enough.
func (n *Node) compareLists(nodes []peerinfo.Answer, finds []transport.NodeID, r Request) Action {
	var waits []string
	for _, a := range nodes {
		agrees := sameSet(a.Waiting.Finds, finds)
		// With equal lists, the other node has not yet noticed a restart, or its name servers answer differently.
		listsDiffer := !sameSet(append([]string{a.Peer}, a.Join...), append([]string{n.Peer}, n.Join...))
		hasSettled := a.Waiting.Finds != nil && r.Elapsed >= r.Listen
		switch {
		case !agrees && listsDiffer && hasSettled:
			return decline(failed("the nodes disagree on --join: %s has %s, and %s has %s; restart them with the same list",
				n.Describe(), strings.Join(n.Join, ","), a.Describe(), strings.Join(a.Join, ",")))
		case !agrees:
			waits = append(waits, fmt.Sprintf("%s does not find the same nodes at its --join %s", a.Describe(), strings.Join(a.Join, ",")))
		case a.Waiting.Listened < r.Listen:
			waits = append(waits, a.Describe()+" is still listening for members of an earlier cluster")
		}
	}
	if waits != nil {
		return wait(waits...)
	}
	return Action{}
}

func sameSet[T cmp.Ordered](a, b []T) bool {
	sorted := func(list []T) []T { return slices.Compact(slices.Sorted(slices.Values(list))) }
	return slices.Equal(sorted(a), sorted(b))
}

// found begins a cluster of new nodes that agree, if this node is the first of them.
func (n *Node) found(voters []peerinfo.Answer, r Request, fresh string) Action {
	if len(voters) > MembersMax {
		return decline(failed("%d voting nodes in --join are over the limit of %d: list fewer, or start some with --never-vote", len(voters), MembersMax))
	}
	if len(voters) == 1 && n.Position == 0 { // the name of another voter may be stale, and no second node would notice
		return decline(failed("--join leads to no other voter: to found a cluster of one voter, list its address exactly as it is advertised, %s", n.Peer))
	}
	isOrder := func(id transport.NodeID, a peerinfo.Answer) bool { return id == a.Node }
	if slices.ContainsFunc(voters, func(a peerinfo.Answer) bool { return !slices.EqualFunc(a.Waiting.Finds, voters, isOrder) }) {
		sorting.Stable(voters, func(a, b peerinfo.Answer) int { return cmp.Compare(a.Title(), b.Title()) })
	}
	if voters[0].Node != n.Node {
		return Action{Kind: Forward, In: &voters[0].Info}
	}
	count, common := cmp.Or(r.Voters, max(len(voters), datadir.VotersDefaultMin)), n.LevelMax
	var first []peerinfo.Profile
	for _, a := range voters {
		common = min(common, a.LevelMax)
		a.Moved, a.Renamed = true, true // an initial member replaces no other member
		first = append(first, a.Profile)
	}
	first = first[:min(count, len(first))]
	if n.Waiting.Restore != "" {
		return Action{Kind: Restore, Profiles: first, Voters: r.Voters}
	}
	return Action{Kind: Found, Profiles: first, Save: enterFirst(Enter(fresh, 1, common, nil), first, count)}
}

// enterFirst adds to a result of Enter that the node is one of the initial members, who know the number of voters from init.
func enterFirst(enter func(*datadir.Identity), first []peerinfo.Profile, voters int) func(*datadir.Identity) {
	return func(id *datadir.Identity) {
		enter(id)
		id.SetInitial(peerinfo.InitialMembers(first), voters)
	}
}
