package statemachine

import (
	"context"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/storage"
)

// Collectors returns the collectors of the service; none if the machine runs no triggers.
func (m *Machine) Collectors() []extension.Collector { return m.collectors }

// noteGarbage lets the collectors note what the writes of the entry so far have left, whatever made them: a command,
// the transaction of a follower, or an expiry. It wakes the triggers that delete it.
func (r *runner) noteGarbage() {
	for _, c := range r.machine.collectors {
		changes := r.batch.Changes(c.Concerns)
		if changes == nil {
			continue
		}
		written := c.Note(storage.DataState{Batch: r.batch}, changes)
		if r.batch.Bytes() > batchBytesMax+callBytesMax && len(written) > 0 {
			r.batch.Rollback()
			r.machine.log.Warn("a log entry has no room for garbage records; the next leader will free the garbage")
			continue
		}
		r.batch.Accept()
		r.machine.room.Wake(slices.Values(written))
	}
}

// Audit makes one step of the audit of a collector on the current state. call is nil if it has found no garbage.
func (m *Machine) Audit(c extension.Collector, from uint64) (call *quorate.Call, next uint64, err error) {
	err = m.RunView(context.Background(), 0, Actor{}, measureTimeMax, func(view *quorate.View) error {
		var note func(*quorate.Tx) error
		if note, next = c.Audit(view, from); note != nil {
			call = new(bridge.Function(m.service, note))
		}
		return nil
	})
	return call, next, err
}
