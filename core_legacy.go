package quorate

import (
	"iter"
	"slices"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/args"
)

// This file has the unexported parts of legacy.go, and of the hooks that
// internal/legacy/legacy.go describes.

// rawTable holds the raw keys. Its name begins with a zero byte, which no table of a user does.
var rawTable = &tableInfo{name: engine.RawPrefix[:len(engine.RawPrefix)-1], prefix: engine.RawPrefix, json: storedTable{}}

// coversRaw reports whether rights are for all keys, and so for the raw ones. No pattern but *
// covers this key: it is shorter than each row.
func coversRaw(ranges acl.Ranges) bool { return ranges.Contain([]byte{1}) }

// rawKey returns the key of the state for a raw key. It checks the rights, and the length of a key
// that is to be written.
func (v *View) rawKey(key []byte, to access) []byte {
	switch u := v.at.User; {
	case u != nil && to == toRead && !coversRaw(u.Readable):
		v.fail(Errorf(CodeForbidden, "user %s has no permissions to read raw keys: that needs %%R~*", u.Name))
	case u != nil && to == toWrite && !coversRaw(u.Writable):
		v.fail(Errorf(CodeForbidden, "user %s has no permissions to write raw keys: that needs %%W~*", u.Name))
	case to == toWrite && len(key) == 0:
		v.fail(Errorf(CodeInvalid, "a key must not be empty"))
	case to == toWrite && len(key) > KeyBytesMax:
		v.fail(Errorf(CodeTooLarge, "a key of %d bytes is over the limit of %d", len(key), KeyBytesMax))
	}
	return append(append(v.alloc(len(engine.RawPrefix)+len(key)), engine.RawPrefix...), key...)
}

// replay is the position of a call in a log of release v0.1.0.
type replay struct{ index, seed uint64 }

// replayed implements the hook Replayed. The call gets a copy of its operation, so other calls
// pay nothing for replays.
func replayed(s *Service, call Call, index, seed uint64) (Call, error) {
	op, ok := s.lookup(&call)
	if !ok {
		return Call{}, s.unknown(call.Name)
	}
	own, at := *op, &replay{index, seed}
	own.apply = func(tx *Tx, list [][]byte) (Value, error) {
		tx.legacyReplay = at
		return op.apply(tx, list)
	}
	own.read = func(view *View, list [][]byte) (Value, error) {
		view.legacyReplay = at
		return op.read(view, list)
	}
	call.op, call.raw.Checked = &own, true
	return call, nil
}

// callDepthMax bounds how deep Tx.Call and Txn.Apply nest.
const callDepthMax = 4

// descend begins a nested call, which ascend ends.
func (t *Tx) descend(name string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.service == nil:
		return Errorf(CodeInvalid, "a command cannot run %.64q in a transaction without a service", name)
	case t.depth == callDepthMax:
		return Errorf(CodeInvalid, "a command cannot run %.64q: calls nest at most %d deep", name, callDepthMax)
	}
	t.depth++
	return nil
}

func (t *Tx) ascend() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.depth--
}

// legacyOperation returns the operation of a call from NewCall, or nil. The service may be nil.
func (s *Service) legacyOperation(call *Call) *Operation {
	switch op := call.op; {
	case s == nil || op == nil || op.service != nil || op.name != call.Name:
		return nil
	case op.kind == txnType:
		return s.byName[args.TxnName]
	default:
		return s.byType[op.kind]
	}
}

// nested returns a call as a part of another one. The service may be nil.
func (s *Service) nested(call Call) args.Call {
	if op := s.legacyOperation(&call); op != nil {
		call.Name = op.name
	}
	if call.raw.Guessed {
		call.Name += "?" // no operation has such a name, so it cannot run
	}
	return inTxn(call)
}

// resolveCalls implements legacy.Calls.
func resolveCalls(s *Service, calls []Call) []Call {
	cloned := false
	for i := range calls {
		if c := &calls[i]; c.Read == 0 && c.Settled == 0 && (c.op == nil || c.op.service != nil) {
			continue
		}
		if !cloned {
			calls, cloned = slices.Clone(calls), true
		}
		c := &calls[i]
		if op := s.legacyOperation(c); op != nil {
			c.Name, c.op = op.name, op
		}
		c.StaleMax, c.Read = max(c.StaleMax, c.Read), 0
		c.raw.AckedBelow, c.Settled = max(c.raw.AckedBelow, c.Settled), 0
	}
	return calls
}

// withOutcome implements the hook WithOutcome. It returns a copy, because errors are shared.
func withOutcome(err error) error {
	e, ok := err.(*Error)
	if !ok || e == nil || !e.OutcomeUnknown || e.Outcome == Unknown {
		return err
	}
	filled := *e
	filled.Outcome, filled.original = Unknown, e
	return &filled
}

// noteReplayed tells the state of a replay that a table is used.
func (v *View) noteReplayed(t *tableInfo) {
	if state, ok := v.state.(engine.ReplayState); ok {
		state.Opened(t.name, t.counters)
	}
}

func (v *View) scanRaw(start, end []byte) iter.Seq2[[]byte, []byte] {
	within := prefixRange(rawTable.prefix)
	within.raiseStart(v.rawKey(start, toRead))
	if end != nil {
		within.lowerEnd(v.rawKey(end, toRead))
	}
	return func(yield func([]byte, []byte) bool) {
		if within.empty() {
			return
		}
		for key, value := range v.unexpired(v.state.Scan(within.start, within.end)) {
			if !yield(key[len(rawTable.prefix):], value) {
				return
			}
		}
	}
}
