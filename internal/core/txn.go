package core

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/values"
)

// A TXN is all or nothing by default. With "each", which EXEC needs, only a failed call is rolled back, to a savepoint.

const txnDoc = "Run several calls as one transaction. If all conditions in if hold, the calls in then run, otherwise those in else. " +
	"An error undoes all of them. With each, it undoes only its own call and is one of the results."

// txnOperation returns the operation TXN of a service, which HTTP, MULTI and kv.Txn use.
func txnOperation(s *Service) Operation {
	codec := args.TxnCodec{
		Lookup: s.codecInTxn, Operations: s.operationsInTxn,
		OwnResult: func(name string) reflect.Type { return s.Qualified(name).info.Signature.OwnResult },
	}
	return Operation{
		name: args.TxnName, writes: true, kind: reflect.TypeFor[args.Txn](), doc: txnDoc,
		info:   OperationInfo{Container: true, Signature: args.Signature{Codec: codec}},
		encode: func(txn reflect.Value) ([][]byte, error) { return txn.Interface().(args.Txn).Encode() },
		check: func(list [][]byte) (*args.Decoded, error) {
			t, err := args.DecodeTxn(list)
			if err != nil {
				return nil, err
			}
			return nil, s.checkTxn(t)
		},
		decode: func(list [][]byte) (any, error) {
			t, err := args.DecodeTxn(list)
			return s.callsOf(t), err
		},
		run: func(tx *Handle, list [][]byte) (values.Value, error) {
			t, err := args.DecodeTxn(list)
			if err != nil {
				return values.Value{}, ArgsError(err)
			}
			result, err := tx.runTxn(t)
			if err != nil {
				return values.Value{}, err
			}
			return result.Value(), nil
		},
	}
}

func (s *Service) codecInTxn(name string) (args.Codec, error) {
	op := s.Qualified(strings.ToUpper(name))
	switch {
	case op == nil:
		return nil, s.Unknown(name)
	case op.name == args.TxnName:
		return nil, errNested()
	}
	return op.info.Signature.Codec, nil
}

func (s *Service) operationsInTxn() (list []args.TxnOperation) {
	for _, op := range s.Operations() {
		if op.name != args.TxnName {
			list = append(list, args.TxnOperation{Name: op.name, Writes: op.writes, Codec: op.info.Signature.Codec})
		}
	}
	return list
}

// TxnCall is one of the calls of a TXN. Its Op is nil if the service lacks the operation.
type TxnCall struct {
	Name string
	Call Call
}

// callsOf returns all calls of a transaction.
func (s *Service) callsOf(t args.Txn) (all []TxnCall) {
	for i, c := range allCalls(t) {
		all = append(all, callInTxn(c))
		all[i].Call.Op = s.byName[all[i].Name]
	}
	return all
}

// PossibleCommands returns the names of the operations that may write when a call runs: the commands, and the operations that
// the service lacks. For a TXN these are the operations in it, sorted and without repetition. Without any, a call only reads.
func (s *Service) PossibleCommands(name string, call *Call) (names []string) {
	parts := []args.Call{call.InTxn(name)}
	if name == args.TxnName {
		if t, err := args.DecodeTxn(call.Raw.Args); err == nil {
			parts = allCalls(t)
		}
	}
	for _, part := range parts {
		if op := s.Qualified(part.Name); op == nil || op.writes {
			names = append(names, part.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func allCalls(t args.Txn) (conditions []args.Call) {
	for _, c := range t.If {
		conditions = append(conditions, c.Call)
	}
	return slices.Concat(conditions, t.Then, t.Else)
}

// InTxn returns the call with a name as a part of another call.
func (c *Call) InTxn(name string) args.Call {
	return args.Call{Name: QualifiedName(name, c.Raw.Database), Args: c.Raw.Args}
}

// callInTxn is the inverse of InTxn.
func callInTxn(c args.Call) (inner TxnCall) {
	inner.Name, inner.Call.Raw.Database = SplitName(c.Name)
	inner.Call.Raw.Args = c.Args
	return inner
}

// errNested refuses a nested transaction before it is parsed: a request can hold thousands
// of levels, and each would be copied with all levels inside it.
var errNested = sharedError(CodeInvalid, "transactions cannot be nested")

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
		op, err := s.checkInTxn(call)
		if t.Each && op != nil && !op.info.Signature.Newer(call.Args) {
			continue // it fails alone when it runs
		}
		if err != nil && i < len(t.Then) {
			return txnError(err, "then", i, call.Name)
		}
		if err != nil {
			return txnError(err, "else", i-len(t.Then), call.Name)
		}
	}
	return nil
}

// checkInTxn is Check for a call in a transaction.
func (s *Service) checkInTxn(call args.Call) (*Operation, error) {
	inner := callInTxn(call)
	if inner.Name == args.TxnName {
		return nil, errNested()
	}
	if call.Repeats() {
		// A few bytes must not cost the decoding of a long argument. So only a script is repeated, and its call is checked
		// when it runs, within the time limit.
		if op := s.Qualified(call.Name); op.RunsScripts() {
			return op, nil
		}
		return nil, Errorf(CodeInvalid, "only a script can be repeated from an earlier call")
	}
	return s.Check(inner.Name, "", "", &inner.Call)
}

// runTxn runs the calls of a TXN.
func (h *Handle) runTxn(txn args.Txn) (args.TxnResult, error) {
	result := args.TxnResult{Held: true}
	for i, c := range txn.If {
		met, err := h.met(c)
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
		value, err := h.Call(call)
		if err != nil && (!txn.Each || index.Awaited(err)) {
			return result, txnError(err, branch, i, call.Name)
		}
		result.Results[i] = args.TxnReply{Value: value}
		if err != nil {
			result.Results[i] = failedReply(err)
		}
	}
	return result, nil
}

func (h *Handle) met(c args.Condition) (bool, error) {
	value, err := h.Call(c.Call)
	switch {
	case CodeOf(err) == CodeForbidden && c.Fails != CodeForbidden, index.Awaited(err):
		return false, err // the condition may hold
	case c.Fails != "":
		return CodeOf(err) == c.Fails, nil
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
	if inner, coded := Hooks.ErrorOf(err); coded != nil {
		e.Field = args.JoinPath(e.Field, inner.Field)
	}
	return e.Err()
}

// replyError is ReplicableError for a call of a TXN, whose error always has a message.
func replyError(err error) ErrorFields {
	e := Hooks.Flatten(err, CodeFailed)
	return ErrorFields{Code: e.Code, Message: cmp.Or(e.Message, e.Code), Value: e.Value, Cause: e.Cause, Wraps: e.Wraps}
}

// failedReply returns the result of a call that has failed in a TXN.
func failedReply(err error) args.TxnReply {
	e := replyError(err)
	return args.TxnReply{Code: e.Code, Message: e.Message, Value: e.Value}
}
