package sim_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
)

// displacedEntries are the entries that have left a log before their time, because the log had reached its share of a
// nearly full disk. That may happen before they are archived: see docs/reference/backups.md.
type displacedEntries struct {
	mu sync.Mutex
	// first is where the log of each machine began at the last observation.
	first   [machinesMax]uint64
	indexes []uint64
}

func (d *displacedEntries) observe(o *observation) {
	for l, s := range o.statuses {
		d.note(l.machine.index, s.FirstIndex, l.node.LogBytes(0), l.machine.hardware.free.Load())
	}
}

// note takes the beginning and the size of a log. free is 0 for a disk with room.
func (d *displacedEntries) note(machine int, first uint64, logBytes, free int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if free > 0 && logBytes > free/20 { // the share is a tenth, and one entry may take half of that
		for index := d.first[machine]; index < first; index++ {
			d.indexes = append(d.indexes, index)
		}
	}
	d.first[machine] = first
}

// explain reports whether an error names a gap that begins and ends with such entries.
func (d *displacedEntries) explain(err error) bool {
	var first, last uint64
	_, gap, _ := strings.Cut(fmt.Sprint(err), "the log entries ")
	if _, err := fmt.Sscanf(gap, "%d to %d are missing", &first, &last); err != nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Contains(d.indexes, first) && slices.Contains(d.indexes, last)
}
