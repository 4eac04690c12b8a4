// Package clusterpolicy decides which cluster a node belongs to, and what it does next. It does no I/O and reads no clock.
// Package peers asks the other nodes, passes their answers to a method of Node, and carries out the Action that it returns.
//
//	seek.go      a node in no cluster joins one, or waits; a lone node
//	init.go      an operator founds a cluster
//	leave.go     a member hears that it was removed, or that its cluster continues as another one
//	survey.go    a member compares itself with the nodes at the addresses that it knows
//	release.go   a node meets a release that is too old for a rolling upgrade
//	plan.go      an operator asks for a recovery
//	recovery.go  the survivors choose the one that continues
//	rival.go     another cluster has a member at the address of this node
//	damage.go    a node whose files are damaged
//
// The decisions keep six rules:
//
//  1. No cluster without an operator. Only init, a restore and a recovery begin one, except a lone node, which admits nobody.
//  2. No data is given up for less. A node sets its data aside only for its own cluster, or for one that continues it and
//     serves. An observer also goes back to an earlier one that serves in its place. Data that may hold writes which that
//     cluster lacks is never deleted automatically.
//  3. Only an operator ends a sound majority, and only after being shown which members would be lost.
//  4. Not knowing is not evidence. A node that knows no members has not lost them. An observer that is gone, and a
//     remembered address, prove nothing.
//  5. Advice is safe. Following any sentence of an Action keeps rules 1 to 3.
//  6. It ends. Once faults stop and the advice is followed, every node serves in one cluster that has the data, or has
//     stopped and says why. Observers need no operator.
//
// Three questions have one definition each: Alone, MajorityLost, and lineage.History.Continues.
//
// `go test ./internal/test/lifecycle` searches the life of a cluster for a story that breaks a rule.
package clusterpolicy

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/base/lineage"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Settings is the part of node.Config that the decisions need, and that Node.Info does not have.
type Settings struct {
	// Others is Config.Join, without the addresses of the node itself.
	Others []string
	// Position is the place of the node's own address in Config.Join, from 1; 0 if it is not there.
	Position int
	// Alone and InitCommand are as in Config.
	Alone       bool
	InitCommand string
	// AloneAfter is how long a new node listens for members that dial it, before it runs alone. If it is 0, a node with Alone
	// does not listen, and any other node never runs alone.
	AloneAfter time.Duration
}

// Node is what a node knows without asking.
type Node struct {
	// Info is what the node tells the others.
	peerinfo.Info
	Settings
	// Stored is node.json. Only Action.Save changes it.
	Stored *datadir.Identity
	// Members is the newest configuration. While raft has none, it is the initial members, or all profiles if Frozen is true.
	Members []raftgroup.Member
	// PeerLevelMin is the lowest LevelMax of a node with which this node may share a cluster.
	PeerLevelMin int
	// Started is true once the node takes part in raft.
	Started bool
	// Unusable is the damage of the present state of the node.
	Unusable error
	// Dismissed is true if the leader has recently said that an operator removes this node.
	Dismissed bool
	// Silent is the members that have not answered for several election timeouts, and Pinging those that have recently
	// pinged this node.
	Silent, Pinging []transport.NodeID
	Now             time.Time
}

// Kind says what a node does next.
type Kind int

// The kinds of actions. The comments name the fields of Action that belong to each.
const (
	Proceed        Kind = iota // continue as before
	Wait                       // show Text, and ask again
	Found                      // found a cluster with Profiles: Save
	Restore                    // found a cluster with Profiles from the backup, and with Voters unless that is 0
	Adopt                      // enter the cluster that another node has founded with Profiles: Save
	Join                       // ask the leader of In for admission
	Forward                    // pass the attempt of init on to In
	Stop                       // Save if it is set, and stop with Err
	Leave                      // Save, and stop with Err; the next start sets the data aside
	Refuse                     // refuse calls with Err
	AdviseRecovery             // show the command that recovers the cluster
	Decline                    // answer a request for init or a recovery with Err
	Freeze                     // Save the plan of a recovery, and leave raft by a restart with Err
	Thaw                       // give up the recovery, because In leads: Save
	Succeed                    // continue alone as a new cluster: Save
	// Kinds is the number of kinds.
	Kinds
)

// Action is a decision.
type Action struct {
	Kind Kind
	// Text and Err are the sentence for the operator.
	Text string
	Err  error
	// Save changes node.json. It gets the newest identity, which may have changed since the decision.
	Save     func(*datadir.Identity)
	Voters   int
	In       *peerinfo.Info
	Profiles []peerinfo.Profile
}

func wait(reasons ...string) Action { return Action{Kind: Wait, Text: strings.Join(reasons, "; ")} }

// Alone reports whether no other member may vote. Observers come and go, so they change nothing for the only voter.
func Alone(self transport.NodeID, members []raftgroup.Member) bool {
	return !slices.ContainsFunc(members, func(m raftgroup.Member) bool { return m.ID != self && !m.Observer })
}

// IsAlone is Alone by the newest configuration, or by the profiles while raft has none.
func (n *Node) IsAlone() bool {
	if len(n.Voters) > 0 {
		return Alone(n.Node, n.Members)
	}
	return Alone(n.Node, peerinfo.Members(n.Profiles))
}

// History replaces Info.History, since a node that has just joined has no log yet, and would take any other branch for a later one.
func (n *Node) History() lineage.History {
	return datadir.HistoryOf(n.Cluster, n.Lineage, max(n.End.Index, n.Stored.Since))
}

// MajorityLost reports whether the voters that are present are no majority. A node that knows no voters has lost none.
func MajorityLost(voters, present int) bool { return voters > 0 && present <= voters/2 }

// describe returns the name and the address of a member.
func (n *Node) describe(id transport.NodeID) string { return n.profileOf(id).Describe() }

// profileOf returns the profile of a member. The profiles may be lost with members.json, so it may have only an address.
func (n *Node) profileOf(id transport.NodeID) peerinfo.Profile {
	profile := n.ProfileOf(id)
	if at := slices.IndexFunc(n.Members, func(m raftgroup.Member) bool { return m.ID == id }); at >= 0 && profile.Peer == "" {
		profile.Peer = n.Members[at].Addr
	}
	return profile
}

// votingMembers returns the Members that have a vote.
func (n *Node) votingMembers() []raftgroup.Member {
	return slices.DeleteFunc(slices.Clone(n.Members), func(m raftgroup.Member) bool { return !m.Voter })
}

func (n *Node) hasMember(id transport.NodeID) bool {
	return slices.ContainsFunc(n.Members, func(m raftgroup.Member) bool { return m.ID == id })
}

// answerOf returns the answer of a member, which may have moved, or else the answer from its address.
func (n *Node) answerOf(m raftgroup.Member, answers []peerinfo.Answer) *peerinfo.Answer {
	if m.ID == n.Node {
		return &peerinfo.Answer{Info: n.Info}
	}
	for i := range answers {
		if answers[i].Node == m.ID && answers[i].Cluster == n.Cluster {
			return &answers[i]
		}
	}
	return answerAt(answers, m.Addr)
}

// answerAt returns the answer from an address.
func answerAt(answers []peerinfo.Answer, addr string) *peerinfo.Answer {
	for i := range answers {
		if answers[i].Addr == addr {
			return &answers[i]
		}
	}
	return &peerinfo.Answer{Err: peerinfo.ErrNoAddress}
}
