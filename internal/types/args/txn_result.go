package args

import (
	"bytes"
	"fmt"

	"github.com/quorate/quorate/values"
)

// TxnResult is the result of a transaction.
type TxnResult struct {
	Held    bool       // all conditions were met, so Then has run
	Results []TxnReply // of the calls that have run
}

// TxnReply is the result or the error of one call in a transaction.
type TxnReply struct {
	Value   values.Value // the result, or the value of the error
	Code    string       // of the error; empty if there is none
	Message string       // of the error
}

// Value returns the result as TXN returns it.
func (r TxnResult) Value() values.Value {
	list := make([]values.Value, len(r.Results))
	for i, reply := range r.Results {
		if reply.Code == "" {
			list[i] = values.Map(values.Bytes("value"), reply.Value)
			continue
		}
		pairs := []values.Value{
			values.Bytes("error"), values.Bytes(reply.Message),
			values.Bytes("code"), values.Bytes(reply.Code),
		}
		if reply.Value.Kind() != values.KindNone {
			pairs = append(pairs, values.Bytes("value"), reply.Value)
		}
		list[i] = values.Map(pairs...)
	}
	return values.Map(values.Bytes("held"), values.Bool(r.Held), values.Bytes("results"), values.List(list...))
}

// TxnResultOf returns the result that TXN has returned as v.
func TxnResultOf(v values.Value) (TxnResult, error) {
	r := TxnResult{Held: v.Field("held").Bool()}
	results := v.Field("results")
	if v.Kind() != values.KindMap || results.Kind() != values.KindList {
		return r, fmt.Errorf("a result of kind %s is not a transaction result", v.Kind())
	}
	for _, element := range results.List() {
		r.Results = append(r.Results, TxnReply{
			Value: element.Field("value"), Code: element.Field("code").Text(), Message: element.Field("error").Text(),
		})
	}
	return r, nil
}

// Met reports whether a result is the one that the condition expects. They are compared as JSON,
// where a number has no type: 1 and 1e0 are equal to the integer 1, and to the float 1 too.
// Both have the exact form, as in every release: see values.Of.
func (c Condition) Met(result values.Value) (bool, error) { return equalJSON(result, c.Equals) }

func equalJSON(result, want values.Value) (bool, error) {
	if f, ok := asFloat(want); ok && result.Kind() == values.KindFloat {
		return result.Float() == f, nil
	}
	if result.Kind() == values.KindList && want.Kind() == values.KindList {
		return equalLists(result.List(), want.List())
	}
	left, err := result.AppendJSON(nil)
	if err != nil {
		return false, err
	}
	right, err := want.AppendJSON(nil)
	return bytes.Equal(left, right), err
}

func equalLists(result, want []values.Value) (bool, error) {
	if len(result) != len(want) {
		return false, nil
	}
	for i := range result {
		if equal, err := equalJSON(result[i], want[i]); !equal || err != nil {
			return false, err
		}
	}
	return true, nil
}

// asFloat returns the float nearest to a number.
func asFloat(v values.Value) (f float64, ok bool) {
	switch v.Kind() {
	case values.KindInt:
		return float64(v.Int()), true
	case values.KindUint:
		return float64(v.Uint()), true
	case values.KindFloat:
		return v.Float(), true
	}
	return 0, false
}
