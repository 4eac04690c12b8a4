package quorate

import (
	"fmt"
	"reflect"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/values"
)

// withTypes notes the Go type of each result that the APIs show by marshaling methods, and returns the replies. A
// result arrives without its type from another node or from the cache of replies.
func withTypes(s *Service, calls []Call, replies []Reply) []Reply {
	if s == nil || !s.ownResults {
		return replies
	}
	for i := range min(len(calls), len(replies)) {
		call := calls[i] // lookup may change it
		if op, ok := s.lookup(&call); ok && replies[i].Err == nil {
			replies[i].Value = s.typed(op, call.raw.Args, replies[i].Value)
		}
	}
	return replies
}

// typed is withTypes for one result.
func (s *Service) typed(op *Operation, list [][]byte, result Value) Value {
	if op.name != args.TxnName {
		return op.signature.Typed(result)
	}
	txn, errArgs := args.DecodeTxn(list)
	ran, errResult := args.TxnResultOf(result)
	calls := txn.Else
	if ran.Held {
		calls = txn.Then
	}
	if errArgs != nil || errResult != nil || len(calls) != len(ran.Results) {
		return result
	}
	for i, call := range calls {
		if inner := s.qualified(call.Name); inner != nil && ran.Results[i].Code == "" {
			ran.Results[i].Value = inner.signature.Typed(ran.Results[i].Value)
		}
	}
	return ran.Value().As(reflect.TypeFor[Value]())
}

// shownFrom is values.Show for a key or a row. It does not allocate common ones.
func shownFrom[T any](v T) (Value, error) {
	switch any((*T)(nil)).(type) {
	case *Value, *int64, *bool, *string, *[]byte:
		return valueFrom(v)
	}
	return values.Show(v)
}

// asFailure returns the failure that a panic stands for, if any. An adapter of a key fails by a panic.
func asFailure(p any) (failure, bool) {
	if err, ok := p.(*gotype.Error); ok {
		return failure{Errorf(CodeInvalid, "a key is not valid: %w", err)}, true
	}
	failed, ok := p.(failure)
	return failed, ok
}

// hiddenFields implements engine.Hooks.HiddenFields.
func hiddenFields(s *Service) (warnings []string) {
	add := func(t reflect.Type, format, name string) {
		if t == nil || t == txnResultType {
			return
		}
		for _, path := range gotype.LostFields(t) {
			warnings = append(warnings, fmt.Sprintf("The field %s of "+format+" is tagged `json:\"-\"`, so its value is lost: "+
				"add the tag `quorate:\"store\"` and make it the last field to keep the value, or `quorate:\"-\"` if that is intended.", path, name))
		}
	}
	for _, name := range s.tableNames() {
		add(s.table(name).rowType, "the rows of table %q", name)
	}
	for _, op := range s.Operations() {
		if op.name != args.TxnName {
			add(op.kind, "the arguments of operation %s", op.name)
			add(op.result, "the result of operation %s", op.name)
		}
	}
	return warnings
}
