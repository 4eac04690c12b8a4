package clusterpolicy

import (
	"errors"
	"fmt"
	"slices"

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
	voters, present := 0, 0
	for _, m := range n.Members {
		if !m.Voter {
			continue
		}
		voters++
		a := n.answerOf(m, answers)
		if class, _ := transport.FailureOf(a.Err); class == transport.Rejected {
			return Action{} // the credentials are the cause, whoever runs there
		}
		if !slices.Contains(n.Silent, m.ID) || n.runs(m.ID, a) {
			present++
		}
	}
	isLed := slices.ContainsFunc(answers, func(a peerinfo.Answer) bool { return a.Cluster == n.Cluster && a.Leader != "" })
	if isLed || !MajorityLost(voters, present) {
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
	for _, m := range n.Members {
		if m.ID == n.Node || m.Observer {
			continue
		}
		voters = append(voters, m.Addr)
		switch a := n.answerOf(m, answers); {
		case a.Cluster == n.Cluster:
			remains = true
		case a.End.Index > 0:
			elsewhere = append(elsewhere, fmt.Errorf("the node at %s is in the cluster %s, and this node is in the cluster %s", m.Addr, a.Cluster, n.Cluster))
		}
	}
	// A silent address may be in the right cluster. A single node of another cluster stops nobody: it may be the other
	// member of two, without its disk.
	displaced := len(voters) > 1 && len(elsewhere) == len(voters)
	successors := n.successors(answers)
	for _, s := range successors {
		configured := countIn(s.Cluster, n.Others, answers)
		hasAllVoters := countIn(s.Cluster, voters, answers) == len(voters)
		// It is production, and no rehearsal, if it has most of the configured addresses or those of all voters. But one
		// address that is only remembered proves nothing, so a configured address must confirm the address of a single
		// voter. The two may be different names of one machine.
		votersProve := displaced || (len(voters) == 1 && configured > 0)
		hasTakenOver := configured > len(n.Others)/2 || (hasAllVoters && votersProve)
		switch {
		case n.NeverVote && hasTakenOver && !remains:
			err := fmt.Errorf("%w: its cluster continues as cluster %s at %s, as after a restore", fatal.ErrRestart, s.Cluster, s.Peer)
			return n.leave(err, s.Cluster, s.Peer, true)
		case displaced && hasAllVoters:
			return stop(fmt.Errorf("%w\nto join them, as after a restore, %s", errors.Join(elsewhere...), moveAway(voters[0])))
		}
	}
	switch {
	case successors != nil && n.NeverVote:
		return wait(fmt.Sprintf("the node at %s is in cluster %s, which continues this one, as after a restore: this observer joins it by itself "+
			"once it has replaced most voters; if that is a rehearsal, stop it; if no further voter will be replaced, %s",
			successors[0].Peer, successors[0].Cluster, moveAway(successors[0].Peer)))
	case successors != nil:
		return wait(fmt.Sprintf("the node at %s is in cluster %s, which continues this one, as after a restore: if that is a rehearsal, stop it; to join it, %s",
			successors[0].Peer, successors[0].Cluster, moveAway(successors[0].Peer)))
	case displaced:
		return stop(fmt.Errorf("%w\nthose nodes do not continue this node's cluster: if their data is not wanted, as after lost disks, stop them, empty their data directories, "+
			"and run recover on this node; to join them instead, %s", errors.Join(elsewhere...), moveAway(voters[0])))
	}
	return Action{}
}

// moveAway is the advice to join the cluster at an address. Without that address, the emptied node might form a cluster.
func moveAway(addr string) string {
	return "move this node's data directory away and start the node again, with " + addr + " in --join; " +
		"keep that directory, which may be the last copy of the earlier cluster"
}

// successors returns the nodes whose clusters continue that of this node. Any of them may be a rehearsal. A node without
// a log does not count: its cluster may have been lost before it got the data.
func (n *Node) successors(answers []peerinfo.Answer) (found []*peerinfo.Info) {
	for i, a := range answers {
		if a.End.Index > 0 && a.Cluster != n.Cluster && a.History().Continues(n.History()) {
			found = append(found, &answers[i].Info)
		}
	}
	return found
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
