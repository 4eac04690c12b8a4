package fault

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
)

// destroyDisk destroys what a node has promised on its disk. A node on the rest of its disk must not
// take part as if nothing had happened: it is refused. On an empty disk it joins as a new member and
// takes the place of the old one.
func destroyDisk(w *world.World, k plan.Kind, p *world.Machine, dice *rand.Rand) {
	if !w.LockMembers() {
		return
	}
	defer w.UnlockMembers()
	lost := false
	p.Exclusive(func() {
		l := p.Running()
		if l == nil || !w.MayLose(l.ID) || p.MayRejoin() {
			return
		}
		p.Crash(l, 0)
		damaged := p.CurrentDisk()
		switch k {
		case plan.LoseWAL:
			if err := damaged.RemoveAll(disk.LogDir); err != nil {
				w.Fail("simulator", "remove the log of n%d: %v", p.Index, err)
			}
		case plan.Corrupt:
			where, err := flipLogBit(damaged, p.CurrentJournal(), dice)
			if err != nil {
				w.Fail("simulator", "flip a bit of n%d: %v", p.Index, err)
			}
			if where == "" {
				p.Start() // the log has no record in which a flipped bit is certain to show
				return
			}
			w.LogEvent("n%d: a bit is flipped in %s", p.Index, where)
		}
		w.Stats.CountFault(k)
		lost = true
		p.LoseDisk(l.ID)
		switch {
		case k != plan.Replace:
			startDamaged(p, damaged, string(k))
		case dice.IntN(2) == 0:
			startForgotten(p)
		}
		p.ReplaceDisk()
	})
	if lost {
		UntilSilent(w)
	}
}

// UntilSilent waits until the leader has noticed that a member does not answer.
func UntilSilent(w *world.World) { world.Sleep(w.Ctx, 2*w.Plan.ElectionTimeout) }

// startDamaged starts a node on a disk whose log is missing or damaged, as an operator might who does
// not know. Its repair is switched off, so it must be refused.
func startDamaged(p *world.Machine, image *vfs.MemFS, why string) {
	var id struct{ Removed bool }
	if disk.ReadJSON(image, disk.DataDir+"/node.json", &id) && id.Removed {
		return // it sets that log aside and joins anew
	}
	if n, h, err := p.StartGhost(image, func(c *node.Config) { c.NoRepair = true }); err == nil {
		p.World.Fail("refuse", "n%d starts on a disk that lost durable data (%s)", p.Index, why)
		n.Close(world.Canceled())
		h.PowerOff()
	}
}

// forgottenMax is how long a node runs that lost its disk and its list of members.
const forgottenMax = time.Second

// startForgotten starts a node on an empty disk without the list of members. It must not form a
// cluster of its own.
func startForgotten(p *world.Machine) {
	w := p.World
	w.LogEvent("n%d: the list of members is also lost", p.Index)
	n, h, err := p.StartGhost(vfs.NewCrashableMem(), func(c *node.Config) { c.Join = nil })
	if err != nil {
		return
	}
	world.Sleep(w.Ctx, forgottenMax)
	w.CheckCluster(p, n.Cluster())
	n.Close(world.Canceled())
	h.PowerOff()
}

// flipLogBit flips a bit of a log on a disk. It chooses the record of an entry that the node needs, because no snapshot
// covers it. Another batch follows it, because damage to the last batch looks like a torn tail. It returns the
// position, or "" if there is no such record.
func flipLogBit(fs vfs.FS, j *disk.Journal, dice *rand.Rand) (string, error) {
	all, err := disk.RecordPositions(fs)
	if err != nil || len(all) == 0 {
		return "", err
	}
	covered, err := disk.SnapshotIndex(fs)
	if err != nil {
		return "", err
	}
	newest := make(map[disk.Position]disk.RecordPosition) // an entry may have been truncated and stored again
	for _, s := range all {
		newest[s.Entry] = s
	}
	last := all[len(all)-1].Batch
	spots := slices.DeleteFunc(all, func(s disk.RecordPosition) bool {
		held, found, _ := j.At(s.Entry.Index)
		return s.Batch == last || s.Entry.Index <= covered || !found || held.Term != s.Entry.Term || newest[s.Entry] != s
	})
	if len(spots) == 0 {
		return "", nil
	}
	s := spots[dice.IntN(len(spots))]
	at, bit := s.Offset+dice.Int64N(s.Bytes), dice.IntN(8)
	return fmt.Sprintf("%s at %d", s.Path, at), disk.FlipBit(fs, s.Path, at, bit)
}
