package sim_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/node"
)

// destroyDisk destroys what a node has promised on its disk. A node on the rest of its disk must not
// take part as if nothing had happened: it is refused. On an empty disk it joins as a new member and
// takes the place of the old one.
func destroyDisk(w *simulation, k kind, p *machine, dice *rand.Rand) {
	if !w.lockMembers() {
		return
	}
	defer w.unlockMembers()
	lost := false
	p.exclusive(func() {
		l := p.running()
		if l == nil || !w.mayLose(l.id) || p.mayRejoin() {
			return
		}
		p.crash(l, 0)
		damaged := p.currentDisk()
		switch k {
		case loseWAL:
			if err := damaged.RemoveAll(logDir); err != nil {
				w.fail("simulator", "remove the log of n%d: %v", p.index, err)
			}
		case corrupt:
			where, err := flipLogBit(damaged, p.currentJournal(), dice)
			if err != nil {
				w.fail("simulator", "flip a bit of n%d: %v", p.index, err)
			}
			if where == "" {
				p.start() // the log has no record in which a flipped bit is certain to show
				return
			}
			w.logEvent("n%d: a bit is flipped in %s", p.index, where)
		}
		w.stats.countFault(k)
		lost = true
		p.loseDisk(l.id)
		switch {
		case k != replace:
			startDamaged(p, damaged, string(k))
		case dice.IntN(2) == 0:
			startForgotten(p)
		}
		p.replaceDisk()
	})
	if lost {
		untilSilent(w)
	}
}

// untilSilent waits until the leader has noticed that a member does not answer.
func untilSilent(w *simulation) { sleep(w.ctx, 2*w.plan.ElectionTimeout) }

// startDamaged starts a node on a disk whose log is missing or damaged, as an operator might who does
// not know. Its repair is switched off, so it must be refused.
func startDamaged(p *machine, image *vfs.MemFS, why string) {
	var id struct{ Removed bool }
	if readJSON(image, dataDir+"/node.json", &id) && id.Removed {
		return // it sets that log aside and joins anew
	}
	if n, h, err := p.startGhost(image, func(c *node.Config) { c.NoRepair = true }); err == nil {
		p.sim.fail("refuse", "n%d starts on a disk that lost durable data (%s)", p.index, why)
		n.Close(canceled())
		h.PowerOff()
	}
}

// forgottenMax is how long a node runs that lost its disk and its list of members.
const forgottenMax = time.Second

// startForgotten starts a node on an empty disk without the list of members. It must not form a
// cluster of its own.
func startForgotten(p *machine) {
	w := p.sim
	w.logEvent("n%d: the list of members is also lost", p.index)
	n, h, err := p.startGhost(vfs.NewCrashableMem(), func(c *node.Config) { c.Join = nil })
	if err != nil {
		return
	}
	sleep(w.ctx, forgottenMax)
	w.checkCluster(p, n.Cluster())
	n.Close(canceled())
	h.PowerOff()
}

// flipLogBit flips a bit of a log on a disk. It chooses the record of an entry that the node needs, because no snapshot
// covers it. Another batch follows it, because damage to the last batch looks like a torn tail. It returns the
// position, or "" if there is no such record.
func flipLogBit(fs vfs.FS, j *journal, dice *rand.Rand) (string, error) {
	all, err := recordPositions(fs)
	if err != nil || len(all) == 0 {
		return "", err
	}
	covered, err := snapshotIndex(fs)
	if err != nil {
		return "", err
	}
	newest := make(map[position]recordPosition) // an entry may have been truncated and stored again
	for _, s := range all {
		newest[s.entry] = s
	}
	last := all[len(all)-1].batch
	spots := slices.DeleteFunc(all, func(s recordPosition) bool {
		held, found, _ := j.at(s.entry.index)
		return s.batch == last || s.entry.index <= covered || !found || held.term != s.entry.term || newest[s.entry] != s
	})
	if len(spots) == 0 {
		return "", nil
	}
	s := spots[dice.IntN(len(spots))]
	at, bit := s.offset+dice.Int64N(s.bytes), dice.IntN(8)
	return fmt.Sprintf("%s at %d", s.path, at), flipBit(fs, s.path, at, bit)
}
