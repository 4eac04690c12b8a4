package quorate

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/index"
)

const txnDoc = "Run several calls as one transaction. If all conditions in if hold, the calls in then run, otherwise those in else. " +
	"An error undoes all of them. With each, it undoes only its own call and is one of the results."

// txnOperation returns the operation TXN of a service, which HTTP and MULTI use.
func txnOperation(s *Service) Operation {
	codec := args.TxnCodec{
		Lookup: s.codecInTxn, Operations: s.operationsInTxn,
		OwnResult: func(name string) reflect.Type { return s.qualified(name).info.Signature.OwnResult },
	}
	return Operation{
		name: args.TxnName, writes: true, kind: reflect.TypeFor[args.Txn](), doc: txnDoc,
		info: engine.OperationInfo{Container: true, Signature: args.Signature{Codec: codec, Result: args.TxnResultSchema()}},
		check: func(list [][]byte) error {
			t, err := args.DecodeTxn(list)
			if err != nil {
				return err
			}
			return s.checkTxn(t)
		},
		decode: func(list [][]byte) (any, error) {
			t, err := args.DecodeTxn(list)
			return s.callsOf(t), err
		},
		apply: func(tx *Tx, list [][]byte) (Value, error) {
			t, err := args.DecodeTxn(list)
			if err != nil {
				return Value{}, argsError(err)
			}
			result, err := tx.runTxn(t)
			if err != nil {
				return Value{}, err
			}
			return result.Value(), nil
		},
	}
}

func (s *Service) codecInTxn(name string) (args.Codec, error) {
	op := s.qualified(strings.ToUpper(name))
	switch {
	case op == nil:
		return nil, s.unknown(name)
	case op.name == args.TxnName:
		return nil, errNested
	}
	return op.info.Signature.Codec, nil
}

func (s *Service) operationsInTxn() (list []args.TxnOperation) {
	for _, op := range s.operations {
		if op.name != args.TxnName {
			list = append(list, args.TxnOperation{Name: op.name, Writes: op.writes, Codec: op.info.Signature.Codec})
		}
	}
	return list
}

// callsOf returns all calls of a transaction.
func (s *Service) callsOf(t args.Txn) (all []Call) {
	for _, c := range t.If {
		all = append(all, callInTxn(c.Call))
	}
	for _, c := range slices.Concat(t.Then, t.Else) {
		all = append(all, callInTxn(c))
	}
	for i := range all {
		all[i].op = s.byName[all[i].Name]
	}
	return all
}

// callInTxn is the inverse of inTxn.
func callInTxn(c args.Call) Call {
	name, database := engine.SplitName(c.Name)
	return Call{Name: name, raw: engine.Raw{Args: c.Args, Database: database}}
}

// errNested refuses a nested transaction before it is parsed: a request can hold thousands
// of levels, and each would be copied with all levels inside it.
var errNested = Errorf(CodeInvalid, "transactions cannot be nested")

// checkTxn returns why a transaction cannot be executed, or nil.
func (s *Service) checkTxn(t args.Txn) error {
	for i, condition := range t.If {
		op, err := s.checkInTxn(condition.Call)
		if err == nil && op.writes {
			err = Errorf(CodeInvalid, "a condition must be a query, but %s is a command", op.name)
		}
		if err != nil {
			return txnError(err, "if", i, condition.Call.Name)
		}
	}
	for i, call := range slices.Concat(t.Then, t.Else) {
		_, err := s.checkInTxn(call)
		if branch := "then"; err != nil {
			if i >= len(t.Then) {
				branch, i = "else", i-len(t.Then)
			}
			return txnError(err, branch, i, call.Name)
		}
	}
	return nil
}

// checkInTxn is check for a call in a transaction.
func (s *Service) checkInTxn(call args.Call) (*Operation, error) {
	inner := callInTxn(call)
	if inner.Name == args.TxnName {
		return nil, errNested
	}
	return s.check(inner)
}

// runTxn runs the calls of a TXN.
func (t *Tx) runTxn(txn args.Txn) (args.TxnResult, error) {
	result := args.TxnResult{Held: true}
	for i, c := range txn.If {
		met, err := t.met(c)
		if err != nil {
			return result, txnError(err, "if", i, c.Call.Name)
		}
		result.Held = result.Held && met
	}
	calls, branch := txn.Then, "then"
	if !result.Held {
		calls, branch = txn.Else, "else"
	}
	result.Results = make([]args.TxnReply, len(calls))
	for i, call := range calls {
		value, err := t.call(call)
		if err != nil && (!txn.Each || index.Awaited(err)) {
			return result, txnError(err, branch, i, call.Name)
		}
		result.Results[i] = args.TxnReply{Value: value}
		if err != nil {
			t.reportHandled(call.Name, err)
			e := replyError(err)
			result.Results[i] = args.TxnReply{Code: string(e.Code), Message: e.Message, Value: e.Value}
		}
	}
	return result, nil
}

func (t *Tx) met(c args.Condition) (bool, error) {
	value, err := t.call(c.Call)
	t.reportHandled(c.Call.Name, err)
	switch {
	case CodeOf(err) == CodeForbidden && c.Fails != string(CodeForbidden), index.Awaited(err):
		return false, err // the condition may hold
	case c.Fails != "":
		return string(CodeOf(err)) == c.Fails, nil
	case err != nil:
		return false, nil
	}
	return c.Met(value)
}

// txnError says which call of a transaction an error is from.
func txnError(err error, branch string, position int, name string) error {
	e := replyError(err)
	e.Message = fmt.Sprintf("%s[%d] %.64s: %s", branch, position, name, e.Message)
	e.Field = fmt.Sprintf("%s[%d].%.64s", branch, position, strings.ToLower(name))
	if inner, ok := errors.AsType[*Error](err); ok {
		e.Field = args.JoinPath(e.Field, inner.Field)
	}
	return e
}

// replyError is result, with a message in any case and the cause.
func replyError(err error) *Error {
	e := replicableError(err).(*Error)
	return &Error{Code: e.Code, Message: e.Error(), Value: e.Value, cause: e.cause, wraps: e.wraps}
}

// call runs a call of a TXN. If it fails, its writes are undone, and the TXN can go on.
func (t *Tx) call(call args.Call) (_ Value, err error) {
	err = errEnded // also if the call is abandoned
	defer t.leave()
	if !t.enter() {
		return Value{}, err
	}
	return t.runNested(call)
}

func (t *Tx) runNested(call args.Call) (Value, error) {
	op, err := t.service.check(callInTxn(call))
	if err != nil {
		return Value{}, err
	}
	t.squash()
	restore := func() {}
	if op.writes {
		restore = t.state.Savepoint()
	}
	inner := t.openNested(op.name)
	value, err := op.runInTxn(inner, call.Args)
	inner.mu.Lock()
	defer inner.mu.Unlock()
	t.at.Database, t.at.ReadCaller, t.at.Scanned = inner.at.Database, inner.at.ReadCaller, inner.at.Scanned
	t.lastTable, t.rand = inner.lastTable, inner.rand
	if err == nil {
		inner.resultBytes += value.Size()
		err = inner.checkResults()
	}
	if err != nil {
		// Its writes, and an error that ended it, do not count for the transaction.
		restore()
		if e, ok := errors.AsType[*Error](err); ok {
			t.resultBytes += e.Value.Size() // such as the value that a conflict has found
			err = cmp.Or(t.checkResults(), err)
		}
		return Value{}, err
	}
	t.at.NextExpiry, t.writtenBytes, t.resultBytes = inner.at.NextExpiry, inner.writtenBytes, inner.resultBytes
	return value, nil
}

// openNested returns the handle of a call inside the transaction.
func (t *Tx) openNested(operation string) *Tx {
	inner := &Tx{
		View:        View{err: t.err, legacyReplay: t.legacyReplay},
		resultBytes: t.resultBytes, writtenBytes: t.writtenBytes, squasher: squasher{at: t.writtenBytes}, depth: t.depth, rand: t.rand,
	}
	inner.open(&t.View, t.service, t.state, &t.at)
	inner.at.Operation = operation
	return inner
}

// reportHandled tells the guard of the error of a nested call that does not fail the transaction. err may be nil.
func (t *Tx) reportHandled(operation string, err error) {
	if err != nil && t.at.Guard != nil {
		info := t.at.CallInfo()
		info.Operation = operation
		t.at.Guard.Failed(info, err)
	}
}

// checkResults refuses results of a TXN that are too large together.
func (t *Tx) checkResults() error {
	if t.resultBytes > engine.ResultsBytesMax {
		return Errorf(CodeTooLarge, "the results of a transaction have more than %d bytes in total", engine.ResultsBytesMax)
	}
	return nil
}

func (o *Operation) runInTxn(tx *Tx, args [][]byte) (Value, error) {
	if o.writes {
		return o.runCommand(tx, args)
	}
	return o.runQuery(&tx.View, args)
}
