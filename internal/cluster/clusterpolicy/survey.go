package clusterpolicy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Announce decides whether a member that starts may take part in its cluster, from the answers at the addresses that it
// knows. If it is alone, and another node began from the same data, each would serve a state of its own.
func (n *Node) Announce(answers []peerinfo.Answer) Action {
	if !n.IsAlone() {
		return Action{}
	}
	for _, a := range answers {
		if a.Node == n.Node && a.Peer != n.Peer {
			return stopCopy(a.Peer, n.Node)
		}
		// A restore at an address that this node only remembers may be a rehearsal, which must not stop production.
		if a.Cluster == n.Cluster || len(a.Lineage) == 0 || len(n.Lineage) == 0 || !slices.Contains(n.Others, a.Addr) {
			continue
		}
		mine, its := n.Lineage[len(n.Lineage)-1], a.Lineage[len(a.Lineage)-1]
		if mine.Cluster == its.Cluster && !mine.Recovered && !its.Recovered && its.Forked.Before(mine.Forked) && !a.NeverVote {
			return stop(fmt.Errorf("the node at %s in --join was also restored from cluster %s, and runs as a cluster of its own: "+
				"restore on one node only; give this node an empty data directory, or stop that node first", a.Peer, its.Cluster))
		}
	}
	return Action{}
}

// Survey decides for a member without a leader, from the answers at the addresses that it knows.
func (n *Node) Survey(answers []peerinfo.Answer) Action {
	if n.Leader != "" {
		return Action{}
	}
	if action := n.yieldToOthers(answers); action.Kind != Proceed {
		return action
	}
	// An older member must not end a majority that can elect a leader without it.
	if action := n.CheckReleases(n.Cluster, answers); action.Kind != Proceed && !n.hasSupportedMajority(answers) {
		return action
	}
	if n.isCatchingUp() || n.checkSurvivor(answers) != nil {
		return Action{}
	}
	voters, present := n.votingMembers(), 0
	for _, m := range voters {
		a := n.answerOf(m, answers)
		if class, _ := transport.FailureOf(a.Err); class == transport.Rejected {
			return Action{} // the credentials are the cause, whoever runs there
		}
		if !slices.Contains(n.Silent, m.ID) || n.runs(m.ID, a) {
			present++
		}
	}
	isLed := slices.ContainsFunc(answers, func(a peerinfo.Answer) bool { return a.Cluster == n.Cluster && a.Leader != "" })
	if isLed || !MajorityLost(len(voters), present) {
		return Action{}
	}
	return Action{Kind: AdviseRecovery}
}

// runs reports whether the result of a question shows that a member runs, also if it is an error. A recent ping counts if
// the member's name does not resolve, since this node then has no way to ask.
func (n *Node) runs(id transport.NodeID, a *peerinfo.Answer) bool {
	if a.Err == nil {
		return a.Node == id && a.Cluster == n.Cluster
	}
	class, _ := transport.FailureOf(a.Err)
	return transport.IsAlive(id, a.Err) || class == transport.Unresolved && slices.Contains(n.Pinging, id)
}

// yieldToOthers decides for a member without a leader that finds another cluster in the place of its own.
func (n *Node) yieldToOthers(answers []peerinfo.Answer) Action {
	var voters []string // the addresses of the other members that may vote
	var elsewhere []error
	remains := false // one of them answers for this cluster, and may be the beginning of a majority
	earlier := false // one of them is in a cluster that this one has replaced, and may be about to elect a leader
	for _, m := range n.Members {
		if m.ID == n.Node || m.Observer {
			continue
		}
		voters = append(voters, m.Addr)
		switch a := n.answerOf(m, answers); {
		case a.Cluster == n.Cluster:
			remains = true
		case a.End.Index > 0:
			earlier = earlier || n.History().Continues(a.History())
			elsewhere = append(elsewhere, fmt.Errorf("the node at %s is in the cluster %s, and this node is in the cluster %s", m.Addr, a.Cluster, n.Cluster))
		}
	}
	// A silent address may be in the right cluster. A single node of another cluster stops nobody: it may be the other
	// member of two, without its disk.
	displaced := len(voters) > 1 && len(elsewhere) == len(voters)
	alternatives := n.alternatives(answers)
	for _, s := range alternatives {
		configured := countIn(s.Cluster, n.Others, answers)
		hasAllVoters := countIn(s.Cluster, voters, answers) == len(voters)
		// It is production, and no rehearsal, if it has most of the configured addresses or those of all voters. But one
		// address that is only remembered proves nothing, so a configured address must confirm the address of a single
		// voter. The two may be different names of one machine.
		votersProve := displaced || (len(voters) == 1 && configured > 0)
		hasTakenOver := configured > len(n.Others)/2 || (hasAllVoters && votersProve)
		// An observer also goes back to an earlier cluster, unless its own may continue from it.
		isLater := s.History().Continues(n.History())
		follows := n.NeverVote && isLater || isStrayObserver(&n.Info)
		switch {
		case s.Leader == "": // no data is given up for a cluster that may never serve again
		case follows && hasTakenOver && !remains:
			err := fmt.Errorf("%w: cluster %s at %s serves in the place of its cluster, as after a restore", fatal.ErrRestart, s.Cluster, s.Peer)
			return n.leave(err, s.Cluster, s.Peer, "")
		case isLater && displaced && hasAllVoters:
			return stop(fmt.Errorf("%w\nto join them, as after a restore, %s", errors.Join(elsewhere...), moveAway(voters[0])))
		}
	}
	switch {
	case alternatives != nil:
		s := alternatives[max(0, slices.IndexFunc(alternatives, func(s *peerinfo.Info) bool { return s.Leader != "" }))]
		return wait(fmt.Sprintf("the node at %s is in cluster %s, %s", s.Peer, s.Cluster, n.adviseBeside(s)))
	case displaced:
		err := fmt.Errorf("%w\nthose nodes do not continue this node's cluster: if their data is not wanted, as after lost disks, stop them, empty their data directories, "+
			"and run recover on this node; to join them instead, %s", errors.Join(elsewhere...), moveAway(voters[0]))
		if earlier {
			return wait(strings.ReplaceAll(err.Error(), "\n", "; "))
		}
		return stop(err)
	}
	return Action{}
}

// adviseBeside says how one of the alternatives is related to the cluster of this node, and what an operator can do.
func (n *Node) adviseBeside(s *peerinfo.Info) string {
	switch {
	case s.Leader == "":
		return "which continues this one but has no leader: start the other nodes of that cluster, or run recover there; if it is a rehearsal or a mistake, stop its nodes"
	case !s.History().Continues(n.History()):
		return "which serves although this one has replaced it: stop its nodes, and move their data directories away; " +
			"but if the restore or the recovery was undone, " + moveAway(s.Peer)
	case n.NeverVote:
		return "which continues this one, as after a restore: this observer joins it by itself once it has replaced most voters; " +
			"if that is a rehearsal, stop it; if no further voter will be replaced, " + moveAway(s.Peer)
	}
	return "which continues this one, as after a restore: if that is a rehearsal, stop it; to join it, " + moveAway(s.Peer)
}

// moveAway is the advice to join the cluster at an address.
func moveAway(addr string) string {
	return "move this node's data directory away and start the node again, with " + addr + " in --join; " +
		"keep that directory, which may be the last copy of the earlier cluster"
}

// alternatives returns the nodes whose clusters may be production instead of the cluster of this node: those that continue it,
// which may be rehearsals, and earlier ones that serve, as after an operator has undone a restore or a recovery. A node without
// a log does not count: its cluster may have been lost before it got the data.
func (n *Node) alternatives(answers []peerinfo.Answer) (found []*peerinfo.Info) {
	for i, a := range answers {
		if a.End.Index == 0 || a.Cluster == n.Cluster {
			continue
		}
		if theirs := a.History(); theirs.Continues(n.History()) || a.Leader != "" && n.History().Continues(theirs) {
			found = append(found, &answers[i].Info)
		}
	}
	return found
}

// isStrayObserver reports whether a node has no vote and no leader, and takes no part in a recovery. Such a node never makes
// its cluster serve again, and nobody stops it when that cluster is given up.
func isStrayObserver(info *peerinfo.Info) bool {
	return info.IsObserver() && info.Leader == "" && info.Recovery == nil
}

// countIn counts the addresses at which a node of a cluster has answered.
func countIn(cluster string, addrs []string, answers []peerinfo.Answer) (count int) {
	for _, addr := range addrs {
		if answerAt(answers, addr).Cluster == cluster {
			count++
		}
	}
	return count
}
