package peers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// A node with an empty data directory joins a cluster or forms one, whichever is right. It asks the
// nodes at all addresses in Config.Join:
//
//   - One of them is in a cluster: the node asks the leader of that cluster to add it, until it does.
//   - None is, and all of them answer: they form a cluster. Each node reports the ids that it found
//     at the join addresses of all nodes. Once the reports agree, the node with the lowest id draws
//     the cluster id; the others ask until one of them knows a cluster that was formed with this
//     node, and take it over. Each writes the same first entry, so that losing any of them at that
//     moment loses one member, and not the list.
//   - One is silent: it may be the rest of a cluster whose other members have lost their disks. The
//     node waits.
//
// A node with Config.NeverVote takes no part in that. It waits until the others have formed a cluster, and joins it.
//
// A new cluster begins at the highest level that all of its first members want.
//
// So the command line is the same on all nodes, and for each start.
//
// If any of them has Config.Restore, they do not form the cluster together: the one of these with the
// lowest id restores the backup as a cluster of its own, and the others join it.
//
// A node that is to be the only member needs Config.Alone, or first listens for members of a cluster
// that know its address (Config.AloneAfter). With Config.Alone it listens for Config.AloneWait; see foreign.go.

const (
	// askInterval is how often the other nodes are asked.
	askInterval = 200 * time.Millisecond
	// askStep is by how much the pause of a new node grows in each round, up to askInterval. Nodes that start together
	// need three rounds.
	askStep = 10 * time.Millisecond
	// joinTimeout bounds a request to join. The leader answers when a majority has stored it.
	joinTimeout = 5 * time.Second
	// warnRounds is after how many rounds without progress a log line says what is missing.
	warnRounds = 25
	// duplicateWait is how long a node with the name or address of another one keeps answering, so that the other one
	// finds the same error.
	duplicateWait = 5 * askInterval
)

// bootstrap brings a node with an empty data directory into a cluster.
type bootstrap struct {
	*exchange
	presence *presence
	// addrs is Config.Join, and that of the nodes that answered in the last round.
	addrs []string
	// former is the addresses of the cluster that has claimed a node with Config.Alone.
	former []string
	// nameSeen is when a member with the name of this node last answered, or else when run began.
	nameSeen time.Time
}

// run returns nil once this node is in a cluster, and an error if it must not be in any.
func (b *bootstrap) run(ctx context.Context) error {
	b.addrs, b.nameSeen = b.others(nil), time.Now()
	defer b.presence.awaited.Store(nil)
	for round := 1; ; round++ {
		next := time.After(min(time.Duration(round)*askStep, askInterval))
		infos, errs := b.askAll(ctx, b.addrs)
		done, missing, err := b.try(ctx, infos, errs)
		if _, duplicate := errors.AsType[duplicateError](err); duplicate {
			backoff.Sleep(ctx, duplicateWait)
		}
		if done || err != nil {
			return err
		}
		if len(missing) > 0 {
			b.presence.awaited.Store(&missing)
		}
		if round%warnRounds == 0 {
			b.config.Log.Warn("waiting for the cluster", "missing", strings.Join(missing, "; "))
		}
		b.addrs = b.others(infos)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-next:
		}
	}
}

// others returns the addresses to ask: those of Config.Join and of other nodes that form a cluster.
func (b *bootstrap) others(infos []peerinfo.Info) []string {
	addrs := slices.Concat(b.config.Join, b.former)
	if addr := b.dir.Identity().JoinAt; addr != "" {
		addrs = append(addrs, addr)
	}
	for _, info := range infos {
		addrs = append(addrs, info.Join...)
	}
	slices.Sort(addrs)
	return slices.DeleteFunc(slices.Compact(addrs), func(addr string) bool { return addr == b.dir.Identity().Peer })
}

// try joins or forms a cluster if the replies of the others allow it. Otherwise it returns what is
// missing.
func (b *bootstrap) try(ctx context.Context, infos []peerinfo.Info, errs []error) (done bool, missing []string, err error) {
	self := b.dir.Identity()
	found := []peerinfo.Info{b.info()} // each node once, also if it has several addresses
	var in *peerinfo.Info              // a node in a cluster
	for i, info := range infos {
		addr := b.addrs[i]
		if errs[i] != nil {
			missing = append(missing, peerinfo.DescribeError(addr, errs[i]))
			continue
		}
		switch {
		case addr == self.JoinAt && !slices.Contains(b.config.Join, addr) && b.ignoresRemembered(info, infos):
			continue
		case info.Node == self.Node && info.Peer != self.Peer:
			return false, nil, copyError(addr, self.Node)
		case info.Service != self.Service:
			return false, nil, fatal.Permanent(fmt.Errorf("the node at %s runs the service %q and this one runs %q", addr, info.Service, self.Service))
		case info.Cluster == "":
		case info.Level > b.dir.LevelMax:
			return false, nil, fatal.Permanent(level.Unsupported("the node at "+addr, info.Level, b.dir.LevelMax, info.Version))
		case in == nil, datadir.RecoveredFrom(info.Lineage, in.Cluster) != nil:
			in = &infos[i]
		case datadir.RecoveredFrom(in.Lineage, info.Cluster) != nil: // it stops as soon as it hears of it
		case info.Cluster != in.Cluster:
			return false, nil, fatal.Permanent(fmt.Errorf("the addresses in --join belong to two clusters: the node at %s is in %s, and the one at %s in %s", in.Peer, in.Cluster, info.Peer, info.Cluster))
		}
		if !slices.ContainsFunc(found, func(other peerinfo.Info) bool { return other.Node == info.Node }) {
			found = append(found, info)
		}
	}
	b.presence.joining.Store(in != nil)
	if in != nil {
		b.sees.Store(nil)
		done, err := b.join(ctx, *in)
		if done && err != nil || errors.Is(err, fatal.ErrOutdated) || errors.Is(err, statemachine.ErrShape) {
			return false, nil, err
		}
		if err != nil {
			missing = []string{err.Error()}
		}
		return done, missing, nil
	}
	if len(missing) == 0 && b.dir.Journal.Record().Rejoin != nil {
		missing = []string{"this node repairs itself from its cluster, and none of the other nodes has that cluster any more: keep its data directory, and restore a backup"}
	}
	if self.Seeks != "" && !b.config.NeverVote {
		missing = append(missing, "this node was in a cluster, so it forms no new cluster: start that cluster, or add one of its members to --join")
	}
	if len(missing) == 0 && b.config.NeverVote {
		missing = []string{"no node in --join is in a cluster, and an observer forms none: start the voters"}
	}
	if len(missing) > 0 {
		b.sees.Store(nil)
		return false, missing, nil
	}
	return b.form(found)
}

// ignoresRemembered reports whether the node at Identity.JoinAt does not count: the address has changed hands, or the
// operator has sent a removed voter to another cluster.
func (b *bootstrap) ignoresRemembered(info peerinfo.Info, all []peerinfo.Info) bool {
	seeks := b.dir.Identity().Seeks
	if info.Cluster == seeks {
		return !b.config.NeverVote && slices.ContainsFunc(all, func(other peerinfo.Info) bool { return other.Cluster != "" && other.Cluster != seeks })
	}
	return seeks != "" && datadir.RecoveredFrom(info.Lineage, seeks) == nil
}

// copyError is the error of a node that has found another one with its id.
func copyError(addr string, id transport.NodeID) error {
	return fatal.Permanent(fmt.Errorf("the node at %s has the same id as this one, %s: its data directory is a copy; give one of them an empty directory", addr, id))
}

// join takes over the cluster of another node if this node is in it, and otherwise asks its leader
// to add this node.
func (b *bootstrap) join(ctx context.Context, in peerinfo.Info) (done bool, err error) {
	self := b.dir.Identity()
	profiles := append(in.Profiles, in.Profile)
	if slices.Contains(in.First, self.Node) {
		var initial []datadir.InitialMember
		for _, id := range in.First {
			m := datadir.InitialMember{Node: id}
			if at := slices.IndexFunc(profiles, func(p peerinfo.Profile) bool { return p.Node == id }); at >= 0 {
				m.Peer = profiles[at].Peer
			}
			initial = append(initial, m)
		}
		return true, b.enter(in.Cluster, initial, admission{Since: 1, Profiles: profiles, Level: in.Level})
	}
	if err := b.checkName(ctx, in); err != nil {
		return false, err
	}
	at := slices.IndexFunc(profiles, func(p peerinfo.Profile) bool { return p.Node == in.Leader })
	if in.Leader == "" || at < 0 {
		return false, fmt.Errorf("the cluster of the node at %s has no leader: a majority of its members must run before it can accept a new member", in.Peer)
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	leader := transport.Member{ID: in.Leader, Addr: profiles[at].Peer}
	if err := b.replica.ShapeGuard().CheckLeader(ctx, b.port, leader); err != nil {
		return false, peerinfo.Cause(err)
	}
	body, err := json.Marshal(b.info())
	if err != nil {
		return false, err
	}
	method := transport.MethodJoin
	if b.config.NeverVote {
		method = transport.MethodJoinObserver
	}
	answer, err := b.port.Call(ctx, leader, transport.Probe, method, body)
	if transport.IsNotServed(err, transport.Probe, transport.MethodJoinObserver) {
		return false, errOlderMember(profiles[at].Title())
	}
	var admitted admission
	if err == nil {
		err = json.Unmarshal(answer, &admitted)
	}
	if err != nil {
		return false, peerinfo.Cause(err)
	}
	if admitted.Outdated {
		return false, fmt.Errorf("%w, from before the node joined its cluster: delete it, and the node joins as a new member", fatal.ErrOutdated)
	}
	return true, b.enter(in.Cluster, nil, admitted)
}

// form forms a cluster with nodes that are in none, once all of them see the same ones.
func (b *bootstrap) form(found []peerinfo.Info) (done bool, missing []string, err error) {
	self := b.dir.Identity()
	listed := len(found)
	found = slices.DeleteFunc(found, func(info peerinfo.Info) bool { return info.NeverVote })
	slices.SortFunc(found, func(a, b peerinfo.Info) int { return strings.Compare(string(a.Node), string(b.Node)) })
	var ids []transport.NodeID
	var initial []datadir.InitialMember
	var profiles []peerinfo.Profile
	common := b.dir.LevelMax
	for _, info := range found {
		common = min(common, cmp.Or(info.LevelWanted, info.HighestLevel()))
		ids = append(ids, info.Node)
		initial = append(initial, datadir.InitialMember{Node: info.Node, Peer: info.Peer})
		info.Moved, info.Renamed = true, true // as ProfileOf says of an initial member
		profiles = append(profiles, info.Profile)
	}
	switch {
	case len(ids) == 1 && listed > 1: // other nodes with this list would each form a cluster too
		b.sees.Store(nil)
		return false, []string{"all other nodes in --join are observers: list the other voters too, or start a single voter with --alone and without --join"}, nil
	case len(ids) == 1 && !b.config.Alone && b.config.AloneAfter == 0:
		return false, nil, fatal.Permanent(errors.New("all addresses in --join belong to this node: list the other members too, or start a cluster of this node alone with --alone"))
	case len(ids) > membersMax:
		return false, nil, fmt.Errorf("%d members are over the limit of %d", len(ids), membersMax)
	}
	if err := b.findDuplicate(found); err != nil {
		b.sees.Store(nil)
		if errors.Is(err, fatal.ErrPermanent) {
			return false, nil, err
		}
		return false, []string{err.Error()}, nil
	}
	b.sees.Store(&ids)
	first := found[max(0, slices.IndexFunc(found, func(info peerinfo.Info) bool { return info.Restores }))]
	for _, info := range found {
		if info.Node != self.Node && !slices.Equal(info.Sees, ids) {
			missing = append(missing, fmt.Sprintf("%s does not see all members yet", info.Peer))
		}
	}
	switch {
	case len(missing) > 0:
		return false, missing, nil
	case first.Node != self.Node && first.Restores:
		return false, []string{fmt.Sprintf("the node at %s is restoring a backup", first.Peer)}, nil
	case first.Node != self.Node:
		return false, nil, nil
	case first.Restores:
		if found, err := b.config.Restore(); found {
			return true, nil, err
		}
		b.config.Log.Warn("there is no backup to restore, so the cluster begins empty")
	}
	return true, nil, b.enter(transport.NewClusterID().String(), initial, admission{Since: 1, Profiles: profiles, Level: common})
}

// enter saves that this node is in a cluster.
func (b *bootstrap) enter(cluster string, initial []datadir.InitialMember, admitted admission) error {
	if err := b.dir.CheckRestoreFinished(); err != nil && initial != nil {
		return fmt.Errorf("no backup was found, and this node's data directory must not begin an empty cluster: %w", err)
	}
	b.records.learn(admitted.Profiles, "")
	err := b.dir.Update(func(id *datadir.Identity) {
		id.Cluster, id.Since, id.InitialMembers, id.Lineage = cluster, admitted.Since, initial, admitted.Lineage
		id.Seeks, id.JoinAt = "", ""
		id.RaiseLevel(admitted.Level)
	})
	if err == nil {
		err = b.dir.MarkComplete() // the cluster replaces an unfinished restore
	}
	if err != nil {
		return err
	}
	if initial == nil && b.config.NeverVote {
		b.config.Log.Info("this node has joined a cluster as an observer", "cluster", cluster)
		return nil
	}
	if initial == nil {
		b.config.Log.Info("this node has joined a cluster, and will vote once it has caught up", "cluster", cluster)
		return nil
	}
	b.config.Log.Info("the cluster has formed", "cluster", cluster, "count", len(initial))
	return nil
}
