package statemachine

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/storage"
)

// An entry is in flight from its execution until it is merged or skipped. The next entry may be executed meanwhile,
// on the merged state and the write sets in flight, and names the revision and the chain that those will leave. So
// the entries in flight merge as a prefix. docs/internals/decisions/execution.md has the reasons.

const (
	// WindowMax bounds the entries in flight. Readers of a log rely on it to tell which entries were committed, so it
	// may not rise without a new cluster level.
	WindowMax = 12
	// FlightTimeMax bounds the log time between the stamps of the entries in flight. Readers rely on it too.
	FlightTimeMax = 500 * time.Millisecond
	// windowLevel is the first cluster level with several entries in flight. Release v0.2.0 takes each entry as proof
	// that the one before it was committed.
	windowLevel = 2
	// flightBytesMax is the size of the writes in flight at which no entry follows. A follower that catches up gets as
	// much in each round trip.
	flightBytesMax = 4 << 20
)

// ErrMustWait says that calls can be executed only once the entries in flight are decided.
var ErrMustWait = errors.New("the entries in flight must be decided first")

// flights holds the executions in flight, the oldest first. Each was executed on the state that the one before leaves.
type flights struct {
	mu  sync.Mutex
	all []*Execution
}

func (f *flights) add(x *Execution) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = append(f.all, x)
}

// list returns the executions. Those that it lacks are in each view that is taken afterwards, or will never be.
func (f *flights) list() []*Execution {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.all)
}

// forget drops all executions, whose entries raft has refused.
func (f *flights) forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = slices.Delete(f.all, 0, len(f.all))
}

// match returns the execution of an entry that is about to take effect. If it has none, all executions are skipped:
// the oldest has lost its revision, and the others need the oldest.
func (f *flights) match(e *Entry) *Execution {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.all) > 0 && f.all[0].matches(e) {
		return f.all[0]
	}
	for _, x := range f.all {
		x.resolve(Skipped)
	}
	f.all = slices.Delete(f.all, 0, len(f.all))
	return nil
}

// merged removes an execution whose effects are in the state.
func (f *flights) merged(x *Execution) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.all) > 0 && f.all[0] == x {
		f.all = slices.Delete(f.all, 0, 1)
	}
	x.resolve(Merged)
}

// decide removes the executions whose outcome is decided. After one that is skipped, all are.
func (f *flights) decide(outcomeOf func(*Execution) (outcome Outcome, decided bool)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for outcome, decided := Unknown, true; len(f.all) > 0; f.all = slices.Delete(f.all, 0, 1) {
		if outcome != Skipped {
			outcome, decided = outcomeOf(f.all[0])
		}
		if !decided {
			return
		}
		f.all[0].resolve(outcome)
	}
}

// AllowsWindow reports whether the level of the cluster allows several entries in flight.
func (m *Machine) AllowsWindow() bool { return m.Meta().Level() >= windowLevel }

// ExecuteAfter is Execute on the state that the newest execution will leave. The entry of that execution must be
// in the log, so that only the end of the term can undo it. The error may be ErrMustWait.
func (m *Machine) ExecuteAfter(previous *Execution, stamp logtime.Stamp, calls []quorate.Call) (*Execution, error) {
	// In this order: an entry that is merged meanwhile is in both, and never in neither.
	inFlight := m.flights.list()
	for _, x := range inFlight {
		x.writes = x.batch.Share()
	}
	view := m.View()
	defer view.Release()
	h, _, err := entry.Read(previous.Entry)
	invariant.Must(err == nil, "the entry of an execution can be read")
	from := baseState{meta: previous.base, oldestReply: previous.oldestReply, inFlight: inFlight}
	from.meta.Chain = nextChain(h.Chain, previous.Entry)
	addEffects(&from.meta, &h)
	stamp.Time = max(stamp.Time, h.Time.Add(1))
	unmerged, ok := unmergedIn(view, inFlight, from.meta)
	if !ok || h.Term != stamp.Term || h.Users || h.Level > 0 || !m.mayFollow(view, unmerged, stamp) {
		return nil, ErrMustWait
	}
	for _, x := range unmerged {
		from.unmerged = append(from.unmerged, x.writes)
	}
	return m.execute(view, from, stamp, calls)
}

// unmergedIn returns the executions that lead from a view to a later state. It returns false if none do: the view has
// an entry of another leader, or is of another store.
func unmergedIn(view *storage.View, inFlight []*Execution, end storage.Meta) ([]*Execution, bool) {
	now := view.Meta()
	for i, x := range inFlight {
		if x.base.Revision == now.Revision && x.base.Chain == now.Chain {
			return inFlight[i:], view.IsOfStoreOf(x.batch)
		}
	}
	return nil, end.Revision == now.Revision && end.Chain == now.Chain
}

// mayFollow reports whether an entry with a stamp may be executed after unmerged ones. Commands get the users, the
// shapes and the level from the merged state, so nothing follows an entry that changes those.
func (m *Machine) mayFollow(view *storage.View, unmerged []*Execution, stamp logtime.Stamp) bool {
	if len(unmerged) == 0 {
		return true
	}
	bytes := 0
	for _, x := range unmerged {
		bytes += x.Bytes
	}
	return view.Meta().Level() >= windowLevel &&
		len(unmerged) < WindowMax && stamp.Time.Sub(unmerged[0].time) < FlightTimeMax && bytes < flightBytesMax &&
		m.gate.Room() > 2*flightBytesMax && // free space was measured without the entries in flight
		m.reconciled == view.ShapesStamp() && !unmerged[len(unmerged)-1].writes.ChangesShapes()
}

// baseState is the state on which an entry is executed, as far as a view does not show it.
type baseState struct {
	meta        storage.Meta
	oldestReply []byte // as in Machine
	// unmerged is the writes that the view lacks.
	unmerged []storage.Unmerged
	// inFlight has at least the executions whose keys recentChanges lacks.
	inFlight []*Execution
}
