package statemachine

import "context"

// ReclaimAll is like Reclaim, but does not end when the disk has room.
func (m *Machine) ReclaimAll(ctx context.Context) error { return m.state().ReclaimAll(ctx) }
