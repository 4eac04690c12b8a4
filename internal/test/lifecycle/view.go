package lifecycle

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// The texts that stand for the numbers of the model. The first node id and the first cluster id are empty.
var addrs, nodeIDs, clusterIDs = func() (addrs []string, nodes []transport.NodeID, clusters []string) {
	nodes, clusters = []transport.NodeID{""}, []string{""}
	for m, name := range machineNames {
		addrs = append(addrs, name+":7302")
		for i := range idsMax {
			nodes = append(nodes, transport.NodeID(fmt.Sprintf("%d-%s.%d", m, name, i)))
		}
	}
	for c := 1; c <= clustersMax; c++ {
		clusters = append(clusters, fmt.Sprint("#", c))
	}
	return addrs, nodes, clusters
}()

var errSilent = errors.New("connection refused")

func idsOf(s set) (ids []transport.NodeID) {
	for id := range s.all() {
		ids = append(ids, nodeIDs[id])
	}
	return ids
}

func numbersOf(ids []transport.NodeID) (s set) {
	for _, id := range ids {
		s |= setOf(slices.Index(nodeIDs, id))
	}
	return s
}

func addrsOf(machines set) (list []string) {
	for m := range machines.all() {
		list = append(list, addrs[m])
	}
	return list
}

func namesOf(list []string) (machines set) {
	for _, addr := range list {
		machines |= setOf(slices.Index(addrs, addr))
	}
	return machines
}

func idsIn(profiles []peerinfo.Profile) (s set) {
	for _, p := range profiles {
		s |= setOf(slices.Index(nodeIDs, p.Node))
	}
	return s
}

func machinesOf(ids set) (machines set) {
	for id := range ids.all() {
		machines |= setOf(machineOf(id))
	}
	return machines
}

// identity returns the node.json of a machine.
func (w *world) identity(m int) *datadir.Identity {
	d := &w.machines[m].disk
	id := &datadir.Identity{
		Version: 1, Node: nodeIDs[d.node], Peer: addrs[m], Cluster: clusterIDs[d.cluster], Since: uint64(d.since),
		Removed: d.removed, Seeks: clusterIDs[d.seeks], Rival: d.rival, CoveredBy: clusterIDs[d.coveredBy],
	}
	if d.joinAt != 0 {
		id.JoinAt, id.LeftWith = addrs[d.joinAt-1], clusterpolicy.ListDigest(addrsOf(d.leftWith))
	}
	if d.attempt != 0 {
		id.Recovery = &datadir.RecoveryPlan{Attempt: uint64(d.attempt), Survivors: idsOf(d.survivors)}
	}
	for first := range d.first.all() {
		id.InitialMembers = append(id.InitialMembers, datadir.InitialMember{Node: nodeIDs[first], Peer: addrs[machineOf(first)]})
	}
	for c := w.clusters[d.cluster]; c.parent != 0; c = w.clusters[c.parent] {
		parent := datadir.Ancestor{Cluster: clusterIDs[c.parent], Index: uint64(c.fork), Forked: time.Unix(int64(c.began), 0), Recovered: c.origin == recovered}
		id.Lineage = slices.Insert(id.Lineage, 0, parent)
	}
	return id
}

// save applies the change of an action to the disk of a machine.
func (w *world) save(m int, action clusterpolicy.Action) {
	id, d := w.identity(m), &w.machines[m].disk
	action.Save(id)
	d.cluster = int8(slices.Index(clusterIDs, id.Cluster))
	d.since = int16(id.Since)
	d.removed = id.Removed
	d.keep = id.Keep != ""
	d.coveredBy = int8(slices.Index(clusterIDs, id.CoveredBy))
	d.seeks = int8(slices.Index(clusterIDs, id.Seeks))
	d.joinAt = int8(slices.Index(addrs, id.JoinAt) + 1)
	if others := w.machines[m].join &^ setOf(m); d.joinAt == 0 {
		d.leftWith = 0
	} else if id.LeftWith == clusterpolicy.ListDigest(addrsOf(others)) {
		d.leftWith = others
	}
	d.attempt, d.survivors, d.first = 0, 0, 0
	if id.Recovery != nil {
		d.attempt, d.survivors = int8(id.Recovery.Attempt), numbersOf(id.Recovery.Survivors)
	}
	for _, first := range id.InitialMembers {
		d.first |= setOf(slices.Index(nodeIDs, first.Node))
	}
	d.hasBelonged = d.hasBelonged || d.cluster != 0
}

// viewKey is all that the view of a machine depends on.
type viewKey struct {
	settings
	process
	disk
	neverVotes set
	// lineage has the parent, the origin and the two entries of each cluster in the lineage.
	lineage   [clustersMax][4]int16
	dialers   [machinesMax]dialer
	machine   int8
	rehearses bool
}

// dialer is what a node in no cluster knows of a machine that dials it.
type dialer struct {
	node, cluster int8
	observer      bool
}

// view returns what the node of a machine knows without asking. The result is shared, and must not be changed.
func (l *life) view(m int) *clusterpolicy.Node {
	n := &l.machines[m]
	key := viewKey{settings: n.settings, process: n.process, disk: n.disk, neverVotes: l.neverVotes & n.known, machine: int8(m), rehearses: n.rehearses}
	for i, c := 0, &l.clusters[n.cluster]; c.parent != 0; i, c = i+1, &l.clusters[c.parent] {
		key.lineage[i] = [4]int16{int16(c.parent), int16(c.origin), c.fork, c.began}
	}
	if n.phase == seeking {
		for other := range l.dialers(m).all() {
			o := &l.machines[other]
			key.dialers[other] = dialer{o.node, cmp.Or(o.cluster, o.seeks), l.observes(other)}
		}
	}
	last := &l.lastViews[m]
	if last.key == key && last.view != nil {
		return last.view
	}
	view := l.views[key]
	if view == nil {
		if len(l.views) >= viewsMax {
			clear(l.views)
			clear(l.idle)
		}
		view = l.newView(m, key.dialers)
		l.views[key] = view
	}
	last.key, last.view = key, view
	return view
}

// sight is all that the decisions of a node depend on: its view, and that of the node which answers at each name.
type sight struct {
	own   *clusterpolicy.Node
	names [machinesMax]*clusterpolicy.Node
}

// unlessIdle lets a machine act on the answers that it gets, unless the same answers have changed nothing before.
func (l *life) unlessIdle(m int, act func(*life, int) bool) bool {
	seen := sight{own: l.view(m)}
	for name := range l.present.all() {
		if other := l.resolve(name); l.connects(m, other) {
			seen.names[name] = l.view(other)
		}
	}
	if l.idle[seen] {
		return false
	}
	changed := act(l, m)
	if !changed && l.broken == nil {
		l.idle[seen] = true
	}
	return changed
}

// viewsMax bounds the cache of views, which take about 3 KiB each.
const viewsMax = 50_000

// newView follows peers.exchange.node.
func (w *world) newView(m int, dialers [machinesMax]dialer) *clusterpolicy.Node {
	n, id := &w.machines[m], w.identity(m)
	view := &clusterpolicy.Node{
		Info:     peerinfo.Info{Profile: w.profile(int(n.node)), Cluster: id.Cluster, Level: 1, LevelMax: 1},
		Settings: clusterpolicy.Settings{Others: addrsOf(n.join &^ setOf(m)), Alone: n.alone},
		Stored:   id, Started: n.phase == member, Dismissed: n.dismissed,
	}
	if n.alone {
		view.AloneAfter = 1 // as on an address other than loopback
	}
	if n.rehearses {
		view.Name = ""
	}
	view.Position = slices.Index(addrsOf(n.join), addrs[m]) + 1
	if n.cluster == 0 {
		view.Join, view.Seeks, view.Waiting = addrsOf(n.join), id.Seeks, waitingOf(n, dialers)
		return view
	}
	if n.first != 0 {
		view.Began = id.Since
	}
	view.First, view.Lineage, view.Recovery = idsOf(n.first), id.Lineage, id.Recovery
	view.End.Index, view.Frozen, view.Leader = uint64(n.end), n.phase == frozen, nodeIDs[max(n.leader, n.thawing)]
	for known := range (n.known &^ setOf(int(n.node))).all() {
		view.Profiles = append(view.Profiles, w.profile(known))
	}
	config := configuration{members: n.first, voters: n.first}
	switch {
	case view.Frozen:
		view.Members = peerinfo.Members(append(slices.Clone(view.Profiles), view.Profile))
		return view
	case view.Started && n.config.index != 0:
		config = n.config
		view.Configuration = raftgroup.Configuration{Index: uint64(config.index), Members: idsOf(config.members)}
		view.Voters = idsOf(config.voters)
	}
	for id := range config.members.all() {
		votes := config.voters.has(id)
		view.Members = append(view.Members, raftgroup.Member{
			Member: transport.Member{ID: nodeIDs[id], Addr: addrs[machineOf(id)]}, Voter: votes, Observer: !votes && w.neverVotes.has(id),
		})
	}
	view.Silent = idsOf(config.members &^ setOf(int(n.node))) // each failure lasts long enough to count
	return view
}

func waitingOf(n *machine, dialers [machinesMax]dialer) *peerinfo.Waiting {
	waiting := &peerinfo.Waiting{Listened: 1}
	if n.restores {
		waiting.Restore = "the backup"
	}
	for _, id := range n.finds {
		if id != 0 {
			waiting.Finds = append(waiting.Finds, nodeIDs[id])
		}
	}
	for m, d := range dialers {
		if d.node != 0 {
			waiting.Dialers = append(waiting.Dialers, peerinfo.Dialer{Node: nodeIDs[d.node], Peer: addrs[m], Cluster: clusterIDs[d.cluster], Observer: d.observer})
		}
	}
	return waiting
}

func (w *world) profile(id int) peerinfo.Profile {
	m := machineOf(id)
	return peerinfo.Profile{Node: nodeIDs[id], Name: machineNames[m], Peer: addrs[m], NeverVote: w.neverVotes.has(id)}
}

// knownMachines returns the machines that a member asks.
func (w *world) knownMachines(m int) set {
	n := &w.machines[m]
	return (n.join | machinesOf(n.known|n.first)) &^ setOf(m)
}

// storedMachines returns the machines that a stopped node's directory names.
func (w *world) storedMachines(m int) set {
	n := &w.machines[m]
	names := machinesOf(n.known|n.first) | setOf(m)
	if n.joinAt != 0 {
		names |= setOf(int(n.joinAt) - 1)
	}
	return names
}

// ask returns the answers that a machine gets at some names.
func (l *life) ask(m int, names set) []peerinfo.Answer {
	answers := make([]peerinfo.Answer, 0, names.size())
	for name := range names.all() {
		answer := peerinfo.Answer{Addr: addrs[name], Err: errSilent}
		if other := l.resolve(name); l.connects(m, other) {
			answer.Info, answer.Err = l.view(other).Info, nil
		}
		answers = append(answers, answer)
	}
	return answers
}
