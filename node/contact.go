package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/text/notation"
)

const (
	// searchInterval is how often a node looks for the other members while it has no leader, and
	// after its start until it has found all of them, but at most searchRounds times. With a leader
	// it then looks every memberSaveInterval.
	searchInterval = time.Second
	searchRounds   = 10
	// leaderlessMax is how long a node has no leader before it says which members are missing, and
	// leaderlessInterval how often it repeats that.
	leaderlessMax, leaderlessInterval = 5 * time.Second, 30 * time.Second
)

// watchMembers keeps in touch with the other members while the node runs. It returns an error if there
// will never be a leader for this node.
func (n *Node) watchMembers(ctx context.Context) error {
	ticker := time.NewTicker(searchInterval)
	defer ticker.Stop()
	told := n.exchange.own()
	var found time.Time // when the last search ended that need not be repeated soon
	led, nextReport := time.Now(), leaderlessMax
	for round := 1; ; round++ {
		if n.dir.identity().removedIn(n.replica.Configuration()) {
			n.removed()
			return nil
		}
		left := n.exchange.handshake(ctx)
		hasLeader := n.replica.Status().Leader.ID != ""
		if own := n.exchange.own(); own != told {
			told, found = own, time.Time{} // the search tells the others
		}
		if hasLeader {
			led, nextReport = time.Now(), leaderlessMax
			n.presence.noteLeader("", 0)
		}
		if !hasLeader || left || time.Since(found) >= memberSaveInterval {
			missing, named, err := n.exchange.search(ctx)
			if err != nil && !hasLeader {
				return err
			}
			n.presence.noteLeader(named, time.Since(led))
			if len(missing) == 0 || round > searchRounds {
				found = time.Now()
			}
			if time.Since(led) >= nextReport && !hasLeader {
				log := n.config.Log.With("missing", strings.Join(n.presence.missing(), ", "), "since", notation.FormatTime(led.Truncate(time.Second)))
				if command := n.presence.advice(); command != "" {
					log = log.With("if_lost_for_good", command)
				}
				if named != "" {
					log.Warn("waiting for the leader, which does not reach this node", "leader", string(named))
				} else {
					log.Warn("waiting for a leader, which needs a majority of the voters")
				}
				nextReport += leaderlessInterval
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// search tells the nodes at all known addresses where this one is, and asks them where the
// others are. It returns which members were not found, and the leader that one of them names.
// If the nodes at the addresses of all others are
// in another cluster, there will never be a leader, and it returns an error. While one of them does
// not answer, that one may be in the right cluster. A single node of another cluster stops nobody: it may be the
// other member of two, without its disk.
func (e *exchange) search(ctx context.Context) (missing []string, leader transport.NodeID, err error) {
	// The members first: one that joins meanwhile may have answered for its earlier cluster.
	members, addrs := e.members(), e.addresses()
	infos, errs := e.with(ctx, addrs)
	self := e.dir.identity()
	answered := make(map[transport.NodeID]bool)
	elsewhere := make(map[string]string) // clusters of other nodes, by address
	for i, info := range infos {
		switch {
		case errs[i] != nil:
		case info.Cluster == self.Cluster:
			answered[info.Node] = true
			if info.Leader != "" && info.Leader != self.Node {
				leader = info.Leader
			}
		case info.Cluster != "":
			elsewhere[addrs[i]] = info.Cluster
		}
	}
	var wrong []error
	others := 0
	for _, m := range members {
		if m.ID == self.Node {
			continue
		}
		others++
		if answered[m.ID] {
			continue
		}
		missing = append(missing, e.profile(m.ID).title())
		if cluster := elsewhere[m.Addr]; cluster != "" {
			wrong = append(wrong, fmt.Errorf("the node at %s is in the cluster %s, and this node is in the cluster %s", m.Addr, cluster, self.Cluster))
		}
	}
	if len(wrong) > 1 && len(wrong) == others {
		return missing, leader, permanentError{errors.Join(wrong...)}
	}
	return missing, leader, nil
}

// handshake asks all other members whether they are there. Followers have no other reason to connect to
// each other, and a node that has not met a member could not recognize an older copy of its disk. It
// reports whether one is in another cluster: this one may have been recovered without this node.
func (e *exchange) handshake(ctx context.Context) (left bool) {
	asked, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	members := e.members()
	others := slices.DeleteFunc(slices.Clone(members), func(m raftgroup.Member) bool { return m.ID == e.dir.identity().Node })
	errs := slices.Repeat([]error{errors.New("its address is not known")}, len(others))
	var elsewhere atomic.Bool
	var calls sync.WaitGroup
	for i, m := range others {
		if m.Addr != "" {
			calls.Go(func() {
				_, err := e.port.Call(asked, m.Member, transport.Control, transport.MethodPing, nil)
				errs[i] = err
				e.knocker.note(m.Member, err)
				if refused, ok := errors.AsType[*transport.RefusedError](err); ok && refused.Reason == transport.WrongCluster {
					elsewhere.Store(true)
				}
			})
		}
	}
	calls.Wait()
	if ctx.Err() == nil {
		e.presence.note(others, errs, votes(members))
	}
	return elsewhere.Load()
}

// checkMoved returns an error if this node still runs at its previous address: its data directory
// was copied, and both would serve the same cluster.
func (e *exchange) checkMoved(ctx context.Context) error {
	id := e.dir.identity()
	if id.MovedFrom == "" {
		return nil
	}
	if id.MovedFrom != id.Peer {
		infos, errs := e.with(ctx, []string{id.MovedFrom})
		if errs[0] == nil && infos[0].Node == id.Node {
			return permanentError{fmt.Errorf("node %s still runs at %s: this data directory is a copy; give each node its own directory", id.Node, id.MovedFrom)}
		}
	}
	return e.dir.update(func(id *identity) { id.MovedFrom = "" })
}

// announce tells the other members where this node is before it takes part in the cluster, so that it
// stops if it was removed, or if its data is outdated, before members hear of it that have not met it
// for long. It waits no longer than a follower for its leader.
func (e *exchange) announce(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, e.config.ElectionTimeout)
	defer cancel()
	infos, errs := e.with(ctx, e.addresses())
	var answers []memberInfo
	for i, info := range infos {
		if errs[i] == nil {
			answers = append(answers, info)
		}
	}
	return e.checkSiblings(answers)
}

// checkSiblings returns an error if this node is the only member of its cluster, and other nodes in Config.Join began
// from the same data: each would serve a state of its own.
func (e *exchange) checkSiblings(others []memberInfo) error {
	own := e.dir.identity()
	if len(e.records.profiles()) > 0 {
		return nil
	}
	for _, info := range others {
		if info.Node == own.Node && info.Peer != own.Peer {
			return copyError(info.Peer, own.Node)
		}
		if info.Cluster == own.Cluster || len(info.Lineage) == 0 || len(own.Lineage) == 0 {
			continue
		}
		mine, its := own.Lineage[len(own.Lineage)-1], info.Lineage[len(info.Lineage)-1]
		if mine.Cluster == its.Cluster && !mine.Recovered && !its.Recovered && its.Forked.Before(mine.Forked) {
			return permanentError{fmt.Errorf("the node at %s in --join was also restored from cluster %s, and runs as a cluster of its own: "+
				"restore on one node only; give this node an empty data directory, or stop that node first", info.Peer, its.Cluster)}
		}
	}
	return nil
}

// compareMembers logs a warning if Config.Join or Config.Alone contradict the data directory. It is no
// error: a setting that was changed on all machines must not stop a working cluster, one restart after
// the other.
func (e *exchange) compareMembers() {
	members := e.members()
	switch {
	case e.config.Alone && len(members) > 1:
		e.config.Log.Warn("--alone is ignored: the data directory belongs to a cluster with several members")
	case e.config.hasOthers() && len(members) == 1 && len(e.dir.identity().Lineage) == 0:
		e.config.Log.Warn("the data directory holds a single-node cluster: the nodes in --join can join it, but it does not join them; "+
			"if it should, start it with an empty data directory", "join", strings.Join(e.config.Join, ","))
	}
}
