package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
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
	// unlocatedInterval replaces memberSaveInterval while the profile of a member is missing. Another member may have it.
	unlocatedInterval = 5 * time.Second
	// leaderlessMax is how long a node has no leader before it says which members are missing, and
	// leaderlessInterval how often it repeats that.
	leaderlessMax, leaderlessInterval = 5 * time.Second, 30 * time.Second
)

// discovery pings the other members, and searches for those that have moved.
type discovery struct {
	*exchange
	// presence and knocker get the result of each ping.
	presence *presence
	knocker  *knocker
	removal  *removal
}

// watchMembers keeps in touch with the other members while the node runs. It returns an error if there
// will never be a leader for this node.
func (d *discovery) watchMembers(ctx context.Context) error {
	told := d.Own()
	var found time.Time // when the last search ended that need not be repeated soon
	led, nextReport := time.Now(), leaderlessMax
	for round := 1; ; round++ {
		beat := cadence.After(searchInterval)
		if d.dir.Identity().RemovedIn(d.replica.Configuration()) {
			d.removal.stop(d.replica.Status().Leader.Addr)
			return nil
		}
		left := d.pingAll(ctx)
		hasLeader := d.replica.Status().Leader.ID != ""
		if own := d.Own(); own != told {
			told, found = own, time.Time{} // the search tells the others
		}
		if hasLeader {
			led, nextReport = time.Now(), leaderlessMax
			d.presence.noteLeader("", 0)
		}
		unlocated := slices.ContainsFunc(d.Members(), func(m raftgroup.Member) bool { return m.Addr == "" })
		if !hasLeader || left || time.Since(found) >= memberSaveInterval || unlocated && time.Since(found) >= unlocatedInterval {
			missing, named, err := d.search(ctx)
			if err != nil && !hasLeader {
				return err
			}
			d.presence.noteLeader(named, time.Since(led))
			if len(missing) == 0 || round > searchRounds {
				found = time.Now()
			}
			if time.Since(led) >= nextReport && !hasLeader {
				log := d.config.Log.With("missing", strings.Join(d.presence.missing(), ", "), "since", notation.FormatTime(led.Truncate(time.Second)))
				if cause := d.presence.describeMissing(); cause != "" {
					log = log.With("error", cause)
				}
				if command := d.presence.advice(); command != "" && d.hasData() {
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
				nextReport += leaderlessInterval
			}
		}
		select {
		case <-beat:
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
func (d *discovery) search(ctx context.Context) (missing []string, leader transport.NodeID, err error) {
	// The members first: one that joins meanwhile may have answered for its earlier cluster.
	members, addrs := d.Members(), d.addresses()
	infos, errs := d.askAll(ctx, addrs)
	self := d.dir.Identity()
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
		if m.ID == self.Node || m.Observer {
			continue
		}
		others++
		if answered[m.ID] {
			continue
		}
		missing = append(missing, d.Profile(m.ID).Title())
		if cluster := elsewhere[m.Addr]; cluster != "" {
			wrong = append(wrong, fmt.Errorf("the node at %s is in the cluster %s, and this node is in the cluster %s", m.Addr, cluster, self.Cluster))
		}
	}
	if restored := d.restoredAtJoin(addrs, infos); restored != nil && len(missing) == others && d.replica.Status().Leader.ID == "" {
		err := fmt.Errorf("%w: its cluster was restored from a backup, as cluster %s", fatal.ErrRestart, restored.Cluster)
		return missing, leader, errors.Join(err, d.dir.Update(func(id *datadir.Identity) {
			markRemoved(id, restored.Peer)
			id.Keep = datadir.KeptFolder(d.config.Platform.Now())
		}))
	}
	if len(wrong) > 1 && len(wrong) == others {
		const advice = "to join them, as after a restore, move this node's data directory away and start the node again; " +
			"keep that directory, which may be the last copy of the earlier cluster"
		return missing, leader, fatal.Permanent(fmt.Errorf("%w\n%s", errors.Join(wrong...), advice))
	}
	return missing, leader, nil
}

// restoredAtJoin returns a node of a restore of this observer's cluster, if that restore has most addresses in Config.Join.
func (d *discovery) restoredAtJoin(addrs []string, infos []peerinfo.Info) (restored *peerinfo.Info) {
	count := 0
	for i, info := range infos {
		descends := slices.ContainsFunc(info.Lineage, func(a datadir.Ancestor) bool { return a.Cluster == d.dir.Identity().Cluster })
		if descends && slices.Contains(d.config.Join, addrs[i]) {
			restored = &infos[i]
			count++
		}
	}
	if !d.config.NeverVote || count <= len(d.config.Join)/2 {
		return nil
	}
	return restored
}

// pingAll asks all other members whether they are there. Followers have no other reason to connect to
// each other, and a node that has not met a member could not recognize an older copy of its disk. It
// reports whether one is in another cluster: this one may have been recovered without this node.
func (d *discovery) pingAll(ctx context.Context) (left bool) {
	asked, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	members := d.Members()
	others := slices.DeleteFunc(slices.Clone(members), func(m raftgroup.Member) bool {
		return m.ID == d.dir.Identity().Node || m.Observer && d.config.NeverVote // observers need nothing of each other
	})
	errs := slices.Repeat([]error{errors.New("its address is not known")}, len(others))
	var elsewhere atomic.Bool
	var calls sync.WaitGroup
	for i, m := range others {
		if m.Addr != "" {
			calls.Go(func() {
				_, err := d.port.Call(asked, m.Member, transport.Control, transport.MethodPing, nil)
				errs[i] = err
				d.knocker.note(m.Member, err)
				if refused, ok := errors.AsType[*transport.RefusedError](err); ok && refused.Reason == transport.WrongCluster {
					elsewhere.Store(true)
				}
			})
		}
	}
	calls.Wait()
	if ctx.Err() == nil {
		d.presence.note(others, errs, Votes(members))
	}
	return elsewhere.Load()
}
