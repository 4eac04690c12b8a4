package sim_test

import (
	"bytes"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/storage"
)

// repairMax is how long damage may stay on a node of a sound cluster.
const repairMax = 10 * time.Minute

// remainingDamage is damage that the simulator has done, and that is still there.
type remainingDamage struct {
	// Values and Files list the machines with a wrong value, and with a damaged file.
	Values, Files []int
	Age           time.Duration
	// Stopped is the error of a node that has stopped because of the damage, instead of repairing it.
	Stopped error
}

var damageCheck = newCheck(check[remainingDamage]{
	name: "repair", promise: 11, rule: "damage to a minority is found and repaired",
	holds: func(e remainingDamage) bool {
		return e.Stopped == nil && (e.Age < repairMax || len(e.Values)+len(e.Files) == 0)
	},
	sound: remainingDamage{Age: repairMax}, broken: remainingDamage{Values: []int{1}, Age: repairMax},
})

// awaitRepair waits until the damage of a run is gone. If it stays, the simulator removes it, so that the run continues.
func (w *simulation) awaitRepair() {
	all := stateOf[injuries](w)
	since := time.Duration(max(all.value.Load(), all.file.Load()))
	if since == 0 {
		return
	}
	w.resting.Store(true)
	defer w.resting.Store(false)
	for ; w.ctx.Err() == nil; w.sleep(repairMax / 20) {
		left := w.findDamage()
		left.Age = w.now() - since
		if len(left.Values)+len(left.Files) == 0 {
			break
		}
		if !damageCheck.on(w, left) {
			p := all.machine.Load()
			p.restartWith(func() { p.mendFile(p.image) })
			w.mustUpdate("delete the damaged row", func(tx *quorate.Tx) error {
				archiveRows.Delete(tx, flippedRow)
				return nil
			})
			break
		}
	}
	w.checkRecovery()
}

func (w *simulation) findDamage() (left remainingDamage) {
	for _, p := range w.survivors() {
		l := p.running()
		if l == nil {
			continue
		}
		if len(findInTables(l.disk.mem, flipped(archiveRow(rottenRow)))) > 0 {
			left.Files = append(left.Files, p.index)
		}
		_ = l.node.View(w.ctx, func(view *quorate.View) error { // checkRecovery notices a node that does not serve
			if row, _ := archiveRows.Get(view, flippedRow); bytes.Equal(row, flipped(archiveRow(flippedRow))) {
				left.Values = append(left.Values, p.index)
			}
			return nil
		})
	}
	return left
}

// mendFile undoes the damage to a file.
func (p *machine) mendFile(disk vfs.FS) {
	if _, err := flipInTables(disk, flipped(archiveRow(rottenRow))); err != nil {
		p.sim.fail("simulator", "mend a file of n%d: %v", p.index, err)
	}
}

// metDamage reports whether a node has stopped because of a file that the simulator has damaged. It mends the file.
func (l *process) metDamage(err error) bool {
	p := l.machine
	if all := stateOf[injuries](p.sim); !errors.Is(err, storage.ErrDamaged) || all.machine.Load() != p || all.file.Load() == 0 {
		return false
	}
	damageCheck.on(p.sim, remainingDamage{Files: []int{p.index}, Stopped: err})
	p.mendFile(l.disk.mem)
	time.Sleep(failedCloseTime)
	return true
}
