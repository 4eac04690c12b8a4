package peers

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// majorityWait is how long a node that is too damaged to start looks for a sound majority: enough for an election.
const majorityWait = 3 * time.Second

// storedMembers returns the other members, as far as the files of a damaged directory still tell. members.json does not say
// who votes, so a member with Config.NeverVote counts as an observer. intact is false if that file is missing or damaged.
func storedMembers(d *datadir.Dir) (members []raftgroup.Member, intact bool) {
	id, _ := d.Load()
	records, err := loadMembers(d)
	for _, r := range records {
		if r.Profile.Peer != "" {
			members = append(members, raftgroup.Member{Member: transport.Member{ID: r.Node, Addr: r.Profile.Peer}, Observer: r.Profile.NeverVote})
		}
	}
	for _, m := range id.InitialMembers {
		if m.Node != id.Node && (len(records) == 0 || err != nil) {
			members = append(members, raftgroup.Member{Member: transport.Member{ID: m.Node, Addr: m.Peer}})
		}
	}
	return members, records != nil && err == nil
}

// isAlone reports whether no other member may vote. Observers come and go, so they change nothing for the only voter.
func isAlone(self transport.NodeID, members []raftgroup.Member) bool {
	return !slices.ContainsFunc(members, func(m raftgroup.Member) bool { return m.ID != self && !m.Observer })
}

// IsAlone reports whether neither the configuration nor the files of a stopped node name another node that may vote.
func IsAlone(c Config, d *datadir.Dir) bool {
	members, _ := storedMembers(d)
	return !c.HasOthers() && isAlone("", members)
}

// KnownAddrs returns the peer addresses of the other members, as far as the files of a damaged directory still tell.
func KnownAddrs(c Config, d *datadir.Dir) []string {
	id, _ := d.Load()
	members, _ := storedMembers(d)
	addrs := slices.Clone(c.Join)
	var observers []string
	for _, m := range members {
		if m.Observer {
			observers = append(observers, m.Addr)
		} else {
			addrs = append(addrs, m.Addr)
		}
	}
	slices.Sort(addrs)
	observers = slices.DeleteFunc(observers, func(addr string) bool { return slices.Contains(addrs, addr) })
	addrs = append(addrs, observers...) // last, because the list is cut and many of them may be gone
	addrs = slices.DeleteFunc(slices.Compact(addrs), func(addr string) bool {
		return CheckAddress(addr) != nil || addr == c.Advertise || addr == c.Peer || addr == id.Peer
	})
	return addrs[:min(len(addrs), JoinMax)]
}

// AwaitSoundMajority reports whether the cluster of a damaged node has a leader and a sound majority without it. The identity
// is empty if it cannot be read.
func AwaitSoundMajority(c Config, addrs []string, service string, own datadir.Identity) bool {
	stranger := peerinfo.Profile{Node: transport.NewNodeID(), Peer: c.Advertise}
	network := c.tracedNetwork()
	port := transport.New(transport.Config{
		Dial: network.Connect, Lookup: network.Lookup, Group: datadir.Group, TLS: c.PeerTLS, AlsoPlain: c.AlsoPlain,
		Self: func() (transport.ClusterID, transport.Member) {
			return transport.ClusterID{}, transport.Member{ID: stranger.Node, Addr: stranger.Peer}
		},
	})
	port.Start()
	defer port.Close()
	body, _ := json.Marshal(peerinfo.Info{Profile: stranger, Service: service, LevelMax: c.Platform.LevelMax, Damaged: true}) // it has only texts
	ctx, cancel := context.WithTimeout(context.Background(), majorityWait)
	defer cancel()
	ends := make(map[string]raftgroup.LogEnd) // by cluster: where the log of a leader ended when it first answered
	for {
		infos := askForInfos(ctx, port, addrs, body)
		for _, leader := range infos {
			if !leadsClusterOf(leader, own, service) {
				continue
			}
			if _, known := ends[leader.Cluster]; !known {
				ends[leader.Cluster] = leader.End
			}
			if hasSoundMajority(leader, infos, own.Node, ends[leader.Cluster]) {
				return true
			}
		}
		for _, info := range infos { // the list may name only some of the members
			for _, p := range info.Profiles {
				if len(addrs) < knownMax && p.Peer != c.Advertise && info.MayHave(p.Node) && !slices.Contains(addrs, p.Peer) {
					addrs = append(slices.Clip(addrs), p.Peer)
				}
			}
		}
		if !backoff.Sleep(ctx, askInterval) {
			return false
		}
	}
}

// askForInfos returns the valid replies of the nodes at some addresses.
func askForInfos(ctx context.Context, port *transport.Transport, addrs []string, body []byte) []peerinfo.Info {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	infos := make([]peerinfo.Info, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() {
			if info, err := askForInfo(ctx, port, transport.Member{Addr: addr}, body); err == nil {
				infos[i] = info
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(infos, func(info peerinfo.Info) bool { return info.Node == "" })
}

// leadsClusterOf reports whether a node leads the cluster of an identity, or a cluster that was recovered from it.
func leadsClusterOf(info peerinfo.Info, own datadir.Identity, service string) bool {
	return info.Leader == info.Node && info.Service == service &&
		(own.Cluster == "" || info.Cluster == own.Cluster || datadir.RecoveredFrom(info.Lineage, own.Cluster) != nil)
}

// hasSoundMajority reports whether a majority of the voters of a leader is among some nodes, knows no damage of its own, and
// has the log up to an end. Until then, the damaged node may have one of the only two copies of an entry.
func hasSoundMajority(leader peerinfo.Info, infos []peerinfo.Info, damaged transport.NodeID, end raftgroup.LogEnd) bool {
	voters := leader.KnownVoters()
	sound := slices.DeleteFunc(slices.Clone(voters), func(id transport.NodeID) bool {
		return id == damaged || !slices.ContainsFunc(infos, func(info peerinfo.Info) bool {
			return info.Node == id && info.Cluster == leader.Cluster && !info.Damaged && info.End.Compare(end) >= 0
		})
	})
	return len(sound) > len(voters)/2
}

// unstartableTime is for how long the question of a damaged node counts. It asks several times a second, except while
// it reads its log again.
const unstartableTime = 10 * time.Second

// IsUnstartable reports whether a member runs, but cannot start because its data is damaged.
func (r *Roster) IsUnstartable(id transport.NodeID) bool {
	asked, ok := r.unstartable.Load(id)
	return ok && time.Since(asked.(time.Time)) < unstartableTime
}

// noteUnstartable takes the question of AwaitSoundMajority, which shows that the data of a member is damaged.
func (e *exchange) noteUnstartable(info peerinfo.Info) {
	for _, m := range e.Members() {
		if info.Cluster == "" && info.Damaged && m.Addr == info.Peer && !m.Observer {
			e.unstartable.Store(m.ID, time.Now())
		}
	}
}
