package peers

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/text/notation"
)

// Raft's followers talk only to the leader, and raft names members by id, so it cannot find a member that has a new
// address. This file is the loop that keeps a running member in touch with the others. Each round has two steps:
//
//   - It pings the members, which shows who is silent (presence.go).
//   - If there is a reason, it searches: it exchanges peerinfo.Info with every address that it knows. That spreads the
//     profiles (names and addresses) of the members. For a node without a leader, clusterpolicy.Node.Survey then
//     decides whether to wait, to stop, or to advise a recovery from the loss of the majority.
//
// Invariants:
//
//   - A member keeps dialing the addresses of the other voters, within DialInterval. Init relies on that: a node with
//     an empty disk at such an address notices the cluster, and founds no second cluster.
//   - This loop takes no action on silence alone, but only reports it. Only an operator begins a recovery.
//
// One goroutine runs the loop. An observer is a member that never votes.

const (
	// searchInterval is how often a node looks for the other members while it has no leader, and
	// after its start until it has found all of them, but at most searchRounds times. With a leader
	// it then looks every memberSaveInterval.
	searchInterval = time.Second
	searchRounds   = 10
	// unlocatedInterval replaces memberSaveInterval while the profile of a member is missing. Another member may have it.
	unlocatedInterval = 5 * time.Second
	// leaderlessMax is how long a node has no leader before it says which members are missing, and
	// leaderlessInterval how often it repeats that.
	leaderlessMax, leaderlessInterval = 5 * time.Second, 30 * time.Second
)

// discovery pings the other members, and searches for those that have moved.
type discovery struct {
	*exchange
}

// watchMembers keeps in touch with the other members, until ctx ends or the node has to stop.
func (d *discovery) watchMembers(ctx context.Context) {
	settings := d.config.Settings()
	told := d.Own()               // the profile of this node in the previous round
	var searched time.Time        // when the last search ended that need not be repeated soon
	led := time.Now()             // when this node last had a leader
	nextReport := leaderlessMax   // after how long without a leader the next warning is due
	var listed []transport.NodeID // the members that have last answered at Config.Join
	for round := 1; ; round++ {
		beat := cadence.After(searchInterval)
		// The node stops if its own committed configuration shows that it was removed.
		if d.act(d.node().ReadLog()) {
			return
		}
		metOtherCluster := d.pingAll(ctx)
		hasLeader := d.replica.Status().Leader.ID != ""
		if own := d.Own(); own != told {
			told, searched = own, time.Time{} // forces a search, which tells the others of the change
		}
		if hasLeader {
			led, nextReport = time.Now(), leaderlessMax
			d.presence.noteLeader("", 0)
			d.show(clusterpolicy.Action{})
		}
		unlocated := slices.ContainsFunc(d.Members(), func(m raftgroup.Member) bool { return m.Addr == "" })
		isAlone := clusterpolicy.Alone(d.dir.Identity().Node, d.Members())
		listsMember := settings.Position > 0 || slices.ContainsFunc(listed, d.isMember)
		sinceSearch := time.Since(searched)
		isSearchDue := sinceSearch >= memberSaveInterval || (unlocated && sinceSearch >= unlocatedInterval)
		if !hasLeader || metOtherCluster || isSearchDue {
			// The members are read before the answers. A node that joins meanwhile may have answered for its earlier
			// cluster, and would look like a member that has left for another cluster.
			n := d.node()
			answers := d.askAll(ctx, d.addresses())
			// The leader is read again, because an election may have ended during the questions.
			n.Leader = d.replica.Status().Leader.ID
			action := n.Survey(answers)
			if ctx.Err() != nil || d.act(action) {
				return
			}
			d.show(action)
			listed = membersAt(settings.Others, n.Cluster, answers)
			allFound, named := summarize(n, answers)
			d.presence.noteLeader(named, time.Since(led))
			if allFound || round > searchRounds {
				searched = time.Now()
			}
			if time.Since(led) >= nextReport && !hasLeader {
				d.reportLeaderless(led, named)
				nextReport += leaderlessInterval
			}
		} else if len(settings.Others) > 0 && (isAlone || !listsMember) {
			// Pings go only to members, and Config.Join leads to no other member, as after a restore, a recovery or
			// their removal. This node keeps dialing those addresses, so that init founds nothing there.
			listed = membersAt(settings.Others, d.dir.Identity().Cluster, d.askAll(ctx, settings.Others))
		}
		select {
		case <-beat:
		case <-ctx.Done():
			return
		}
	}
}

// membersAt returns the nodes of a cluster that have answered at some addresses.
func membersAt(addrs []string, cluster string, answers []peerinfo.Answer) (ids []transport.NodeID) {
	for _, a := range answers {
		if a.Cluster == cluster && slices.Contains(addrs, a.Addr) {
			ids = append(ids, a.Node)
		}
	}
	return ids
}

// show puts the sentence of a decision into the status.
func (d *discovery) show(action clusterpolicy.Action) {
	d.advised.Store(action.Kind == clusterpolicy.AdviseRecovery)
	d.presence.await(action.Text)
}

// summarize reports whether all other members but the observers have answered. It also returns a leader other than this
// node that a node of the same cluster names, or "".
func summarize(n *clusterpolicy.Node, answers []peerinfo.Answer) (allFound bool, leader transport.NodeID) {
	missing := slices.DeleteFunc(slices.Clone(n.Members), func(m raftgroup.Member) bool { return m.ID == n.Node || m.Observer })
	for _, a := range answers {
		if a.Cluster != n.Cluster {
			continue
		}
		missing = slices.DeleteFunc(missing, func(m raftgroup.Member) bool { return m.ID == a.Node })
		if a.Leader != "" && a.Leader != n.Node {
			leader = a.Leader
		}
	}
	return len(missing) == 0, leader
}

// reportLeaderless logs why this node has had no leader since a time. named is the leader that another member names, or "".
func (d *discovery) reportLeaderless(since time.Time, named transport.NodeID) {
	log := d.config.Log.With("missing", strings.Join(d.presence.missing(), ", "), "since", notation.FormatTime(since.Truncate(time.Second)))
	if cause := d.presence.describeMissing(); cause != "" {
		log = log.With("error", cause)
	}
	if command := d.RecoveryAdvice(); command != "" {
		log = log.With("if_lost_for_good", command)
	}
	switch refusal := d.replica.LeaderRefusal(); {
	case refusal != nil:
		d.config.Log.Warn("waiting for a leader that this node can follow", "error", refusal)
	case named != "":
		log.Warn("waiting for the leader, which does not reach this node", "leader", string(named))
	default:
		log.Warn("waiting for a leader, which needs a majority of the voters")
	}
}

// pingAll pings the other members concurrently. Followers have no other reason to connect to each other, and a node
// that has not met a member could not recognize an older copy of its disk. pingAll reports whether a node of another
// cluster answers at the address of a member. The cluster may then have been recovered without this node.
func (d *discovery) pingAll(ctx context.Context) (metOtherCluster bool) {
	asked, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	others := slices.DeleteFunc(d.Members(), func(m raftgroup.Member) bool {
		areBothObservers := m.Observer && d.config.NeverVote // observers need nothing of each other
		return m.ID == d.dir.Identity().Node || areBothObservers
	})
	errs := slices.Repeat([]error{peerinfo.ErrNoAddress}, len(others))
	var calls sync.WaitGroup
	for i, m := range others {
		if m.Addr != "" {
			calls.Go(func() {
				_, errs[i] = d.port.Call(asked, m.Member, transport.Control, transport.MethodPing, nil)
				// A node with an empty disk takes this dial for a voter's, which rules out a restore. The observer corrects that
				// now, because it searches only after it has missed its leader for some election timeouts.
				if d.config.NeverVote && isRefused(errs[i], transport.NoCluster) {
					d.askAll(asked, []string{m.Addr})
				}
			})
		}
	}
	calls.Wait()
	// A ping that failed because this node is closing says nothing about the member.
	if ctx.Err() == nil {
		d.presence.note(others, errs)
	}
	return slices.ContainsFunc(errs, func(err error) bool { return isRefused(err, transport.WrongCluster) })
}

// isRefused reports whether a handshake was refused for a reason.
func isRefused(err error, reason transport.Reason) bool {
	refused, ok := errors.AsType[*transport.RefusedError](err)
	return ok && refused.Reason == reason
}
