package sim_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/node"
)

// rollBack restarts a node on an image of its disk from before its last start. The node has
// forgotten votes and entries, so it must be refused. Then it gets an empty disk.
//
// Raft can keep its promise only if every other member that can still take part has seen the start
// which the image lacks, and has it on its disk. Then no member admits the node, and it is one lost
// member of a minority, as after a wipe. If one member had not seen the start, the two could be the
// majority that elects a leader without acknowledged entries, and no node could know. So the fault
// waits until all have seen the start, and gives up otherwise.
func rollBack(w *simulation, p *machine) {
	if !w.lockMembers() {
		return
	}
	defer w.unlockMembers()
	var older *vfs.MemFS
	id := ""
	p.exclusive(func() {
		l := p.running()
		if l == nil || !w.mayLose(l.id) || w.damagedMachines().has(p.index) {
			return
		}
		id = l.id
		p.closeNode(2 * time.Second)
		older = copyOf(p.currentDisk())
		p.start()
	})
	l := p.running()
	if older == nil || l == nil || l.id != id { // a node that was removed joins anew
		return
	}
	for deadline := w.now() + startSeenMax; !startSeenByAll(w, p, l.id); w.sleep(20 * time.Millisecond) {
		if w.now() > deadline || w.ctx.Err() != nil {
			w.logEvent("n%d keeps its disk: not all others have seen its start", p.index)
			return
		}
	}
	lost := false
	p.exclusive(func() {
		if p.running() != l || !startSeenByAll(w, p, l.id) || !w.mayLose(l.id) {
			return
		}
		p.crash(l, 0)
		w.stats.countFault(rollback)
		p.loseDisk(l.id)
		p.keepOut(l, string(rollback))
		lost = true
	})
	if lost {
		startOutdated(p, older)
		p.exclusive(p.replaceDisk)
		untilSilent(w)
	}
}

// startSeenMax is how long a rollback waits until all other members have seen the start.
const startSeenMax = 10 * time.Second

// startSeenByAll reports whether all other members that can still take part have the newest start
// of the node on their disks.
func startSeenByAll(w *simulation, p *machine, id string) bool {
	starts, ok := startsOf(p, id)
	for _, q := range w.machines {
		if q == p || q.isOut() {
			continue
		}
		if met, known := startSeenBy(q, id); !ok || !known || met != starts {
			return false
		}
	}
	return true
}

// start is one start of a node, as recorded in data directories.
type start struct {
	number uint64
	id     string
}

// startsOf returns the newest start in the node.json of a machine.
func startsOf(p *machine, id string) (start, bool) {
	var file struct {
		Node   string
		Starts struct {
			Count  uint64
			Newest []string
		}
	}
	if !readJSON(p.durableDisk(), dataDir+"/node.json", &file) || file.Node != id || len(file.Starts.Newest) == 0 {
		return start{}, false
	}
	return start{file.Starts.Count, file.Starts.Newest[0]}, true
}

// startSeenBy returns the newest start of a node that another machine has recorded.
func startSeenBy(p *machine, id string) (start, bool) {
	var file []struct {
		Node  string
		Start uint64
		ID    string
	}
	readJSON(p.durableDisk(), dataDir+"/members.json", &file)
	for _, m := range file {
		if m.Node == id {
			return start{m.Start, m.ID}, true
		}
	}
	return start{}, false
}

// startOutdated starts a node on an older image of its disk. It must take no part, and stop with the
// reason when all faults are over, if not before. It returns then.
func startOutdated(p *machine, image *vfs.MemFS) {
	w := p.sim
	d := newOutdatedDisk(image, w.plan, func(action string) {
		w.fail("outdated", "n%d has an older image of its disk and %s", p.index, action)
	})
	h := w.net.Host(host(p.index))
	n, err := node.Start(p.program(), w.config(p, d, h))
	if err != nil {
		w.fail("restart", "n%d does not start on an older image of its disk: %v", p.index, err)
		return
	}
	w.logEvent("n%d restarts with an older image of its disk", p.index)
	select {
	case <-n.Done():
	case <-w.faultsDone.Done():
		select {
		case <-n.Done():
		case <-time.After(recoverMax / 2):
		}
	}
	if err := n.Err(); !errors.Is(err, node.ErrOutdated) && w.ctx.Err() == nil {
		w.fail("outdated", "n%d has an older image of its disk and is not refused: %v", p.index, err)
	}
	n.Close(canceled())
	h.PowerOff()
}

// newOutdatedDisk returns a disk that reports each new entry and vote. It ignores those in the image,
// because each start writes the last batch and the last vote again.
func newOutdatedDisk(image *vfs.MemFS, p plan, report func(action string)) *disk {
	oldEntries, _ := readLog(copyOf(image), p.SegmentBytes) // after an error, all entries count as new
	oldVotes := votesOn(image)
	d := newDisk(image, source(p.Seed, "outdated"))
	d.onSync = func(m walRecord) {
		if m.kind == recordEntry && !slices.ContainsFunc(oldEntries, m.same) {
			report(fmt.Sprint("stores ", m.logEntry))
		}
	}
	d.onVote = func(v vote) {
		if !slices.Contains(oldVotes, v) {
			report(fmt.Sprintf("votes in term %d for %s", v.term, v.candidate))
		}
	}
	d.onBadWrite = func(error) {}
	return d
}

// removedMax is how long a node may continue after its data directory was removed.
const removedMax = time.Second

// moveAway moves all files out of a data directory, except Pebble's: Pebble retries a failed flush
// without a pause, which stops virtual time.
func moveAway(fs vfs.FS) error {
	names, err := fs.List(dataDir)
	if err != nil {
		return err
	}
	if err := fs.MkdirAll(removedDir, 0o755); err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasPrefix(name, "state-") {
			continue
		}
		if err := fs.Rename(dataDir+"/"+name, removedDir+"/"+name); err != nil {
			return err
		}
	}
	return nil
}

// removeDirectory removes the data directory of a running node. What the node stores until it
// notices counts, as on a disk that is about to be destroyed.
func removeDirectory(w *simulation, p *machine) {
	if !w.lockMembers() {
		return
	}
	defer w.unlockMembers()
	p.startStop <- struct{}{}
	defer func() { <-p.startStop }()
	l := p.running()
	if l == nil || l.node.Cluster() == "" || !w.mayLose(l.id) { // a node in no cluster has promised nothing
		return
	}
	w.stats.countFault(loseDirectory)
	p.loseDisk(l.id)
	l.removed.Store(true)
	if err := moveAway(l.disk.mem); err != nil {
		w.fail("simulator", "move the directory of n%d: %v", p.index, err)
	}
	w.logEvent("the data directory of n%d is gone", p.index)
	select {
	case <-l.node.Done():
	case <-time.After(removedMax):
		// It may have stopped serving and wait for calls in flight.
	}
	// A node that was removed from its cluster may have stopped for that reason first.
	if err := l.node.Err(); err == nil || !strings.Contains(err.Error(), dataDir) && !errors.Is(err, node.ErrRemoved) {
		w.fail("directory", "%v after the data directory of n%d was removed, its error is: %v", removedMax, p.index, err)
	}
	p.forgetProcess()
	l.ended.Store(true)
	l.host.PowerOff()
	w.background.Go(func() {
		l.close(canceled())
		if _, err := l.disk.mem.Stat(dataDir + "/node.json"); err == nil {
			w.fail("directory", "n%d has created its data directory again", p.index)
		}
	})
	p.replaceDisk()
	untilSilent(w)
}
