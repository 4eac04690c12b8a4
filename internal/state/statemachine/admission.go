package statemachine

import (
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/internal/storage"
)

// This file gives package admission what it needs to know of the state.

// batchWrites implements admission.Writes.
type batchWrites struct{ runner *runner }

// Shrinks implements admission.Writes.
func (w batchWrites) Shrinks() bool { return w.runner.batch.Shrinks() }

// RowsGrowth implements admission.Writes.
func (w batchWrites) RowsGrowth() int64 {
	w.runner.callGrowth = w.runner.batch.Growth(storage.Data)
	return w.runner.callGrowth
}

// noteGrowth moves callGrowth to growth if it was charged to the user, and drops it otherwise.
func (r *runner) noteGrowth(user *acl.User, charged bool) {
	if charged && r.callGrowth != 0 && user != nil && user.Bytes != 0 { // a full disk asks for the growth of any upkeep
		if r.growth == nil {
			r.growth = make(map[string]int64)
		}
		r.growth[user.Name] += r.callGrowth
	}
	r.callGrowth = 0
}

// cached returns the number of cached replies, including those of the entry so far.
func (r *runner) cached() admission.Cached {
	return admission.Cached{Replies: r.meta.CachedReplies, Sessions: r.meta.Sessions}
}

// RepliesShare is admission.Gate.RepliesShare for the current state.
func (m *Machine) RepliesShare() float64 {
	meta := m.Meta()
	return m.gate.RepliesShare(admission.Cached{Replies: meta.CachedReplies, Sessions: meta.Sessions}, meta.Clock.Time)
}

// measureTimeMax bounds a measurement of the rows of a user, which holds a snapshot.
const measureTimeMax = 10 * time.Minute

// measureRows implements admission.Measure. It includes the entries in flight, which admission has counted.
func (m *Machine) measureRows(user *acl.User) func() (bytes int64, ok bool) {
	inFlight := m.flights.list()
	state := m.View()
	var unmerged int64
	for _, x := range inFlight {
		if x.base.Revision >= state.Meta().Revision {
			unmerged += x.growth[user.Name]
		}
	}
	return func() (bytes int64, ok bool) {
		defer state.Release()
		limited := &limitedView{View: state, timeout: measureTimeMax, work: m.turns.Work()}
		defer limited.work.Pause()
		err := m.runView(limited, m.contextOf(state, 0), func(view *quorate.View) error {
			bytes = bridge.Handle(view).StoredBytes(user.Writable) + unmerged
			ok = true
			return nil
		})
		if err != nil && state.Err() == nil {
			m.log.Warn("the rows of a user could not be measured", "user", user.Name, "error", err)
		}
		return bytes, ok
	}
}
