package quorate

import (
	"slices"
	"time"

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

// nonzero returns end, or another time that has passed in place of the zero time.
func nonzero(end time.Time) time.Time {
	if end.IsZero() {
		return end.Add(1)
	}
	return end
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

// txnCall returns the call of a Txn.
func (s *Service) txnCall(t Txn, options []Option) (Call, error) {
	list, err := t.resolve(s).Encode()
	if err != nil {
		return Call{}, argsError(err)
	}
	call, err := s.newCall(s.byName[args.TxnName], list, options)
	if err == nil && call.raw.Refusal == nil {
		return call, nil
	}
	parts := slices.Concat(t.Then, t.Else)
	for _, c := range t.If {
		parts = append(parts, c.Call)
	}
	if i := slices.IndexFunc(parts, func(c Call) bool { return c.raw.Guessed }); i >= 0 {
		call.raw.Guessed = true
		return refuse(call, parts[i].raw.Refusal)
	}
	return call, err
}

// resolve returns the transaction with the names that its operations have in a service, which may be nil.
func (t Txn) resolve(s *Service) args.Txn {
	txn := args.Txn{Each: t.Each}
	for _, c := range t.If {
		txn.If = append(txn.If, args.Condition{Call: s.nested(c.Call), Equals: c.Equals, Fails: string(c.Fails)})
	}
	for _, call := range t.Then {
		txn.Then = append(txn.Then, s.nested(call))
	}
	for _, call := range t.Else {
		txn.Else = append(txn.Else, s.nested(call))
	}
	return txn
}

// calls returns all calls of the transaction.
func (t Txn) calls() (all []Call) {
	for _, c := range t.If {
		all = append(all, c.Call)
	}
	return slices.Concat(all, t.Then, t.Else)
}

func newTxnResult(from args.TxnResult) TxnResult {
	r := TxnResult{Held: from.Held, Results: make([]TxnReply, len(from.Results))}
	for i, reply := range from.Results {
		if reply.Code == "" {
			r.Results[i].Value = reply.Value
		} else {
			r.Results[i].Err = &Error{Code: Code(reply.Code), Message: reply.Message, Value: reply.Value}
		}
	}
	return r
}

// value returns the result as the operation TXN does.
func (r *TxnResult) value() Value {
	result := args.TxnResult{Held: r.Held, Results: make([]args.TxnReply, len(r.Results))}
	for i, reply := range r.Results {
		if reply.Err == nil {
			result.Results[i].Value = reply.Value
		} else {
			e := replyError(reply.Err)
			result.Results[i] = args.TxnReply{Code: string(e.Code), Message: e.Message, Value: e.Value}
		}
	}
	return result.Value()
}

// noteReplayed tells the state of a replay that a table is used.
func (v *View) noteReplayed(t *tableInfo) {
	if state, ok := v.state.(engine.ReplayState); ok {
		state.Opened(t.name, t.counters)
	}
}
