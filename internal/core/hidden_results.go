package core

import (
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/values"
)

// A hidden field is tagged json:"-" quorate:"store". All code in the process of a node has it, so replies keep it in the cache and
// between nodes. It ends where a value is written for a client: JSON and the Redis protocol write only what is Visible, and the
// frames of the Go client pass through callreply.ForClient. This file says which calls are concerned.

// Hiding is a set of the ways in which operations use hidden fields.
type Hiding uint8

const (
	// ReturnsHidden means that the result may have hidden fields.
	ReturnsHidden Hiding = 1 << iota
	// MarshalsHidden means that the JSON of the result may depend on them.
	MarshalsHidden
	// TakesHidden means that the arguments have hidden fields.
	TakesHidden
)

// hidingOf returns how an operation with the given types uses hidden fields.
func hidingOf(kind, result reflect.Type) (hiding Hiding) {
	// A Value of a built-in operation is from an argument or a row, and neither keeps a hidden field.
	if gotype.HasHidden(result) || !isBuiltIn(kind) && gotype.HasValue(result) {
		hiding |= ReturnsHidden
	}
	if gotype.MarshalsHidden(result) {
		hiding |= MarshalsHidden
	}
	if gotype.DeclaresHidden(kind) {
		hiding |= TakesHidden
	}
	return hiding
}

// parts returns a call, or the calls in it if it is a transaction.
func (c *Call) parts(name string) []args.Call {
	if name != args.TxnName {
		return []args.Call{c.InTxn(name)}
	}
	t, _ := args.DecodeTxn(c.Raw.Args) // a malformed one is refused later
	return allCalls(t)
}

// Hides reports whether a call with a name uses hidden fields in one of some ways. The service may be nil.
func (s *Service) Hides(ways Hiding, name string, call *Call) bool {
	return s.Info().hiding&ways != 0 && slices.ContainsFunc(call.parts(name), func(part args.Call) bool {
		op := s.Qualified(part.Name)
		return op != nil && op.hiding&ways != 0
	})
}

// refuseHiddenArgs returns an error if a client in another process sets a hidden field.
func (s *Service) refuseHiddenArgs(name string, call *Call) error {
	if !call.Raw.Remote || s.info.hiding&TakesHidden == 0 {
		return nil
	}
	for _, part := range call.parts(name) {
		if op := s.Qualified(part.Name); op != nil && op.hiding&TakesHidden != 0 {
			if err := op.info.Signature.Codec.(*args.StructCodec).RefuseHidden(part.Args); err != nil {
				return ArgsError(err)
			}
		}
	}
	return nil
}

// LacksHidden reports whether hidden fields have been removed from the result of a call.
//
// Stored(v0.7.0): that release has cached its replies without them.
func (s *Service) LacksHidden(name string, call *Call, result values.Value) bool {
	if name != args.TxnName {
		op := s.Lookup(name, call)
		return op != nil && lacksHidden(op.result, result)
	}
	t, _ := args.DecodeTxn(call.Raw.Args) // the call has run, so both are valid
	ran, _ := args.TxnResultOf(result)
	calls := t.Else
	if ran.Held {
		calls = t.Then
	}
	for i := range min(len(calls), len(ran.Results)) {
		op, reply := s.Qualified(calls[i].Name), ran.Results[i]
		if op != nil && reply.Code == "" && lacksHidden(op.result, reply.Value) {
			return true
		}
	}
	return false
}

// lacksHidden is LacksHidden for a value of a type. values.Of gives a struct its hidden entry even if those fields are zero.
func lacksHidden(t reflect.Type, v values.Value) bool {
	if t == nil || v.Kind() < values.KindList || !gotype.HasHidden(t) {
		return false
	}
	switch own := gotype.Of(t); own.Class {
	case gotype.Adapted:
		return lacksHidden(own.Adapter.Stored, v)
	case gotype.Pointer:
		return lacksHidden(t.Elem(), v)
	case gotype.Struct:
		lacks := len(own.Hidden) > 0 && len(v.Visible()) == len(v.List())
		for _, f := range own.Shown {
			lacks = lacks || lacksHidden(f.Type, v.Field(f.JSON))
		}
		return lacks
	}
	return slices.ContainsFunc(v.List(), func(element values.Value) bool { return lacksHidden(t.Elem(), element) })
}
