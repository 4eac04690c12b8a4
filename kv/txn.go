package kv

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/values"
)

// Txn runs commands and queries of this package as one transaction: Then if all conditions hold,
// otherwise Else. The first error undoes all of them and is the error of the transaction.
//
// A Txn is a command even if it has only queries, so it takes a log entry. MGet and Scan read several keys at one revision
// without one. With a lease.Held as its condition, a Txn writes only for the holder of a lock.
//
// Txn is intended for clients. A program that runs a node can use Node.Update.
type Txn struct {
	If   []Condition
	Then []any // such as a Put or a Get
	Else []any
	// If Each is true, a failed operation is undone alone and the transaction continues. The error is
	// in the results.
	Each bool
}

// Condition is a query of this package and its expected answer: either Equals or Fails is set.
type Condition struct {
	Query  any          // such as a Get or a Version
	Equals any          // the result, such as "ann", 7 or a quorate.Value
	Fails  quorate.Code // the code of the error, such as quorate.CodeNotFound
}

// TxnResult is the result of a Txn.
type TxnResult struct {
	Held    bool            // all conditions held, so Then ran
	Results []quorate.Reply // of the operations in Then or Else, in their order
}

// Do runs the transaction as quorate.Do runs a command: it is retried until ctx ends, and
// takes effect once.
func (t Txn) Do(ctx context.Context, on quorate.Executor, options ...quorate.Option) (TxnResult, error) {
	call, err := t.call(on.Service(), options)
	if err != nil {
		return TxnResult{}, err
	}
	call.Caller = cmp.Or(call.Caller, quorate.CallerOf(ctx))
	replies := on.Execute(ctx, []quorate.Call{call})
	if len(replies) != 1 {
		return TxnResult{}, &quorate.Error{Code: quorate.CodeInternal, OutcomeUnknown: true, Message: "the executor did not answer"}
	}
	if revision := bridge.Raw(&call).Revision; revision != nil {
		*revision = replies[0].Revision
	}
	return readTxnResult(replies[0])
}

func (t Txn) call(s *quorate.Service, options []quorate.Option) (quorate.Call, error) {
	if t.hasOwnTypes(s) {
		return t.encodedCall(s, options)
	}
	// Stored(v0.6.0): the fingerprint of a cached reply is of the arguments that this JSON gives, so a retry needs the same.
	args, err := t.args(s, options)
	if errors.Is(err, errGuessed) {
		return t.encodedCall(s, options)
	}
	if err != nil {
		return quorate.Call{}, err
	}
	return s.ParseCall("TXN", args, options...)
}

// args returns the JSON object that the operation TXN takes, such as
//
//	{"if":[{"get":{"key":"a"},"equals":1}],"then":[{"put":{"key":"a","value":2}}],"else":[],"each":false}
func (t Txn) args(s *quorate.Service, options []quorate.Option) ([]byte, error) {
	var with quorate.Call
	for _, option := range options {
		option(&with)
	}
	queries := make([]any, len(t.If))
	for i, c := range t.If {
		queries[i] = c.Query
	}
	conditions, errIf := named(s, "if", queries, with.ID, false)
	then, errThen := named(s, "then", t.Then, with.ID, t.Each)
	otherwise, errElse := named(s, "else", t.Else, with.ID, t.Each)
	if err := cmp.Or(errIf, errThen, errElse); err != nil {
		return nil, err
	}
	for i, c := range t.If {
		if c.Equals != nil {
			want, err := values.Of(c.Equals)
			if err != nil {
				return nil, quorate.Errorf(quorate.CodeInvalid, "if[%d]: %v", i, err)
			}
			conditions[i]["equals"] = want
		}
		if c.Fails != "" {
			conditions[i]["fails"] = c.Fails
		}
	}
	return json.Marshal(map[string]any{"if": conditions, "then": then, "else": otherwise, "each": t.Each})
}

// errGuessed means that the service cannot encode an operation. In JSON, its name could select another one.
var errGuessed = errors.New("the operation has no JSON form")

// named returns operations as objects such as {"get":{"key":"a"}}. A nil option is null, which
// means that it is absent. The operations that the service refuses are kept if they can fail alone, or if
// the transaction has an id and so may be a retry: the Executor decides.
func named(s *quorate.Service, list string, operations []any, id quorate.CallID, each bool) ([]map[string]any, error) {
	objects := make([]map[string]any, len(operations))
	for i, operation := range operations {
		call, err := s.Call(operation, quorate.Once(id))
		if err != nil && (id == "" && !each || call.Name == "") {
			return nil, fmt.Errorf("%s[%d]: %w", list, i, err)
		}
		if bridge.Raw(&call).Guessed {
			return nil, errGuessed
		}
		args, err := values.Of(operation)
		if err != nil {
			return nil, fmt.Errorf("%s[%d]: %w", list, i, err)
		}
		objects[i] = map[string]any{strings.ToLower(call.Name): args}
	}
	return objects, nil
}

func readTxnResult(reply quorate.Reply) (TxnResult, error) {
	if reply.Err != nil {
		return TxnResult{}, reply.Err
	}
	result := TxnResult{Held: reply.Value.Field("held").Bool()}
	for _, r := range reply.Value.Field("results").List() {
		one := quorate.Reply{Value: r.Field("value"), Revision: reply.Revision}
		if code := r.Field("code").Text(); code != "" {
			one.Err = &quorate.Error{Code: quorate.Code(code), Message: r.Field("error").Text(), Value: one.Value}
			one.Value = quorate.Value{}
		}
		result.Results = append(result.Results, one)
	}
	return result, nil
}
