package sim_test

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/node"
)

// diskState is what one node id has stored durably. A machine that gets an empty disk runs a node
// with another id. What the old one had stored still counts for replies that are on their way.
type diskState struct {
	machine int
	journal *journal
	// votes is guarded by simulation.mu.
	votes votes
	// lost is set when the disk was destroyed, and stopped is when the node stopped; 0 while it runs.
	// They are guarded by simulation.mu.
	lost    bool
	stopped time.Duration
}

func newDiskState(machine int) *diskState {
	return &diskState{machine: machine, journal: newJournal(), votes: make(votes)}
}

// holders counts the given nodes that have an entry on their disks, or a snapshot that covers it. A
// destroyed disk counts with what it held before.
func (w *simulation) holders(r logEntry, ids []string) (count int) {
	for _, id := range ids {
		w.mu.Lock()
		state := w.disks[id]
		w.mu.Unlock()
		if state == nil {
			continue
		}
		if held, found, covered := state.journal.at(r.index); covered || found && r.same(held) {
			count++
		}
	}
	return count
}

// snapshotCovers reports whether the disk of a running node has a snapshot with an entry. Its journal does
// not show that until there is an entry after the snapshot.
func (w *simulation) snapshotCovers(id string, index uint64) bool {
	for _, p := range w.machines {
		if l := p.running(); l != nil && l.id == id {
			covered, err := snapshotIndex(p.asWritten(l.disk.mem.CrashClone(vfs.CrashCloneCfg{})))
			return err == nil && covered >= index
		}
	}
	return false
}

// onMajority reports whether a majority of the voters of a configuration has an entry on its disks.
func (w *simulation) onMajority(r logEntry, c configuration) bool {
	return w.holders(r, c.voters) > len(c.voters)/2
}

// newestConfiguration returns the last configuration that a majority of its voters has stored, and
// whether there is a newer one.
func (w *simulation) newestConfiguration() (newest configuration, changing bool) {
	w.mu.Lock()
	all := slices.Clone(w.configurations)
	w.mu.Unlock()
	for _, c := range all {
		if c.index > newest.index && w.onMajority(c.logEntry, c) {
			newest = c
		}
	}
	return newest, slices.ContainsFunc(all, func(c configuration) bool { return c.index > newest.index && c.term >= newest.term })
}

// meetConfiguration checks a configuration when the first disk has stored it. A majority must have
// stored the one before it. A new voter must have stored the one with which it joined. If a voter was
// removed, a majority of the others must run.
func (w *simulation) meetConfiguration(d *disk, j *journal, r logEntry) {
	c, err := readConfiguration(r)
	if err != nil {
		w.fail("members", "%v", err)
		return
	}
	w.mu.Lock()
	all := slices.Clone(w.configurations)
	lost := false // a leader that does not know yet that it was deposed writes what has been replaced
	for at := range w.entries {
		lost = lost || at.index == c.index && at.term > c.term
	}
	if !lost {
		w.configurations = append(w.configurations, c)
	}
	w.mu.Unlock()
	w.logEvent("configuration at %d of term %d: voters %v, learners %v", c.index, c.term, c.voters, c.learners)
	var before configuration
	for _, one := range all {
		if held, found, _ := j.at(one.index); one.index < c.index && one.index > before.index && found && one.same(held) {
			before = one
		}
	}
	// raft takes the configuration with the second voter for committed once the first one has stored it
	// (raft.go: appendConfigurationEntry). That is safe: no other node knows of its vote before.
	if before.index > 0 && len(before.voters) != 2 && !w.onMajority(before.logEntry, before) {
		w.fail("members", "there is a configuration at %d, although that at %d is not committed: a majority of %v has not stored it", c.index, before.index, before.voters)
	}
	for _, id := range before.learners {
		joined := slices.IndexFunc(all, func(one configuration) bool { return one.has(id) })
		if slices.Contains(c.voters, id) && w.holders(all[joined].logEntry, []string{id}) == 0 && !w.snapshotCovers(id, all[joined].index) {
			w.fail("members", "%s gets a vote at %d, and has not stored entry %d, with which it joined", id, c.index, all[joined].index)
		}
	}
	if down := w.down(c.voters, d); len(c.voters) < len(before.voters) && down >= (len(c.voters)+1)/2 {
		w.fail("members", "a voter is removed at %d, although %d of the %d others do not run", c.index, down, len(c.voters))
	}
}

// down counts the nodes that stopped so long ago that the leader, which has a given disk, knows it.
func (w *simulation) down(ids []string, leader *disk) (count int) {
	known := 2 * w.plan.ElectionTimeout
	known += leader.recentHang(known) // it may have decided before its disk began to hang
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range ids {
		if state := w.disks[id]; state != nil && state.stopped > 0 && w.now()-state.stopped > known {
			count++
		}
	}
	return count
}

// setStopped notes that a node runs, or does not any more.
func (w *simulation) setStopped(id string, stopped bool) {
	at := w.now()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.disks[id].stopped = 0; stopped {
		w.disks[id].stopped = max(at, 1)
	}
}

// wasRemoved reports whether a node was a member and is not any more.
func (w *simulation) wasRemoved(id string) bool {
	newest, _ := w.newestConfiguration()
	w.mu.Lock()
	defer w.mu.Unlock()
	return !newest.has(id) && slices.ContainsFunc(w.configurations, func(c configuration) bool { return c.index < newest.index && c.has(id) })
}

// membersMax is how long it may take after the last fault until every node has its place: nodes join
// one after the other, each lost member is replaced, and each learner has to prove that it keeps up.
const membersMax = 30 * time.Second

// checkMembers checks that every node becomes a member, every member is a running node, and that all
// vote that should.
func (w *simulation) checkMembers() {
	for began := w.now(); w.ctx.Err() == nil; w.sleep(20 * time.Millisecond) {
		wrong := w.misplaced()
		if wrong == "" {
			return
		}
		if limit := membersMax + w.slack(); w.now()-began > limit {
			w.fail("progress", "%v after the last fault %s: %q", limit, wrong, w.statuses())
		}
	}
}

// misplaced says what is wrong with the members; "" if nothing is.
func (w *simulation) misplaced() string {
	c, changing := w.newestConfiguration()
	running := make(map[string]bool)
	for _, p := range w.survivors() {
		l := p.running()
		if l == nil {
			p.exclusive(p.start)
			return fmt.Sprintf("n%d is down", p.index)
		}
		if running[l.id] = true; !c.has(l.id) {
			return fmt.Sprintf("n%d (%s) is no member", p.index, l.id)
		}
		if members := l.node.Members(); len(members) != len(c.voters)+len(c.learners) {
			return fmt.Sprintf("n%d knows %d members", p.index, len(members))
		}
	}
	for _, id := range slices.Concat(c.voters, c.learners) {
		if !running[id] {
			return fmt.Sprintf("%s is a member and does not run", id)
		}
	}
	voters, others := len(c.voters), len(c.learners)
	if changing || others > 1 || others == 1 && (voters < 3 || voters%2 == 0) {
		return fmt.Sprintf("there are %d voters and %d other members", voters, others)
	}
	return ""
}

// lockMembers is held while a person changes the members or a disk is lost. No cluster survives the
// loss of a voter right after the removal of another one was decided. It returns false if the faults
// end.
func (w *simulation) lockMembers() bool {
	select {
	case w.changing <- struct{}{}:
		return true
	case <-w.faultsDone.Done():
		return false
	}
}

// tryLockMembers is lockMembers without waiting. It reports whether it has got the lock.
func (w *simulation) tryLockMembers() bool {
	select {
	case w.changing <- struct{}{}:
		return true
	default:
		return false
	}
}

func (w *simulation) unlockMembers() { <-w.changing }

// mayLose reports whether the cluster survives the loss of a node's disk: all that was acknowledged
// must be on the disks of a majority, also if the node is just getting its vote. A damaged disk counts as lost.
func (w *simulation) mayLose(id string) bool {
	c, changing := w.newestConfiguration()
	if c.index == 0 || changing || w.hasSpread() {
		return false
	}
	voters, intact, damaged := len(c.voters), 0, w.damagedMachines()
	if !slices.Contains(c.voters, id) {
		voters++
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, voter := range c.voters {
		if state := w.disks[voter]; state != nil && !state.lost && !damaged.has(state.machine) && voter != id {
			intact++
		}
	}
	return intact > voters/2
}

// isRemoved reports whether a node stopped because it was removed.
func isRemoved(err error) bool {
	return errors.Is(err, node.ErrRemoved) || errors.Is(err, node.ErrRestart)
}

// identityOn returns the node id on a disk. It is empty if the next node there gets a new one.
func identityOn(p *machine) string {
	var file struct {
		Node    string
		Removed bool
	}
	disk := p.currentDisk()
	if p.mayRejoin() {
		disk = p.asWritten(copyOf(disk))
	}
	if !readJSON(disk, dataDir+"/node.json", &file) || file.Removed {
		return ""
	}
	return file.Node
}

// nodesIn counts the members in a configuration that ran on a machine.
func (w *simulation) nodesIn(c configuration, p *machine) (count int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range slices.Concat(c.voters, c.learners) {
		if state := w.disks[id]; state != nil && state.machine == p.index {
			count++
		}
	}
	return count
}

func (w *simulation) machineOf(id string) *machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.machines[w.disks[id].machine]
}

// setRequested records whether a request to remove a member may take effect, and returns the previous value.
func (w *simulation) setRequested(id string, mayApply bool) (earlier bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	earlier = w.requested[id]
	w.requested[id] = mayApply
	return earlier
}
