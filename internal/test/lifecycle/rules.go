package lifecycle

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/replication/transport"
)

// The checks use only the truth of the model, and nothing that package clusterpolicy has concluded. Rule 5 has no check of
// its own: after advice, no limit excuses a breach of the other rules.

// Limit is a situation in which no node can know better. The manual lists them. After a limit, a story need not end in one
// cluster, but all other checks still apply.
type Limit int8

// The limits.
const (
	NoLimit Limit = iota
	EmptyJoin
	FounderUnheard
	LiveMembersGivenUp
	OldDisksAgree
	AllDataLost
	limits
)

// String returns the words of the manual.
func (l Limit) String() string {
	return [limits]string{
		NoLimit:            "none",
		EmptyJoin:          "All nodes in `--join` have empty disks",
		FounderUnheard:     "No member reaches a founder that has lost its disk",
		LiveMembersGivenUp: "An operator recovers or restores while other members are out of reach",
		OldDisksAgree:      "A majority returns with older copies of its disks",
		AllDataLost:        "Every disk with the data is lost",
	}[l]
}

// Breach is a broken rule.
type Breach struct {
	Rule int
	Text string
}

func (l *life) breaks(rule int, format string, args ...any) {
	if l.broken == nil {
		l.broken = &Breach{rule, fmt.Sprintf(format, args...)}
	}
}

// excuse notes a limit, unless advice has led to it.
func (l *life) excuse(limit Limit) {
	switch {
	case l.limit != NoLimit:
	case l.advised:
		l.breaks(5, "advice has led to this: %v", limit)
	default:
		l.limit = limit
		l.limits[limit] = true
		l.note(-1, "limit: %v", limit)
	}
}

// checkFounding is called before a node begins a cluster by itself.
func (l *life) checkFounding(m int, action clusterpolicy.Action) {
	involved := l.machines[m].join | setOf(m)
	for _, p := range action.Profiles {
		involved |= l.machines[slices.Index(addrs, p.Peer)].join
	}
	for other := range involved.all() {
		switch {
		case other != m && !l.reaches(m, other):
			l.breaks(1, "%s forms a cluster while %s is silent", machineNames[m], machineNames[other])
		case l.machines[other].hasBelonged:
			l.breaks(1, "%s forms a cluster, although %s has been in one", machineNames[m], machineNames[other])
		}
	}
	switch dialers := l.dialers(m); {
	case l.newest == 0:
	case !l.machines[m].alone:
		l.excuse(EmptyJoin)
	case dialers != 0:
		l.breaks(1, "%s forms a cluster while %s has it as a member", machineNames[m], dialers.names())
	default:
		l.excuse(FounderUnheard)
	}
}

// checkJoin is called after a node has joined a cluster.
func (l *life) checkJoin(m int) {
	if l.clusters[l.machines[m].cluster].origin == rehearsed {
		l.breaks(4, "%s joins a rehearsal", machineNames[m])
	}
}

// checkLeave is called when a node has decided to set its data aside.
func (l *life) checkLeave(m int, err error) {
	l.checkStop(m, err)
	n, name := &l.machines[m], machineNames[m]
	if !l.clusters[n.cluster].config.members.has(int(n.node)) || n.outdated && n.keep {
		return // it leaves for its own cluster
	}
	for c := n.cluster + 1; c <= l.newest; c++ {
		switch successor := l.clusters[c]; {
		case successor.origin == recovered && successor.parent == n.cluster:
			return
		case l.hasData(c) && l.hasData(n.cluster) && n.keep: // a restore, or a later branch of the same history
			return
		}
	}
	if l.limit != OldDisksAgree { // two histories may have the same id then
		l.breaks(2, "%s gives up its data for no cluster that has it", name)
	}
}

// checkStop is called before a node stops by itself.
func (l *life) checkStop(m int, err error) {
	n, name := &l.machines[m], machineNames[m]
	truth := l.clusters[n.cluster]
	if n.leader != 0 && truth.config.voters.has(int(n.node)) && !truth.shown.has(int(n.node)) && l.limit == NoLimit {
		l.breaks(3, "%s stops in a sound majority, and no operator was shown that it would be lost", name)
	}
	observes := l.isObserver(m) && !n.config.voters.has(int(n.node))
	if observes && isPermanent(err) && !n.dismissed && l.limit == NoLimit {
		l.breaks(6, "the observer %s needs an operator: %v", name, err)
	}
}

// checkRefusal is called when a node begins to refuse calls. Only a cluster that has taken another's address may have to.
func (l *life) checkRefusal(m int) {
	if n := &l.machines[m]; n.cluster == 1 && l.newest == 1 || l.clusters[n.cluster].config.voters.size() > 1 && l.limit == NoLimit && n.leader != 0 {
		l.breaks(3, "%s refuses calls in a sound cluster", machineNames[m])
	}
}

// checkAdvice is called while a node advises a recovery.
func (l *life) checkAdvice(m int) {
	n := &l.machines[m]
	if n.end < n.since {
		l.breaks(4, "%s advises a recovery, and knows no members", machineNames[m])
	}
	for other := range l.knownMachines(m).all() {
		if o := &l.machines[other]; l.reaches(m, other) && o.cluster == n.cluster && o.leader != 0 {
			l.breaks(4, "%s advises a recovery, and %s has a leader", machineNames[m], machineNames[other])
		}
	}
}

// checkPlan is called when an operator confirms a report.
func (l *life) checkPlan(m int, report clusterpolicy.Report) {
	n := &l.machines[m]
	truth := &l.clusters[n.cluster]
	var shown set
	for _, member := range report.Members {
		shown |= numbersOf([]transport.NodeID{transport.NodeID(member.ID)})
	}
	truth.shown |= shown
	hidden := truth.config.voters &^ shown
	if hidden == 0 {
		return
	}
	if l.runs(m) && n.end < n.since {
		l.breaks(3, "recover on %s has no members to show", machineNames[m])
	}
	for other := range l.knownMachines(m).all() {
		if o := &l.machines[other]; l.runs(m) && l.reaches(m, other) && o.phase == member && o.cluster == n.cluster && o.config.voters&hidden != 0 {
			l.breaks(3, "recover on %s does not show %s, which %s knows as a voter", machineNames[m], machinesOf(hidden).names(), machineNames[other])
		}
	}
	// A voter that has joined since this node was cut off matters only if it can still be part of a majority.
	if isMajority(l.survivingIDs(n.cluster), truth.config.voters) {
		l.excuse(LiveMembersGivenUp)
	}
}

// survivingIDs returns the node ids of a cluster that are still on a machine's disk.
func (w *world) survivingIDs(c int8) (ids set) {
	for m := range w.present.all() {
		if n := &w.machines[m]; n.cluster == c && !n.removed {
			ids |= setOf(int(n.node))
		}
	}
	return ids
}

// checkSuccession is called before a node continues as a new cluster.
func (l *life) checkSuccession(m int) {
	n := &l.machines[m]
	if n.end == 0 {
		l.breaks(2, "%s continues from an empty log", machineNames[m])
	}
	continues := func(d *disk) bool { return d.cluster > n.cluster && l.hasData(d.cluster) && d.end > 0 }
	for other := range l.knownMachines(m).all() {
		if l.reaches(m, other) && continues(&l.machines[other].disk) {
			l.excuse(LiveMembersGivenUp)
		}
	}
	for other := range l.present.all() {
		if o := &l.machines[other]; continues(&o.disk) || continues(&o.oldDisk) {
			l.advised = false // the advice holds only if the others are lost, and the cluster continues on one that this node cannot ask
			l.excuse(LiveMembersGivenUp)
		}
	}
}

// checkRemains notes what is left of a cluster after a restore, if that can continue: a restore ends no cluster.
func (l *life) checkRemains() {
	for m := range l.present.all() {
		n := &l.machines[m]
		isReplaced := slices.ContainsFunc(l.clusters[n.cluster+1:], func(c cluster) bool { return c.origin == restored })
		if isReplaced && !n.rehearses && (n.attempt != 0 || isMajority(l.survivingIDs(n.cluster), l.clusters[n.cluster].config.voters)) {
			l.excuse(LiveMembersGivenUp)
		}
	}
}

// checkElection is called when a machine wins some votes.
func (l *life) checkElection(m int, votes set) {
	n := &l.machines[m]
	for id := range votes.all() {
		if l.machines[machineOf(id)].outdated || n.config.index < l.clusters[n.cluster].config.index {
			l.advised = false // no sentence brings back an older copy
			l.excuse(OldDisksAgree)
		}
	}
}

// checkDataLeft notes that no directory has the data any more, apart from older copies and folders of old data.
func (l *life) checkDataLeft() {
	for m := range l.present.all() {
		n := &l.machines[m]
		if l.hasData(n.cluster) && !l.isKnownToHaveEnded(n.cluster) && !n.removed && !n.outdated && n.end >= n.since {
			return
		}
	}
	l.excuse(AllDataLost)
}

// isKnownToHaveEnded reports whether some disk has the recovery of a cluster in its lineage.
func (w *world) isKnownToHaveEnded(ended int8) bool {
	for m := range w.present.all() {
		for c := w.clusters[w.machines[m].cluster]; c.parent != 0; c = w.clusters[c.parent] {
			if c.parent == ended && c.origin == recovered {
				return true
			}
		}
	}
	return false
}

// checkEnd is called once faults have stopped, and the operator has followed all advice.
func (l *life) checkEnd() {
	if l.limit != NoLimit {
		return
	}
	var serving int8
	for m := range l.present.all() {
		switch n := &l.machines[m]; {
		case n.phase == off, n.rehearses:
		case n.leader == 0 || n.refusing:
			_, sentence := l.screenOf(m)
			l.breaks(6, "%s does not serve, and the operator can do no more; its screen says: %q", machineNames[m], sentence)
		case !l.hasData(n.cluster), serving != 0 && serving != n.cluster:
			l.breaks(6, "%s serves in a second cluster", machineNames[m])
		default:
			serving = n.cluster
		}
	}
}
