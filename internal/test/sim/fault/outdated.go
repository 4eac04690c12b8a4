package fault

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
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
func rollBack(w *world.World, p *world.Machine) {
	if !w.LockMembers() {
		return
	}
	defer w.UnlockMembers()
	var older *vfs.MemFS
	id := ""
	p.Exclusive(func() {
		l := p.Running()
		if l == nil || !w.MayLose(l.ID) || w.DamagedMachines().Has(p.Index) {
			return
		}
		id = l.ID
		p.CloseNode(2 * time.Second)
		older = disk.CopyOf(p.CurrentDisk())
		p.Start()
	})
	l := p.Running()
	if older == nil || l == nil || l.ID != id { // a node that was removed joins anew
		return
	}
	for deadline := w.Now() + startSeenMax; !startSeenByAll(w, p, l.ID); w.Sleep(20 * time.Millisecond) {
		if w.Now() > deadline || w.Ctx.Err() != nil {
			w.LogEvent("n%d keeps its disk: not all others have seen its start", p.Index)
			return
		}
	}
	lost := false
	p.Exclusive(func() {
		if p.Running() != l || !startSeenByAll(w, p, l.ID) || !w.MayLose(l.ID) {
			return
		}
		p.Crash(l, 0)
		w.Stats.CountFault(plan.Rollback)
		p.LoseDisk(l.ID)
		p.KeepOut(l, string(plan.Rollback))
		lost = true
	})
	if lost {
		startOutdated(p, older)
		p.Exclusive(p.ReplaceDisk)
		UntilSilent(w)
	}
}

// startSeenMax is how long a rollback waits until all other members have seen the start.
const startSeenMax = 10 * time.Second

// startSeenByAll reports whether all other members that can still take part have the newest start
// of the node on their disks.
func startSeenByAll(w *world.World, p *world.Machine, id string) bool {
	starts, ok := startsOf(p, id)
	for _, q := range w.Machines {
		if q == p || q.IsOut() {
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
func startsOf(p *world.Machine, id string) (start, bool) {
	var file struct {
		Node   string
		Starts struct {
			Count  uint64
			Newest []string
		}
	}
	if !disk.ReadJSON(p.DurableDisk(), disk.DataDir+"/node.json", &file) || file.Node != id || len(file.Starts.Newest) == 0 {
		return start{}, false
	}
	return start{file.Starts.Count, file.Starts.Newest[0]}, true
}

// startSeenBy returns the newest start of a node that another machine has recorded.
func startSeenBy(p *world.Machine, id string) (start, bool) {
	var file []struct {
		Node  string
		Start uint64
		ID    string
	}
	disk.ReadJSON(p.DurableDisk(), disk.DataDir+"/members.json", &file)
	for _, m := range file {
		if m.Node == id {
			return start{m.Start, m.ID}, true
		}
	}
	return start{}, false
}

// startOutdated starts a node on an older image of its disk. It must take no part, and stop with the
// reason when all faults are over, if not before. It returns then.
func startOutdated(p *world.Machine, image *vfs.MemFS) {
	w := p.World
	d := NewOutdatedDisk(image, w.Plan, func(action string) {
		w.Fail("outdated", "n%d has an older image of its disk and %s", p.Index, action)
	})
	h := w.Net.Host(world.Host(p.Index))
	n, err := node.Start(p.Program(), w.Config(p, d, h))
	if err != nil {
		w.Fail("restart", "n%d does not start on an older image of its disk: %v", p.Index, err)
		return
	}
	w.LogEvent("n%d restarts with an older image of its disk", p.Index)
	select {
	case <-n.Done():
	case <-w.FaultsDone.Done():
		select {
		case <-n.Done():
		case <-time.After(plan.RecoverMax / 2):
		}
	}
	err = n.Err()
	isRefused := errors.Is(err, node.ErrOutdated)
	if p.NeverVote.Load() { // it would join anew, but the machine gets its newest disk back
		isRefused = errors.Is(err, node.ErrRestart) && strings.Contains(err.Error(), node.ErrOutdated.Error())
	}
	if !isRefused && w.Ctx.Err() == nil {
		w.Fail("outdated", "n%d has an older image of its disk and is not refused: %v", p.Index, err)
	}
	n.Close(world.Canceled())
	h.PowerOff()
}

// NewOutdatedDisk returns a disk that reports each new entry and vote. It ignores those in the image,
// because each start writes the last batch and the last vote again.
func NewOutdatedDisk(image *vfs.MemFS, p plan.Plan, report func(action string)) *disk.Disk {
	oldEntries, _ := disk.ReadLog(disk.CopyOf(image), p.SegmentBytes, false) // after an error, all entries count as new
	oldVotes := disk.VotesOn(image)
	d := disk.Mount(image, draw.Source(p.Seed, "outdated"))
	d.OnSync = func(m disk.WALRecord) {
		if m.Kind == disk.RecordEntry && !slices.ContainsFunc(oldEntries, m.Same) {
			report(fmt.Sprint("stores ", m.LogEntry))
		}
	}
	d.OnVote = func(v disk.Vote) {
		if !slices.Contains(oldVotes, v) {
			report(fmt.Sprintf("votes in term %d for %s", v.Term, v.Candidate))
		}
	}
	d.OnBadWrite = func(error) {}
	return d
}

// removedMax is how long a node may continue after its data directory was removed. One that starts at a new address
// first waits a second for its old address, and takes no part meanwhile.
const removedMax = time.Second + time.Millisecond

// moveAway moves all files out of a data directory, except Pebble's: Pebble retries a failed flush
// without a pause, which stops virtual time.
func moveAway(fs vfs.FS) error {
	names, err := fs.List(disk.DataDir)
	if err != nil {
		return err
	}
	if err := fs.MkdirAll(disk.RemovedDir, 0o755); err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasPrefix(name, "state-") {
			continue
		}
		if err := fs.Rename(disk.DataDir+"/"+name, disk.RemovedDir+"/"+name); err != nil {
			return err
		}
	}
	return nil
}

// removeDirectory removes the data directory of a running node. What the node stores until it
// notices counts, as on a disk that is about to be destroyed.
func removeDirectory(w *world.World, p *world.Machine) {
	if !w.LockMembers() {
		return
	}
	defer w.UnlockMembers()
	p.StartStop <- struct{}{}
	defer func() { <-p.StartStop }()
	l := p.Running()
	if l == nil || l.Node.Cluster() == "" || !w.MayLose(l.ID) { // a node in no cluster has promised nothing
		return
	}
	w.Stats.CountFault(plan.LoseDirectory)
	p.LoseDisk(l.ID)
	l.Removed.Store(true)
	if err := moveAway(l.Disk.Mem); err != nil {
		w.Fail("simulator", "move the directory of n%d: %v", p.Index, err)
	}
	w.LogEvent("the data directory of n%d is gone", p.Index)
	select {
	case <-l.Node.Done():
	case <-time.After(removedMax):
		// It may have stopped serving and wait for calls in flight.
	}
	// A node that was removed from its cluster may have stopped for that reason first.
	if err := l.Node.Err(); err == nil || !strings.Contains(err.Error(), disk.DataDir) && !errors.Is(err, node.ErrRemoved) {
		w.Fail("directory", "%v after the data directory of n%d was removed, its error is: %v", removedMax, p.Index, err)
	}
	p.ForgetProcess()
	l.Ended.Store(true)
	l.Host.PowerOff()
	w.Background.Go(func() {
		l.Close(world.Canceled())
		if _, err := l.Disk.Mem.Stat(disk.DataDir + "/node.json"); err == nil {
			w.Fail("directory", "n%d has created its data directory again", p.Index)
		}
	})
	p.ReplaceDisk()
	UntilSilent(w)
}
