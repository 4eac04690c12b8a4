package world

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/node"
)

// An injury is damage that the simulator has done to the disk of a node. Injuries and lost disks share one budget: at any
// time, they affect a minority of the voters.

// DataPart is a part of a data directory.
type DataPart string

const (
	PartContents DataPart = "contents"   // a row is wrong, and all checksums are valid
	PartState    DataPart = "state"      // a file of Pebble
	PartPromises DataPart = "promises"   // the log, the vote, the snapshot note or node.json, without which a node must not start
	PartMembers  DataPart = "membership" // members.json
)

// Injury is one piece of damage. Only its atomic fields change after it was recorded.
type Injury struct {
	Part DataPart
	// File is the damage to a file. For PartContents, it is nil, and Change has made Row wrong in the state in Folder.
	File   *disk.Damage
	Folder string
	Change fmt.Stringer
	Row    int

	Machine *Machine
	Disk    *DiskState
	At      time.Duration
	// repaired is when the damage was gone from the disk, and the node knew no damage; 0 until then.
	repaired atomic.Int64
	// Sent is set when a node with wrong contents has sent its state, so that its copy may not be independent.
	// Copied is set if no member knew of a difference then: the wrong row may get a majority, and stay.
	Sent, Copied atomic.Bool
	// suspects is the MachineSet of the nodes that have left out a patch since. They serve nothing from their state.
	suspects atomic.Uint32
}

// injuries is the damage of a run.
type injuries struct {
	// mu guards all.
	mu  sync.Mutex
	all []*Injury
}

// FindInjuries returns the injuries that match, oldest first.
func (w *World) FindInjuries(matches func(*Injury) bool) (found []*Injury) {
	state := StateOf[injuries](w)
	state.mu.Lock()
	defer state.mu.Unlock()
	for _, i := range state.all {
		if matches(i) {
			found = append(found, i)
		}
	}
	return found
}

// HasInjury reports whether any injury matches.
func (w *World) HasInjury(matches func(*Injury) bool) bool {
	return len(w.FindInjuries(matches)) > 0
}

// IsOpen reports whether the injury is not repaired yet.
func (i *Injury) IsOpen() bool { return i.repaired.Load() == 0 }

// NoteRepair records that the injury is repaired.
func (i *Injury) NoteRepair() { i.repaired.Store(int64(i.Machine.World.Now())) }

// reportsLag is for how long after a repair a node may still report the damage: a comparison that has begun before may end.
const reportsLag = time.Minute

// IsRecent reports whether the injury is open, or was repaired a moment ago.
func (i *Injury) IsRecent() bool {
	return i.IsOpen() || i.Machine.World.Now()-time.Duration(i.repaired.Load()) < reportsLag
}

// IsContents reports whether the injury is a wrong row under valid checksums.
func (i *Injury) IsContents() bool { return i.Part == PartContents }

// HasOpenCopy reports whether wrong contents may be on any machine now, because a node has sent them.
func (w *World) HasOpenCopy() bool {
	return w.HasInjury(func(i *Injury) bool { return i.Sent.Load() && i.IsOpen() })
}

// MayAffect reports whether the injury may explain damage that the node of a machine reports.
func (i *Injury) MayAffect(p *Machine) bool { return i.machines().Has(p.Index) || i.Sent.Load() }

// NoteSuspect records that the node of a machine is suspect while the injury is open.
func (i *Injury) NoteSuspect(p *Machine) { i.suspects.Or(1 << p.Index) }

// HasOtherSuspects reports whether the injury has made a sound node suspect.
func (i *Injury) HasOtherSuspects() bool { return i.machines().Len() > 1 }

func (i *Injury) machines() MachineSet { return MachineSet(i.suspects.Load()) | 1<<i.Machine.Index }

// MayHaveDamage reports whether the node of a machine has a reason to report damage now.
func (p *Machine) MayHaveDamage() bool {
	return p.World.HasInjury(func(i *Injury) bool { return i.MayAffect(p) && i.IsRecent() })
}

// DamagedMachines returns the machines with an injury that is not repaired yet, and those that it has made suspect.
func (w *World) DamagedMachines() (set MachineSet) {
	for _, i := range w.FindInjuries((*Injury).IsOpen) {
		set |= i.machines()
	}
	return set
}

// OpenInjuries returns the injuries to the current disk of a machine that are not repaired yet, in any of some parts.
func (p *Machine) OpenInjuries(parts ...DataPart) []*Injury {
	disk := p.currentState()
	return p.World.FindInjuries(func(i *Injury) bool { return i.Disk == disk && i.IsOpen() && slices.Contains(parts, i.Part) })
}

// MayRejoin reports whether damage may force the node of a machine to give up its id.
func (p *Machine) MayRejoin() bool { return len(p.OpenInjuries(PartPromises)) > 0 }

// restartsToRejoin reports whether an error of the node asks for the restart that repairs its damaged log.
func (l *Process) restartsToRejoin(err error) bool {
	return errors.Is(err, node.ErrRestart) && l.Machine.MayRejoin()
}

// asWritten removes the injuries from a copy of the machine's disk, so that the checks of the log see what the node has written.
func (p *Machine) asWritten(copied *vfs.MemFS) *vfs.MemFS {
	for _, i := range slices.Backward(p.OpenInjuries(PartPromises)) {
		if err := i.File.Undo(copied); err != nil {
			p.World.Fail("simulator", "undo the damage in a copy of the disk of n%d: %v", p.Index, err)
		}
	}
	return copied
}

// impairedMembers counts the members other than observers that are lost, about to be removed, or on one of some machines.
func (w *World) impairedMembers(c disk.Configuration, machines MachineSet) (count int) {
	c = w.WithoutObservers(c)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range slices.Concat(c.Voters, c.Learners) {
		if disk := w.Disks[id]; disk == nil || disk.lost || w.Requested[id] || machines.Has(disk.Machine) {
			count++
		}
	}
	return count
}

// injuriesMax is the most injuries to one machine. A node stops if it needs a fifth repair within a day.
const injuriesMax = 4

// MayInjure reports whether the damaged members remain a minority with a machine. Learners count, because they may get a vote.
func (w *World) MayInjure(p *Machine) bool {
	c, changing := w.NewestConfiguration()
	earlier := w.FindInjuries(func(i *Injury) bool { return i.Machine == p })
	return !changing && !w.HasOpenCopy() && !p.IsOut() && len(earlier) < injuriesMax && w.NodesIn(c, p) == 1 &&
		w.impairedMembers(c, w.DamagedMachines()|1<<p.Index) <= (len(c.Voters)-1)/2
}

// MayShrink reports whether the damaged members remain a minority if any member is removed.
func (w *World) MayShrink(c disk.Configuration) bool {
	damaged := w.DamagedMachines()
	return !w.HasOpenCopy() && (damaged == 0 || w.impairedMembers(c, damaged) <= (len(c.Voters)+len(w.WithoutObservers(c).Learners)-2)/2)
}

// HasJoined reports whether the disk of a machine belongs to a member. A node in no cluster has nothing to repair, and
// a removed node sets its data aside.
func (p *Machine) HasJoined() bool {
	var file struct{ Cluster string }
	c, _ := p.World.NewestConfiguration()
	return c.Has(identityOn(p)) && disk.ReadJSON(p.asWritten(disk.CopyOf(p.CurrentDisk())), disk.DataDir+"/node.json", &file) && file.Cluster != ""
}

// AddInjury records an injury that was just done to the current disk of a machine.
func (p *Machine) AddInjury(i *Injury) {
	i.Machine, i.Disk, i.At = p, p.currentState(), p.World.Now()
	p.Hardware.Damaged.Store(true)
	state := StateOf[injuries](p.World)
	state.mu.Lock()
	defer state.mu.Unlock()
	state.all = append(state.all, i)
}

// String names the machine and the damage.
func (i *Injury) String() string {
	if i.IsContents() {
		return Host(i.Machine.Index) + " has " + i.Change.String() + " in " + i.Folder
	}
	return Host(i.Machine.Index) + " has " + i.File.String()
}

// IsOnDisk reports whether the damage is in a file that the node uses.
func (i *Injury) IsOnDisk() bool {
	p := i.Machine
	switch {
	case p.currentState() != i.Disk:
		return false
	case i.IsContents():
		return slices.Contains(disk.StateFolders(p.CurrentDisk()), i.Folder)
	}
	return i.File.IsIn(p.CurrentDisk()) && !disk.IsSuperseded(p.CurrentDisk(), i.File.Path)
}

// noteSnapshot is called when the node of a machine begins to send its state.
func (p *Machine) noteSnapshot() {
	for _, i := range p.OpenInjuries(PartContents) {
		if l := p.Running(); i.IsOnDisk() && (l == nil || l.StateDamage() == nil) {
			known := l != nil && l.knowsDifference()
			p.World.LogEvent("n%d sends wrong contents; it knows of a difference: %v", p.Index, known)
			i.Sent.Store(true)
			i.Copied.CompareAndSwap(false, !known)
		}
	}
}

// knowsDifference reports whether the last comparison that the node knows has found a difference.
func (l *Process) knowsDifference() bool {
	c := l.Node.Integrity().Comparison
	return c != nil && len(c.Differences) > 0
}

// StateDamage returns the damage to its state that the node reports, or nil.
func (l *Process) StateDamage() *node.Damage {
	if d := l.Node.Integrity().Damage; d != nil && slices.Contains([]string{"suspected", "contents", "state-file"}, d.Kind) {
		return d
	}
	return nil
}

// CheckRefusal checks that a start which has failed with an error has changed no data. before is from before that start.
func (p *Machine) CheckRefusal(before disk.Listing, fs vfs.FS, err error) {
	if changed := before.Changes(disk.List(fs)); len(changed) > 0 {
		p.World.Fail("refusal", "n%d refuses to start, and has changed %q: %v", p.Index, changed, err)
	}
}
