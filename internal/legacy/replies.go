package legacy

import (
	"reflect"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/values"
)

// Legacy(v0.1.0): this file gives replies the form that the clients of that release expect.

// Leader returns the field leader of an error of release v0.1.0: the peer address of the leader,
// if the node could not serve the call and another node leads. Otherwise it returns "".
func Leader(member nodeinfo.Member, reply quorate.Reply) string {
	if reply.Revision > 0 || quorate.CodeOf(reply.Err) != quorate.CodeUnavailable {
		return ""
	}
	return member.OtherLeader()
}

// Result returns the result of a call as release v0.1.0 has it, where a time.Duration is a
// number of nanoseconds. The call has today's form.
func Result(service *quorate.Service, call *quorate.Call, result quorate.Value) quorate.Value {
	op, ok := bridge.Lookup(service, call)
	if !ok {
		return result
	}
	if op.Name() != args.TxnName {
		return withNanoseconds(result, bridge.Operation(op).Signature().Result)
	}
	txn, err := args.DecodeTxn(bridge.Raw(call).Args)
	ran, bad := args.TxnResultOf(result)
	calls := txn.Else
	if ran.Held {
		calls = txn.Then
	}
	if err != nil || bad != nil || len(calls) != len(ran.Results) {
		return result
	}
	for i, r := range ran.Results {
		if r.Code == "" {
			nested := bridge.Wire{Name: calls[i].Name, Args: calls[i].Args}.Call()
			ran.Results[i].Value = Result(service, &nested, r.Value)
		}
	}
	return ran.Value()
}

// withNanoseconds returns a value in which an integer replaces each string that its schema calls a duration.
func withNanoseconds(v quorate.Value, schema args.Schema) quorate.Value {
	switch v.Kind() {
	case values.KindBytes:
		pattern := schema.Keyword("pattern")
		if pattern == nil || pattern != args.ResultSchema(reflect.TypeFor[time.Duration]()).Keyword("pattern") {
			return v
		}
		if d, err := time.ParseDuration(v.Text()); err == nil {
			return values.Int(int64(d))
		}
	case values.KindList:
		items, _ := schema.Keyword("items").(args.Schema)
		list := slices.Clone(v.List())
		for i := range list {
			list[i] = withNanoseconds(list[i], items)
		}
		return values.List(list...)
	case values.KindMap:
		properties, _ := schema.Keyword("properties").(args.Schema)
		pairs := slices.Clone(v.List())
		for i := 0; i+1 < len(pairs); i += 2 {
			field, ok := properties.Keyword(pairs[i].Text()).(args.Schema)
			if !ok {
				field, _ = schema.Keyword("additionalProperties").(args.Schema)
			}
			pairs[i+1] = withNanoseconds(pairs[i+1], field)
		}
		return values.Map(pairs...)
	}
	return v
}
