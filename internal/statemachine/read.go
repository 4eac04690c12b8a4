package statemachine

import (
	"iter"
	"slices"
	"time"
	"unsafe"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/logtime"
	"github.com/quorate/quorate/internal/schema"
	"github.com/quorate/quorate/internal/share"
	"github.com/quorate/quorate/internal/storage"
)

// repliesBytesMax bounds the replies to the calls of one entry, or to one slice of queries, which
// are in memory until all are answered. It fits 64 queries of the largest values, with some to
// spare; the last reply may exceed it.
const repliesBytesMax = 80 << 20

// Read answers queries, all on the same current state. The caller has made sure that it is recent
// enough. Clock is log time now, as far as the node knows. View.Now returns it, but no key is
// hidden because of it.
func (m *Machine) Read(calls []quorate.Call, clock logtime.Time) []quorate.Reply {
	for {
		s := m.state()
		view := s.View()
		replies := m.read(view, calls, clock)
		err := view.Err()
		view.Release()
		switch {
		case err == nil:
			return replies
		case s == m.state():
			return failAll(len(calls), err)
		}
		// A snapshot from another node has replaced the state. Try again on that.
	}
}

func (m *Machine) read(state *storage.View, calls []quorate.Call, clock logtime.Time) []quorate.Reply {
	if err := m.shapesOf(state).refusal(); err != nil {
		return slices.Repeat([]quorate.Reply{{Err: err}}, len(calls))
	}
	turns, words := m.turns, len(calls)
	if len(calls) > 0 && internal.Raw(&calls[0]).Turns != (share.Turns{}) {
		turns = internal.Raw(&calls[0]).Turns
	}
	at, users := ContextOf(state, clock), m.usersOf(state)
	at.Scans = &m.scans.queries
	limited := limitedView{View: state, timeout: m.timeout, work: turns.Work()}
	defer limited.work.Pause()
	for i := range calls {
		words += len(internal.Raw(&calls[i]).Args)
	}
	limited.work.Add(words)
	replies := make([]quorate.Reply, len(calls))
	answered, full := 0, false
	var view quorate.View
	for i := range calls {
		call := &calls[i]
		if full {
			replies[i].Err = internal.ErrNoMemory
			continue
		}
		if !limited.nextQuery() || answered >= repliesBytesMax {
			replies[i].Err = quorate.Errorf(quorate.CodeOverloaded,
				"the queries before this one took more than %v or %d bytes; try again", m.timeout, repliesBytesMax)
			continue
		}
		op, ok := internal.Lookup(m.service, call)
		if !ok || op.Writes() {
			replies[i].Err = quorate.Errorf(quorate.CodeUnknownOperation, "service %s has no query %.64q", m.service.Name(), call.Name)
			continue
		}
		if err := m.CheckCall(call); err != nil {
			replies[i].Err = err
			continue
		}
		if _, err := actorOf(call).authorize(&at, users); err != nil {
			replies[i] = quorate.Reply{Revision: at.Revision, Err: err}
			continue
		}
		limited.memory = internal.Raw(call).Memory
		internal.ResetView(&view, m.service, &limited, at)
		value, err := internal.Read(op, &view, internal.Raw(call).Args)
		replies[i] = m.newReply(op, at.Revision, value, err)
		answered += replyBytes(&replies[i])
		if full = limited.releaseRows() || !internal.HoldReply(call, &replies[i]); full {
			replies[i] = quorate.Reply{Err: internal.ErrNoMemory}
		}
		if replies[i].Err != nil && schema.NotBegun(replies[i].Err) {
			// The older release will answer the query. It can be retried only together with the next ones.
			return append(replies[:i], slices.Repeat(replies[i:i+1], len(calls)-i)...)
		}
	}
	return replies
}

// RunView calls fn with the current state, for at most the given time.
func (m *Machine) RunView(clock logtime.Time, actor Actor, most time.Duration, fn func(*quorate.View) error) error {
	state := m.View()
	defer state.Release()
	if err := m.shapesOf(state).refusal(); err != nil {
		return err
	}
	at := ContextOf(state, clock)
	at.Scans = &m.scans.views
	if _, err := actor.authorize(&at, m.usersOf(state)); err != nil {
		return err
	}
	return m.runView(&limitedView{View: state, timeout: most}, at, fn)
}

func (m *Machine) runView(state *limitedView, at engine.ApplyContext, fn func(*quorate.View) error) (err error) {
	defer func() {
		if p := recover(); state.Err() != nil {
			err = quorate.Errorf(quorate.CodeUnavailable, "the snapshot was closed during the read: %v", state.Err())
		} else if p == engine.ErrAbandoned {
			err = quorate.Errorf(quorate.CodeTooSlow, "the function took longer than %v, the limit for a snapshot", state.timeout)
		} else if p != nil {
			panic(p)
		}
	}()
	view := internal.NewView(m.service, state, at)
	return internal.RunView(view, func() error {
		internal.CheckOperation(view, string(acl.Read), false)
		return fn(view)
	})
}

// ContextOf returns the context of a query on a state. Clock is log time now.
func ContextOf(state *storage.View, clock logtime.Time) engine.ApplyContext {
	meta := state.Meta()
	return engine.ApplyContext{
		Revision: meta.Revision, Time: meta.Clock.Time, Offset: meta.Clock.Offset, NextExpiry: meta.NextExpiry, Level: meta.Level(), Clock: clock,
	}
}

// failAll answers queries after the state could not be read.
func failAll(count int, err error) []quorate.Reply {
	replies := make([]quorate.Reply, count)
	for i := range replies {
		replies[i].Err = quorate.Errorf(quorate.CodeInternal, "read state: %v", err)
	}
	return replies
}

// limitedView is the state that queries see. Queries run on the goroutine of their caller and block
// no one else. After the timeout, the next access to the state ends the query.
type limitedView struct {
	*storage.View
	timeout time.Duration
	steps   int
	// started is when the time of the current query was first checked; spent is how long the
	// queries before it took.
	started time.Time
	spent   time.Duration
	// work is for all queries. Its turns do not count for the timeout while they are waited for.
	work share.Work

	// memory is that of the current query, and rows that of the large rows it has read, of rowsBytes in
	// all. The query may be building its result of them. noMemory is set if they did not fit.
	memory, rows *share.Account
	rowsBytes    int
	noMemory     bool
}

// rowsBytesMax bounds the memory that a query needs while it runs. No result of package kv is larger, and
// a query may also read more rows than it returns.
const rowsBytesMax = quorate.TxBytesMax

// holdRow takes memory for a large row, and ends the query if there is none.
func (l *limitedView) holdRow(row []byte) {
	if l.rowsBytes += len(row); l.rowsBytes > rowsBytesMax {
		return
	}
	if l.rows == nil {
		l.rows = l.memory.Sibling()
	}
	if l.noMemory = !l.rows.GrowText(unsafe.String(unsafe.SliceData(row), len(row))); l.noMemory {
		panic(engine.ErrAbandoned)
	}
}

// releaseRows returns the memory of the rows after a query, and whether there was too little.
func (l *limitedView) releaseRows() (noMemory bool) {
	if l.rows != nil {
		l.rows.Close()
	}
	noMemory = l.noMemory
	l.rows, l.rowsBytes, l.noMemory = nil, 0, false
	return noMemory
}

// nextQuery begins a query. It returns false if the ones before it took longer than one may.
func (l *limitedView) nextQuery() bool {
	if !l.started.IsZero() {
		l.spent += time.Since(l.started)
		l.started = time.Time{}
	}
	return l.spent <= l.timeout
}

// stepsPerCheck is how many accesses to the state pass between two looks at the clock.
const stepsPerCheck = 64

// valueUnit is how many bytes of a value are decoded with one unit of share.Work. The elements of a
// collection are one value.
const valueUnit = 128

// step counts an access to the state that returned a value.
func (l *limitedView) step(value []byte) {
	l.waited(l.work.Add(1 + len(value)/valueUnit))
	if l.steps++; l.steps%stepsPerCheck != 0 {
		return
	}
	now := time.Now()
	switch {
	case l.started.IsZero():
		l.started = now
	case now.Sub(l.started) > l.timeout:
		panic(engine.ErrAbandoned)
	}
	l.waited(l.work.Yield(now))
}

// waited notes that the query has waited for a turn.
func (l *limitedView) waited(d time.Duration) {
	if d > 0 && !l.started.IsZero() {
		l.started = l.started.Add(d)
	}
}

// mustBeOpen ends a read of a closed state, which would look empty.
func mustBeOpen(state interface{ Err() error }) {
	if state.Err() != nil {
		panic(engine.ErrAbandoned)
	}
}

// Get implements engine.ReadState.
func (l *limitedView) Get(key []byte) ([]byte, bool) {
	value, found := l.View.Get(key)
	mustBeOpen(l.View)
	l.step(value)
	if l.memory != nil && len(value) >= share.TextBytesMin {
		l.holdRow(value)
	}
	return value, found
}

// Expiry implements engine.ReadState.
func (l *limitedView) Expiry(key []byte) logtime.Time {
	end := l.View.Expiry(key)
	mustBeOpen(l.View)
	return end
}

// Scan implements engine.ReadState.
func (l *limitedView) Scan(start, end []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		l.View.Scan(start, end)(l.counting(yield))
		mustBeOpen(l.View)
	}
}

// ScanBackward implements engine.ReadState.
func (l *limitedView) ScanBackward(start, end []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		l.View.ScanBackward(start, end)(l.counting(yield))
		mustBeOpen(l.View)
	}
}

// counting returns yield with one step of the query for each key.
func (l *limitedView) counting(yield func([]byte, []byte) bool) func([]byte, []byte) bool {
	return func(key, value []byte) bool {
		l.step(value)
		return yield(key, value)
	}
}
