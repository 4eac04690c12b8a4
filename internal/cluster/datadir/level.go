package datadir

import (
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/fatal"
)

// No node of an older release takes part in a cluster of a higher level:
//
//   - A node records the level in node.json before its state reaches it. An older release does not start there.
//   - A node that is in no cluster yet learns the level from the first member that it asks, and stops.
//   - The leader adds no member that is too old (package membership), and raises the level beyond level.WrittenMin only
//     if all members support it (node/upgrade.go). clusterpolicy/release.go has the rules for the raise to that level.
//   - A member that goes back to an older release while the level is being raised can read neither the entry
//     that raises it nor a later snapshot. It stays behind until it is upgraded again.

// Level implements statemachine.LevelRecord.
func (d *Dir) Level() int { return d.Identity().Version }

// RaiseLevel implements statemachine.LevelRecord.
func (d *Dir) RaiseLevel(to int) error {
	if to > d.LevelMax {
		return fatal.Permanent(level.Unsupported("the cluster", to, d.LevelMax, ""))
	}
	if to <= d.Level() {
		return nil
	}
	return d.Update(func(id *Identity) { id.RaiseLevel(to) })
}

// RaiseLevel notes that the cluster has reached a level.
func (id *Identity) RaiseLevel(to int) { id.Version = max(id.Version, to) }
