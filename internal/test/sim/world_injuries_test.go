package sim_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/node"
)

// An injury is damage that the simulator has done to the disk of a node. Injuries and lost disks share one budget: at any
// time, they affect a minority of the voters.

// dataPart is a part of a data directory.
type dataPart string

const (
	partContents dataPart = "contents"   // a row is wrong, and all checksums are valid
	partState    dataPart = "state"      // a file of Pebble
	partPromises dataPart = "promises"   // the log, the vote, the snapshot note or node.json, without which a node must not start
	partMembers  dataPart = "membership" // members.json
)

// injury is one piece of damage. Only repaired changes after it was recorded.
type injury struct {
	part dataPart
	// flip is the damage to a file. For partContents, it is nil, and change has made the state in folder wrong.
	flip   *flippedBit
	folder string
	change fmt.Stringer

	machine *machine
	disk    *diskState
	at      time.Duration
	// repaired is set once the damage is gone from the disk, and the node knows no damage.
	repaired atomic.Bool
}

// injuries is the damage of a run.
type injuries struct {
	// spread is set when a node has sent its wrong contents in a snapshot before it could know of them. They may then be
	// those of a majority, so the nodes only have to end equal.
	spread atomic.Bool

	// mu guards all.
	mu  sync.Mutex
	all []*injury
}

// findInjuries returns the injuries that match, oldest first.
func (w *simulation) findInjuries(matches func(*injury) bool) (found []*injury) {
	state := stateOf[injuries](w)
	state.mu.Lock()
	defer state.mu.Unlock()
	for _, i := range state.all {
		if matches(i) {
			found = append(found, i)
		}
	}
	return found
}

func (w *simulation) hasInjury(matches func(*injury) bool) bool {
	return len(w.findInjuries(matches)) > 0
}

func (i *injury) isOpen() bool { return !i.repaired.Load() }

func (i *injury) isContents() bool { return i.part == partContents }

// hasSpread reports whether wrong contents may be on any machine.
func (w *simulation) hasSpread() bool { return stateOf[injuries](w).spread.Load() }

// mayHaveDamage reports whether the simulator has ever damaged the data of a machine.
func (p *machine) mayHaveDamage() bool {
	return p.sim.hasSpread() || p.sim.hasInjury(func(i *injury) bool { return i.machine == p })
}

// damagedMachines returns the machines with an injury that is not repaired yet.
func (w *simulation) damagedMachines() (set machineSet) {
	for _, i := range w.findInjuries((*injury).isOpen) {
		set |= 1 << i.machine.index
	}
	return set
}

// openInjuries returns the injuries to the current disk of a machine that are not repaired yet, in any of some parts.
func (p *machine) openInjuries(parts ...dataPart) []*injury {
	disk := p.currentState()
	return p.sim.findInjuries(func(i *injury) bool { return i.disk == disk && i.isOpen() && slices.Contains(parts, i.part) })
}

// mayRejoin reports whether damage may force the node of a machine to give up its id.
func (p *machine) mayRejoin() bool { return len(p.openInjuries(partPromises)) > 0 }

// restartsToRejoin reports whether an error of the node asks for the restart that repairs its damaged log.
func (l *process) restartsToRejoin(err error) bool {
	return errors.Is(err, node.ErrRestart) && l.machine.mayRejoin()
}

// asWritten removes the injuries from a copy of the machine's disk, so that the checks of the log see what the node has written.
func (p *machine) asWritten(copied *vfs.MemFS) *vfs.MemFS {
	for _, i := range slices.Backward(p.openInjuries(partPromises)) {
		if err := i.flip.undo(copied); err != nil {
			p.sim.fail("simulator", "undo a flipped bit in a copy of the disk of n%d: %v", p.index, err)
		}
	}
	return copied
}

// impairedMembers counts the members of a configuration that are lost, about to be removed, or on one of some machines.
func (w *simulation) impairedMembers(c configuration, machines machineSet) (count int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range slices.Concat(c.voters, c.learners) {
		if disk := w.disks[id]; disk == nil || disk.lost || w.requested[id] || machines.has(disk.machine) {
			count++
		}
	}
	return count
}

// injuriesMax is the most injuries to one machine. A node stops if it needs a fifth repair within a day.
const injuriesMax = 4

// mayInjure reports whether the damaged members remain a minority with a machine. Learners count, because they may get a vote.
func (w *simulation) mayInjure(p *machine) bool {
	c, changing := w.newestConfiguration()
	earlier := w.findInjuries(func(i *injury) bool { return i.machine == p })
	return !changing && !w.hasSpread() && !p.isOut() && len(earlier) < injuriesMax && w.nodesIn(c, p) == 1 &&
		w.impairedMembers(c, w.damagedMachines()|1<<p.index) <= (len(c.voters)-1)/2
}

// mayShrink reports whether the damaged members remain a minority if any member is removed.
func (w *simulation) mayShrink(c configuration) bool {
	damaged := w.damagedMachines()
	return !w.hasSpread() && (damaged == 0 || w.impairedMembers(c, damaged) <= (len(c.voters)+len(c.learners)-2)/2)
}

// hasJoined reports whether the disk of a machine belongs to a member. A node in no cluster has nothing to repair, and
// a removed node sets its data aside.
func (p *machine) hasJoined() bool {
	var file struct{ Cluster string }
	c, _ := p.sim.newestConfiguration()
	return c.has(identityOn(p)) && readJSON(p.asWritten(copyOf(p.currentDisk())), dataDir+"/node.json", &file) && file.Cluster != ""
}

// addInjury records an injury that was just done to the current disk of a machine.
func (p *machine) addInjury(i *injury) {
	i.machine, i.disk, i.at = p, p.currentState(), p.sim.now()
	p.hardware.damaged.Store(true)
	state := stateOf[injuries](p.sim)
	state.mu.Lock()
	defer state.mu.Unlock()
	state.all = append(state.all, i)
}

func (i *injury) String() string {
	if i.isContents() {
		return host(i.machine.index) + " has " + i.change.String() + " in " + i.folder
	}
	return host(i.machine.index) + " has " + i.flip.String()
}

// isOnDisk reports whether the damage is in a file that the node uses.
func (i *injury) isOnDisk() bool {
	p := i.machine
	switch {
	case p.currentState() != i.disk:
		return false
	case i.isContents():
		return !p.sim.hasSpread() && slices.Contains(stateFolders(p.currentDisk()), i.folder)
	}
	return i.flip.isIn(p.currentDisk()) && !isSuperseded(p.currentDisk(), i.flip.path)
}

// noteSnapshot is called when the node of a machine begins to send its state.
func (p *machine) noteSnapshot() {
	if !slices.ContainsFunc(p.openInjuries(partContents), (*injury).isOnDisk) {
		return
	}
	if l := p.running(); l == nil || l.stateDamage() == nil {
		p.sim.logEvent("n%d sends wrong contents of which it does not know", p.index)
		stateOf[injuries](p.sim).spread.Store(true)
	}
}

// stateDamage returns the damage to its state that the node reports, or nil.
func (l *process) stateDamage() *node.Damage {
	if d := l.node.Integrity().Damage; d != nil && slices.Contains([]string{"suspected", "contents", "state-file"}, d.Kind) {
		return d
	}
	return nil
}
