package node

import (
	"fmt"

	"github.com/quorate/quorate/internal/base/level"
)

// No node of an older release takes part in a cluster of a higher level:
//
//   - A node records the level in node.json before its state reaches it. An older release does not start there.
//   - A node that is in no cluster yet learns the level from the first member that it asks, and stops.
//   - The leader adds no member that is too old (replica.AddLearner), and raises the level only if all members
//     support it (upgrade.go).
//   - A member that goes back to an older release while the level is being raised can read neither the entry
//     that raises it nor a later snapshot. It stays behind until it is upgraded again.

// Level implements statemachine.LevelRecord.
func (d *directory) Level() int { return d.identity().Version }

// RaiseLevel implements statemachine.LevelRecord.
func (d *directory) RaiseLevel(to int) error {
	if to > d.levelMax {
		return permanentError{newerLevel("the cluster", to, d.levelMax, "")}
	}
	if to <= d.Level() {
		return nil
	}
	return d.update(func(id *identity) { id.raiseLevel(to) })
}

// raiseLevel notes that the cluster has reached a level.
func (id *identity) raiseLevel(to int) {
	if to > id.Version {
		id.Version, id.RaisedBy = to, programVersion()
	}
}

// newerLevelError says that something is at a level that this release does not support.
type newerLevelError struct{ error }

// Is reports whether target is level.ErrNewer.
func (newerLevelError) Is(target error) bool { return target == level.ErrNewer }

// newerLevel returns a newerLevelError. example is the version of a program that supports the level, or "".
func newerLevel(what string, found, supported int, example string) error {
	return newerLevelError{fmt.Errorf("%s is at cluster level %d, and this release supports up to level %d: run %s",
		what, found, supported, level.Needs(found, example))}
}
