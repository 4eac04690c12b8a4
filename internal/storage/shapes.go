package storage

import (
	"github.com/quorate/quorate/internal/types/schema"
)

// ShapesStamp identifies the record of shapes in a state: states with equal stamps have the same record, and end
// in the same term. Each call depends on the record, and has no time to read it.
type ShapesStamp struct {
	store          *Store
	sequence, term uint64
}

// ShapesStamp returns the stamp of the view.
func (v *View) ShapesStamp() ShapesStamp { return ShapesStamp{v.store, v.shapesSequence, v.meta.Term} }

// ShapesStamp returns the stamp of the current state.
func (s *Store) ShapesStamp() ShapesStamp {
	now := s.current.Load()
	return ShapesStamp{s, now.shapesSequence, now.meta.Term}
}

// writesShapes reports whether writes change the record of shapes.
func writesShapes(all []write) bool {
	for i := range all {
		if isShape(all[i].key) {
			return true
		}
	}
	return false
}

// isShape reports whether a key with its space is part of the record of shapes.
func isShape(key []byte) bool {
	const prefix = string(Data) + schema.Prefix
	return len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix
}
