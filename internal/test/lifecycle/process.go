package lifecycle

import (
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
)

// advance lets the first machine act that has something to do, and returns it; -1 if the world is at rest.
func (l *life) advance() int {
	for i := range machinesMax {
		if m := (int(l.turn) + i) % machinesMax; l.act(m) || l.machines[m].initing && l.runs(m) && l.attemptInit(m) {
			l.dropLeaders()
			return m
		}
	}
	// Giving up a recovery takes an election timeout, and continuing one that was held back several, so everything else happens first.
	for i := range machinesMax {
		if m := (int(l.turn) + i) % machinesMax; l.machines[m].thawing != 0 && l.carryOut(m, l.recoverAction(m)) || l.release(m) {
			return m
		}
	}
	return -1
}

// act takes one step of a machine, and reports whether anything has changed.
func (l *life) act(m int) bool {
	switch l.machines[m].phase {
	case starting:
		l.start(m)
		return true
	case seeking:
		return l.unlessIdle(m, (*life).seek)
	case announcing:
		return l.hearAll(m) || l.announce(m)
	case frozen:
		return l.hearAll(m) || l.continueRecovery(m)
	case member:
		return l.hearAll(m) || l.readLog(m) || l.replicate(m) || l.watchRivals(m) ||
			l.machines[m].leader == 0 && l.unlessIdle(m, func(l *life, m int) bool { return l.carryOut(m, l.survey(m)) })
	}
	return false
}

// start follows node.Start and datadir.Dir.Identify.
func (l *life) start(m int) {
	n := &l.machines[m]
	if err := clusterpolicy.CheckStart(*l.identity(m), l.view(m).Settings); err != nil {
		l.carryOut(m, clusterpolicy.Action{Kind: clusterpolicy.Stop, Err: err})
		return
	}
	if n.removed {
		l.note(m, "sets its data aside")
		if n.keep {
			n.oldDisk = n.disk
		}
		n.disk = disk{seeks: n.seeks, joinAt: n.joinAt, leftWith: n.leftWith, hasBelonged: true, kept: n.kept || n.keep}
	}
	if n.node == 0 {
		l.newID(m)
	}
	l.neverVotes &^= setOf(int(n.node))
	if n.neverVote {
		l.neverVotes |= setOf(int(n.node))
	}
	switch {
	case n.cluster == 0:
		n.phase = seeking
	case n.attempt != 0:
		n.phase = frozen
	default:
		n.phase = announcing
	}
}

func (l *life) newID(m int) {
	n := &l.machines[m]
	if n.ids == idsMax {
		l.breaks(6, "%s joins anew again and again", machineNames[m])
		return
	}
	n.ids++
	n.node = int8(m*idsMax) + n.ids
}

// seekAnswers asks twice, because the first answers name further addresses.
func (l *life) seekAnswers(m int) []peerinfo.Answer {
	view := l.view(m)
	first := namesOf(view.SeekAddrs(nil))
	answers := l.ask(m, first)
	if second := namesOf(view.SeekAddrs(answers)); second != first {
		return l.ask(m, second)
	}
	return answers
}

// seek follows a round of peers.bootstrap.run.
func (l *life) seek(m int) bool {
	n, view, answers := &l.machines[m], l.view(m), l.seekAnswers(m)
	if l.carryOut(m, view.Seek(answers, clusterIDs[l.newest+1])) {
		return true
	}
	before := n.finds
	clear(n.finds[:])
	for i, id := range view.Finds(answers) {
		n.finds[i] = int8(slices.Index(nodeIDs, id))
	}
	return n.finds != before
}

func (l *life) recoverAction(m int) clusterpolicy.Action {
	return l.view(m).Recover(l.ask(m, l.knownMachines(m)), clusterIDs[l.newest+1])
}

func (l *life) continueRecovery(m int) bool {
	n, action := &l.machines[m], l.recoverAction(m)
	before := n.thawing
	if action.Kind == clusterpolicy.Thaw {
		n.thawing = int8(slices.Index(nodeIDs, action.In.Node))
		return n.thawing != before
	}
	n.thawing = 0
	switch {
	case isHeldBack(action) && !n.held:
		n.held = true
		return true
	case action.Kind == clusterpolicy.Succeed && n.held:
		return before != 0
	}
	return l.carryOut(m, action) || before != 0
}

func isHeldBack(action clusterpolicy.Action) bool {
	return action.Kind == clusterpolicy.Wait && action.In != nil
}

// release lets a frozen node forget the cluster that has held it back, if that has gone.
func (l *life) release(m int) bool {
	n := &l.machines[m]
	if !n.held || isHeldBack(l.recoverAction(m)) {
		return false
	}
	n.held = false
	return true
}

func (l *life) readLog(m int) bool {
	n := &l.machines[m]
	return !n.config.members.has(int(n.node)) && l.carryOut(m, l.view(m).ReadLog())
}

func (l *life) survey(m int) clusterpolicy.Action {
	if l.machines[m].leader != 0 {
		return clusterpolicy.Action{} // as in package peers, a node with a leader need not ask
	}
	return l.view(m).Survey(l.ask(m, l.knownMachines(m)))
}

// hearAll passes a member the messages of the nodes that it asks, and of those that ask it.
func (l *life) hearAll(m int) bool {
	n := &l.machines[m]
	var reports []peerinfo.Info
	for other := range l.present.all() {
		o := &l.machines[other]
		hasNews := o.cluster != 0 && (n.leader == 0 || n.leader != o.leader) // two followers of one leader know the same
		if !hasNews || !l.asks(m, other) && !l.asks(other, m) {
			continue
		}
		view := l.view(m)
		if n.outdated && o.cluster == n.cluster && !o.outdated && o.known.has(int(n.node)) {
			return l.carryOut(m, view.Outdated(fmt.Errorf("%w: %s refuses this node", fatal.ErrOutdated, machineNames[other])))
		}
		if profiles := o.known | setOf(int(o.node)); o.cluster == n.cluster && n.leader == 0 && profiles&^n.known != 0 {
			n.known |= profiles // a node with a leader soon forgets those that are no members
			return true
		}
		info := &l.view(other).Info
		if o.cluster == n.cluster && view.Stored.RemovedIn(info.Configuration) {
			reports = append(reports, *info)
		}
		if l.carryOut(m, view.Hear(info, reports)) {
			return true
		}
	}
	return false
}

// announce ends the start of a member.
func (l *life) announce(m int) bool {
	n := &l.machines[m]
	if l.carryOut(m, l.view(m).Announce(l.ask(m, l.knownMachines(m)))) {
		return true
	}
	if n.unstarted || n.rival {
		n.unstarted = false
		if changed := l.watchRivals(m); changed || n.refusing {
			return changed
		}
	}
	n.phase = member
	l.carryOut(m, l.view(m).CheckAlone())
	return true
}

// rivalAction returns the refusal of a member with a rival.
func (l *life) rivalAction(m int) (action clusterpolicy.Action) {
	for other := range l.present.all() {
		if o := &l.machines[other]; o.cluster == l.machines[m].cluster || o.cluster == 0 || !l.asks(m, other) && !l.asks(other, m) {
			continue
		}
		if action = l.view(m).MeetRival(&l.view(other).Info); action.Kind != clusterpolicy.Proceed {
			break
		}
	}
	return action
}

func (l *life) watchRivals(m int) bool {
	n, action := &l.machines[m], l.rivalAction(m)
	refuses := action.Kind == clusterpolicy.Refuse
	if refuses == n.refusing && refuses == n.rival {
		return false
	}
	l.carryOut(m, action)
	n.refusing, n.rival = refuses, refuses
	return true
}

// carryOut does what package peers does with an action, and reports whether anything has changed.
func (l *life) carryOut(m int, action clusterpolicy.Action) bool {
	l.reached[action.Kind] = true
	n := &l.machines[m]
	switch action.Kind {
	case clusterpolicy.Found, clusterpolicy.Restore:
		l.checkLoneFounder(m)
		l.found(m, action)
	case clusterpolicy.Adopt:
		l.adopt(m, action)
	case clusterpolicy.Join:
		return l.join(m, action.In)
	case clusterpolicy.Stop:
		l.note(m, "stops: %v", action.Err)
		l.checkStop(m, action.Err)
		if action.Save != nil {
			l.save(m, action)
		}
		n.process = process{phase: stopped, exit: read(action.Err.Error())}
	case clusterpolicy.Leave:
		l.note(m, "leaves: %v", action.Err)
		l.save(m, action)
		l.checkLeave(m, action.Err)
		n.process = process{phase: starting}
	case clusterpolicy.Refuse:
		l.note(m, "refuses calls: %v", action.Err)
		l.checkRefusal(m)
	case clusterpolicy.AdviseRecovery:
		l.checkAdvice(m)
		return false
	case clusterpolicy.Freeze:
		l.note(m, "takes part in a recovery")
		l.save(m, action)
		if n.phase != frozen {
			n.process = process{phase: starting}
		}
	case clusterpolicy.Thaw:
		l.note(m, "gives the recovery up")
		l.save(m, action)
		n.process = process{phase: announcing}
	case clusterpolicy.Succeed:
		l.checkSuccession(m)
		l.begin(cluster{origin: recovered, parent: n.cluster, fork: n.end})
		l.save(m, action)
		l.beginHistory(m)
		n.phase = member
		l.note(m, "continues as cluster %s", clusterIDs[n.cluster])
	default:
		return false
	}
	return true
}

// begin adds a cluster.
func (l *life) begin(c cluster) {
	if l.newest == clustersMax-1 {
		l.breaks(6, "new clusters begin again and again")
		return
	}
	l.newest++
	l.clusters[l.newest] = c
}

// beginHistory makes a node the only member of the newest cluster, with all of its data.
func (l *life) beginHistory(m int) {
	n := &l.machines[m]
	self := setOf(int(n.node))
	n.end = 1000 * int16(l.newest) // as with revisions, a later history has higher numbers
	n.config = configuration{members: self, voters: self, index: n.end}
	n.known = self
	n.outdated = false
	l.clusters[l.newest].config = n.config
	l.clusters[l.newest].began = n.end
}

// restore fills the empty directory of a machine with a backup of a cluster.
func (l *life) restore(m int, backup int8, as origin) {
	n := &l.machines[m]
	l.begin(cluster{origin: as, parent: backup, fork: l.clusters[backup].began})
	n.cluster = l.newest
	n.first = setOf(int(n.node))
	n.hasBelonged, n.unstarted = true, true
	l.beginHistory(m)
	n.since = n.end
	l.note(m, "restores a backup of %s as cluster %s", clusterIDs[backup], clusterIDs[n.cluster])
}

// newestBackup returns the cluster of the newest backup.
func (w *world) newestBackup() int8 {
	c := w.newest
	for c != 0 && !w.hasData(c) {
		c--
	}
	return c
}

// join asks the leader that a node names for admission. The new member has no log yet.
func (l *life) join(m int, in *peerinfo.Info) bool {
	n, leader := &l.machines[m], l.leaderOf(int8(slices.Index(clusterIDs, in.Cluster)))
	if leader < 0 || nodeIDs[l.machines[leader].node] != in.Leader || !l.reaches(m, leader) || l.machines[leader].refusing || l.machines[leader].alone {
		return false
	}
	if l.wouldLeaveAgain(m, l.machines[leader].cluster) {
		return false
	}
	config := l.machines[leader].config
	config.members |= setOf(int(n.node))
	l.commit(leader, config)
	l.save(m, clusterpolicy.Action{Save: clusterpolicy.Enter(in.Cluster, uint64(l.machines[leader].end), 1, nil)})
	n.known = config.members
	n.process = process{phase: member}
	l.note(m, "joins cluster %s", in.Cluster)
	l.checkJoin(m)
	return true
}

// wouldLeaveAgain reports whether a node returns to a cluster that serves although it was recovered, only to leave it once more:
// the recovered cluster reaches the node, but a stale name hides its leader. The real node repeats that until the name is
// correct, or that leader has forgotten it. The model has checked the first round, and leaves out the others.
func (w *world) wouldLeaveAgain(m int, cluster int8) bool {
	n := &w.machines[m]
	if n.seeks != cluster || n.joinAt == 0 {
		return false
	}
	teller := &w.machines[n.joinAt-1]
	leader := w.leaderOf(teller.cluster)
	return leader >= 0 && w.hasEnded(teller.cluster, cluster) && w.machines[leader].misnamed && w.asks(int(n.joinAt)-1, m)
}

// isPermanent reports whether a node that stops with an error needs somebody else to start it.
func isPermanent(err error) bool { return !errors.Is(err, fatal.ErrRestart) }
