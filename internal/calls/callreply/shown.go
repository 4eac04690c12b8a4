// Package callreply prepares a reply for its caller: it charges the caller's memory, and applies the marshaling methods of
// the result.
package callreply

import (
	"reflect"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/packed"
)

// Shown is packed.Shown: it returns a result for the servers that write only what is Visible. The error is that of a marshaler, which runs after the call has
// taken effect.
func Shown(result quorate.Value) (quorate.Value, error) {
	shown, err := packed.Shown(result)
	return shown, NotShown(err)
}

// NotShown returns the error of a call whose result a marshaler has refused; nil for nil.
func NotShown(err error) error {
	if err == nil {
		return nil
	}
	return &quorate.Error{Code: quorate.CodeInternal, OutcomeUnknown: true, Message: "the call succeeded, but its result cannot be shown: " + err.Error()}
}

// WithTypes notes the Go type of each result that the APIs show by marshaling methods, and returns the replies. A
// result arrives without its type from another node or from the cache of replies. Each Executor applies it.
// It also unpacks the results for the callers that have not asked for them packed.
func WithTypes(s *quorate.Service, calls []quorate.Call, replies []quorate.Reply) []quorate.Reply {
	for i := range min(len(calls), len(replies)) {
		unpack(&calls[i], &replies[i])
	}
	if !bridge.Service(s).Info().OwnResults {
		return replies
	}
	for i := range min(len(calls), len(replies)) {
		call := calls[i] // Lookup may change it
		if op, ok := bridge.Lookup(s, &call); ok && replies[i].Err == nil {
			replies[i].Value = typed(s, op, bridge.Raw(&call).Args, replies[i].Value)
		}
	}
	return replies
}

// unpack builds the tree of a result, unless the caller needs none.
func unpack(call *quorate.Call, reply *quorate.Reply) {
	if !bridge.Raw(call).Packed {
		reply.Value = packed.Unpack(reply.Value)
	}
}

// typed is WithTypes for one result.
func typed(s *quorate.Service, op *quorate.Operation, list [][]byte, result quorate.Value) quorate.Value {
	if op.Name() != args.TxnName {
		return bridge.Operation(op).Signature().Typed(result)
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
	changed := false
	for i, call := range calls {
		name, database := core.SplitName(call.Name)
		inner, ok := bridge.OperationIn(s, name, database)
		if part := &ran.Results[i]; ok && part.Code == "" && bridge.Operation(inner).Signature().NeedsTypeFor(part.Value) {
			part.Value, changed = bridge.Operation(inner).Signature().Typed(part.Value), true
		}
	}
	if !changed {
		return result
	}
	return ran.Value().As(reflect.TypeFor[quorate.Value]())
}
