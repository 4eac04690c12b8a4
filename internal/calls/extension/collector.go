// Package extension has the contracts between the built-in services and the packages that run them. A service adds an
// implementation with bridge.Extend, so neither side imports the other.
package extension

import (
	"iter"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
)

// Collector finds garbage: rows that belong to another row, which has ended. It marks them in the state, and a trigger
// deletes what is marked. Only the leader collects garbage.
type Collector interface {
	// Concerns reports whether Note needs the changes of a key of the state.
	Concerns(key []byte) bool
	// Note marks the garbage that the changes of an entry have left, and returns the keys that it has written.
	// It may be called again with the same changes.
	Note(state core.State, changes iter.Seq[core.KeyChange]) (written [][]byte)
	// Audit looks for garbage that no entry has marked, from a position on. The first position is 0, and so is next
	// after the last one. mark is nil if it has found none.
	Audit(view *quorate.View, from uint64) (mark func(*quorate.Tx) error, next uint64)
}

// Collecting returns a trigger with the Collector that marks its garbage.
func Collecting(trigger quorate.Part, c Collector) quorate.Part {
	return quorate.Define(CollectorTrigger, trigger, bridge.Extend(core.Extension{Name: CollectorTrigger, Value: c}))
}

// Collectors returns the collectors of a service.
func Collectors(s *quorate.Service) []Collector { return bridge.Extensions[Collector](s) }
