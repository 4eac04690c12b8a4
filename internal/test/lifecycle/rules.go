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
	LoneDiskLost
	InitAfterData
	LiveMembersGivenUp
	OldDisksAgree
	AllDataLost
	limits
)

// String returns the words of the manual.
func (l Limit) String() string {
	return [limits]string{
		NoLimit:            "none",
		LoneDiskLost:       "A lone node loses its disk, or a member without its disk is started as a lone node",
		InitAfterData:      "An operator runs `init` while all nodes in `--join` have empty disks, and no member with the data runs and reaches them",
		LiveMembersGivenUp: "An operator recovers or restores while other members are out of reach",
		OldDisksAgree:      "Voters return with older copies of their disks, even a single voter",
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

// checkLoneFounder is called before a node begins a cluster without an operator.
func (l *life) checkLoneFounder(m int) {
	switch n := &l.machines[m]; {
	case !n.alone:
		l.breaks(1, "%s founds a cluster by itself", machineNames[m])
	case n.hasBelonged:
		l.breaks(1, "%s runs alone, although its directory has been in a cluster", machineNames[m])
	case l.newest != 0:
		l.excuse(LoneDiskLost)
	}
}

// checkInit is called before init begins a cluster on a machine.
func (l *life) checkInit(m int, action clusterpolicy.Action) {
	restores, names := action.Kind == clusterpolicy.Restore, l.machines[m].join&^setOf(m)
	listed := l.resolveAll(names) | setOf(m)
	// A node that is not in its own list cannot tell a stale name from a second name of its own, but must not found alone.
	mayBeAlias := !l.machines[m].join.has(m) && len(action.Profiles) > 1
	if listed.size() != names.size()+1 && !(mayBeAlias && listed.size() == names.size()) {
		l.breaks(4, "init founds a cluster, although two names in the --join of %s lead to one node", machineNames[m])
	}
	for other := range listed.all() {
		o, name := &l.machines[other], machineNames[other]
		switch {
		case !l.connects(m, other):
			l.breaks(4, "init founds a cluster while %s is silent", name)
		case restores && l.observes(other):
		case o.hasBelonged:
			l.breaks(1, "init founds a cluster, although %s has been in one", name)
		case !o.neverVote && o.join&names != 0 && !idsIn(action.Profiles).has(int(o.node)):
			l.breaks(1, "init founds a cluster without the first voter %s", name)
		}
		for dialer := range l.dialers(other).all() {
			if o.phase == seeking && !o.hasBelonged && !(restores && l.observes(dialer)) {
				l.breaks(1, "init founds a cluster while %s dials %s", machineNames[dialer], name)
			}
		}
	}
	if !restores && l.hasServed() {
		l.excuse(InitAfterData)
	}
}

// checkInitSuccess is called when init reports that a cluster exists.
func (l *life) checkInitSuccess(m int, action clusterpolicy.Action) {
	if leader := &l.machines[machineOf(slices.Index(nodeIDs, action.In.Node))]; leader.leader != leader.node {
		l.breaks(4, "init on %s succeeds, and no leader has answered", machineNames[m])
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
	if l.limit == OldDisksAgree {
		return // two histories may have the same id then
	}
	isRemoved := !l.clusters[n.cluster].config.members.has(int(n.node))
	if !n.keep && !(isRemoved && n.coveredBy == n.cluster) && !l.covers(n.coveredBy, &n.disk) {
		l.breaks(2, "%s may delete writes that the continuing cluster lacks", name)
	}
	if n.seeks == n.cluster && (isRemoved || n.outdated && n.keep) {
		return // it leaves for its own cluster
	}
	for other := range l.present.all() {
		o := &l.machines[other]
		if o.leader == 0 && o.thawing == 0 || o.cluster == n.cluster || !l.asks(m, other) && !l.asks(other, m) {
			continue
		}
		// A later branch of the same history continues an earlier one.
		isLater := l.hasEnded(o.cluster, n.cluster) && !o.rehearses || l.hasData(o.cluster) && o.cluster > n.cluster
		goesBack := n.neverVote && !n.config.voters.has(int(n.node)) && l.hasData(o.cluster)
		if goesBack && o.cluster < n.cluster && l.hasData(n.cluster) {
			// Members that were given up serve again, and the new cluster has no leader to stop them. It looks like an undo.
			l.advised = false
			l.excuse(LiveMembersGivenUp)
		}
		if isLater || goesBack {
			return
		}
	}
	l.breaks(2, "%s gives up its data for no cluster that has it and serves", name)
}

// covers reports whether a cluster has all entries of a disk, because only recoveries from a later entry lead to it.
func (w *world) covers(c int8, d *disk) bool {
	truth := w.clusters[c]
	if truth.origin != recovered {
		return false
	}
	return truth.parent == d.cluster && truth.fork >= d.end || w.covers(truth.parent, d)
}

// hasEnded reports whether the lineage of a cluster has the recovery of another one.
func (w *world) hasEnded(c, ended int8) bool {
	truth := w.clusters[c]
	return truth.parent != 0 && (truth.parent == ended && truth.origin == recovered || w.hasEnded(truth.parent, ended))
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
	if n := &l.machines[m]; l.newest == 1 || l.clusters[n.cluster].config.voters.size() > 1 && l.limit == NoLimit && n.leader != 0 {
		l.breaks(3, "%s refuses calls in a sound cluster", machineNames[m])
	}
}

// checkAdvice is called while a node advises a recovery.
func (l *life) checkAdvice(m int) {
	n := &l.machines[m]
	if n.end < n.since {
		l.breaks(4, "%s advises a recovery, and knows no members", machineNames[m])
	}
	for other := range l.present.all() {
		switch o := &l.machines[other]; {
		case o.leader == 0 || !l.asks(m, other):
		case o.cluster == n.cluster:
			l.breaks(4, "%s advises a recovery, and %s has a leader", machineNames[m], machineNames[other])
		case l.hasEnded(n.cluster, o.cluster):
			l.breaks(5, "%s advises a recovery that would stop %s, which serves", machineNames[m], machineNames[other])
		}
	}
}

// checkPlan is called when an operator confirms a report, for which the command has asked at some names.
func (l *life) checkPlan(m int, report clusterpolicy.Report, names set) {
	n := &l.machines[m]
	for other := range (l.resolveAll(names) &^ setOf(m)).all() {
		o, name := &l.machines[other], machineNames[other]
		isStopped := l.connects(m, other) && (o.cluster == n.cluster || l.hasEnded(n.cluster, o.cluster)) && name != report.Newest
		if isStopped && !slices.Contains(report.Stops, name+" at "+addrs[other]) {
			l.breaks(3, "recover on %s does not say that it stops %s", machineNames[m], name)
		}
	}
	if l.clusters[n.cluster].undone {
		l.excuse(LiveMembersGivenUp) // the operator revives a cluster beside the one that has replaced it
	}
	truth := &l.clusters[n.cluster]
	var shown set
	for _, member := range report.Members {
		shown |= numbersOf([]transport.NodeID{transport.NodeID(member.ID)})
	}
	truth.shown |= shown
	truth.planned = true
	hidden := truth.config.voters &^ shown
	if hidden == 0 {
		return
	}
	if l.runs(m) && n.end < n.since {
		l.breaks(3, "recover on %s has no members to show", machineNames[m])
	}
	for other := range l.present.all() {
		if o := &l.machines[other]; l.runs(m) && l.asks(m, other) && o.phase == member && o.cluster == n.cluster && o.config.voters&hidden != 0 {
			l.breaks(3, "recover on %s does not show %s, which %s knows as a voter", machineNames[m], machinesOf(hidden).names(), machineNames[other])
		}
	}
	// A voter that has joined since this node was cut off matters only if it can still be part of a majority.
	if isMajority(l.survivingIDs(n.cluster), truth.config.voters) {
		l.excuse(LiveMembersGivenUp)
	}
}

// checkUndoRefusal is called when recover refuses a directory, although the operator has followed the manual.
func (l *life) checkUndoRefusal(m int) {
	for other := range l.present.all() {
		o := &l.machines[other]
		isStray := l.clusters[o.cluster].undone && l.observes(other) && o.attempt == 0
		if l.connects(m, other) && (o.leader != 0 || o.cluster > l.machines[m].cluster && !isStray) {
			return
		}
	}
	if l.machines[m].end > 0 {
		l.breaks(6, "recover on %s refuses to undo, and only observers of the new cluster run", machineNames[m])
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
	if !l.clusters[n.cluster].planned {
		l.breaks(1, "%s recovers its cluster without an operator", machineNames[m])
	}
	if n.end == 0 {
		l.breaks(2, "%s continues from an empty log", machineNames[m])
	}
	if l.findsLaterData(m) {
		l.excuse(LiveMembersGivenUp)
	}
	for other := range l.present.all() {
		if o := &l.machines[other]; l.continues(&o.disk, n.cluster) || l.continues(&o.oldDisk, n.cluster) {
			l.advised = false // the advice holds only if the others are lost, and the cluster continues on one that this node cannot ask
			l.excuse(LiveMembersGivenUp)
		}
	}
}

// continues reports whether a disk has a log of a cluster that is later than another one, and that the operator has not given up.
func (w *world) continues(d *disk, earlier int8) bool {
	return d.cluster > earlier && w.hasData(d.cluster) && d.end > 0
}

// checkRemains notes what is left of a cluster after a restore, if that can continue: a restore ends no cluster.
func (l *life) checkRemains() {
	for m := range l.present.all() {
		n := &l.machines[m]
		isReplaced := slices.ContainsFunc(l.clusters[n.cluster+1:], func(c cluster) bool { return c.origin == restored && !c.undone })
		if isReplaced && !n.rehearses && (n.attempt != 0 || isMajority(l.survivingIDs(n.cluster), l.clusters[n.cluster].config.voters)) {
			l.excuse(LiveMembersGivenUp)
		}
	}
}

// checkElection is called when a machine wins some votes.
func (l *life) checkElection(m int, votes set) {
	n := &l.machines[m]
	if n.alone && n.config.members.size() > 1 {
		l.breaks(1, "%s leads other members with --alone", machineNames[m])
	}
	for id := range votes.all() {
		if l.machines[machineOf(id)].outdated || n.config.index < l.clusters[n.cluster].config.index {
			l.advised = false // no sentence brings back an older copy
			l.excuse(OldDisksAgree)
		}
	}
}

// checkDataLeft notes that no directory has the data any more, apart from older copies and folders of old data.
func (l *life) checkDataLeft() {
	if !l.hasServed() {
		return
	}
	for m := range l.present.all() {
		n := &l.machines[m]
		// An observer that has missed a restore follows the restored cluster by itself, even if that has ended since.
		followsEnded := n.neverVote && slices.ContainsFunc(l.machines[:], func(o machine) bool {
			return l.descends(o.cluster, n.cluster) && l.isKnownToHaveEnded(o.cluster)
		})
		if l.hasData(n.cluster) && !l.isKnownToHaveEnded(n.cluster) && !followsEnded && !n.removed && !n.outdated && n.end >= n.since {
			return
		}
	}
	l.excuse(AllDataLost)
}

// isKnownToHaveEnded reports whether some disk has the recovery of a cluster in its lineage.
func (w *world) isKnownToHaveEnded(ended int8) bool {
	for m := range w.present.all() {
		if c := w.machines[m].cluster; !w.clusters[c].undone && w.hasEnded(c, ended) {
			return true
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
