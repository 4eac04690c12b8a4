// Package callargs builds the arguments of calls from JSON and from typed text, and builds and reads transactions. It gives the
// errors of package args their codes.
package callargs

import (
	"reflect"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/values"
)

// Types of package args, for packages whose variables are called args.
type (
	// Argument describes one argument of an operation.
	Argument = args.Argument
	// Txn is the arguments of a transaction.
	Txn = args.Txn
	// Condition is a query in a transaction, and its expected result or error.
	Condition = args.Condition
)

// CountMax bounds the arguments of one call, and the elements inside one argument.
const CountMax = args.CountMax

// JSONBytesMax bounds the JSON of one call, for each MiB of the size limit. In the longest spelling, arguments are in base64 and each character of that
// is an escape of six bytes, which makes 8 MiB. Another MiB is for names and white space.
const JSONBytesMax = 9 << 20

const _ = uint(JSONBytesMax - (quorate.ArgsBytesMax+2)/3*4*len(`\u0041`) - 512<<10)

// FromJSON returns the arguments in a JSON object whose fields are those of the operation.
func FromJSON(op *quorate.Operation, body []byte) ([][]byte, error) {
	list, err := bridge.Operation(op).Signature().FromJSON(op.Name(), body)
	return list, core.ArgsError(err)
}

// FromText returns the arguments that a person typed, by position; nil is one that was left
// out.
func FromText(op *quorate.Operation, text [][]byte) ([][]byte, error) {
	list, err := bridge.Operation(op).Signature().FromText(op.Name(), text)
	return list, core.ArgsError(err)
}

// Read sets the fields of a command or query, to which operation points, from a JSON object.
func Read(operation any, body []byte) error {
	v := reflect.ValueOf(operation)
	if v.Kind() != reflect.Pointer || v.IsNil() || v.Elem().Kind() != reflect.Struct {
		return quorate.Errorf(quorate.CodeInternal, "the target of the arguments must be a pointer to a command or query, not a %T", operation)
	}
	codec, err := args.CodecOf(v.Type().Elem())
	if err != nil {
		return quorate.Errorf(quorate.CodeInternal, "%v", err)
	}
	// A field that was set to false, 0 or "" cannot be told from one that was not set, and the body would replace it. So a
	// program that sets fields first is refused whenever that shows.
	if name := codec.FirstSet(v.Elem()); name != "" {
		return quorate.Errorf(quorate.CodeInternal, "field %s of %s is set before ReadArgs, where the body could replace it: "+
			"declare the route with httpapi.Handle, or set the field after ReadArgs and give it a default", name, v.Type().Elem())
	}
	return core.ArgsError(codec.ReadJSON(v.Elem(), body))
}

// InTxn returns a call as a part of a transaction.
func InTxn(call quorate.Call) args.Call { return bridge.Call(&call).InTxn(call.Name) }

// TxnCall returns the call that runs a transaction.
func TxnCall(txn Txn) (quorate.Call, error) {
	list, err := txn.Encode()
	return bridge.Wire{Name: args.TxnName, Args: list}.Call(), err
}

// FittingTxnCall is TxnCall, but writes the text of each script only once if the call would otherwise be over the size limit.
//
// Mixed(v0.7.0): that release cannot decode the shorter form, so all transactions that it accepts keep their form.
func FittingTxnCall(service *quorate.Service, txn Txn) (quorate.Call, error) {
	call, err := TxnCall(txn)
	if err != nil || bridge.Raw(&call).ArgsBytes() <= service.SizeLimit() {
		return call, err
	}
	txn.MarkRepeats(func(nested args.Call) bool { return bridge.Service(service).Qualified(nested.Name).RunsScripts() })
	return TxnCall(txn)
}

// AckCall returns a call that only acknowledges replies in the session of its id: an empty transaction,
// which every service has.
func AckCall(id string, ackedBelow uint64) quorate.Call {
	call, err := TxnCall(Txn{})
	invariant.Must(err == nil, "an empty transaction is a call")
	call.ID = quorate.CallID(id)
	bridge.Raw(&call).AckedBelow = ackedBelow
	return call
}

// TxnResult is the result of a transaction.
type TxnResult struct {
	Held    bool            // all conditions were met, so Then has run
	Results []quorate.Reply // of the calls that have run: a Value or an Err
}

// ReadTxn returns the result of a transaction from the value of its reply.
func ReadTxn(v quorate.Value) (TxnResult, error) {
	result, err := args.TxnResultOf(v)
	replies := make([]quorate.Reply, len(result.Results))
	for i, r := range result.Results {
		if replies[i].Value = r.Value; r.Code != "" {
			replies[i] = quorate.Reply{Err: &quorate.Error{Code: quorate.Code(r.Code), Message: r.Message, Value: r.Value}}
		}
	}
	return TxnResult{result.Held, replies}, err
}

// JSONFromText returns the JSON object for arguments that a person typed, as FromJSON accepts
// it. It does not check them.
func JSONFromText(op *quorate.Operation, text []string) []byte {
	arguments := bridge.Operation(op).Signature().Arguments()
	if arguments == nil { // a transaction is typed as JSON
		return []byte(strings.Join(text, " "))
	}
	object := []byte{'{'}
	for i, a := range arguments[:min(len(arguments), len(text))] {
		if i > 0 {
			object = append(object, ',')
		}
		object = append(appendQuoted(object, a.Name), ':')
		if !a.List {
			object = args.AppendTextJSON(object, a.Type, a.Quoted, text[i])
			continue
		}
		object = append(object, '[')
		for k, element := range text[i:] {
			if k > 0 {
				object = append(object, ',')
			}
			object = args.AppendTextJSON(object, a.Type, false, element)
		}
		object = append(object, ']')
	}
	return append(object, '}')
}

func appendQuoted(dst []byte, text string) []byte {
	dst, _ = values.Bytes(text).AppendJSON(dst) // every string has a form in JSON
	return dst
}

// RefuseGuessed makes a call one that this release cannot encode: see core.Raw.Guessed.
func RefuseGuessed(call *quorate.Call, guess [][]byte, refusal error) {
	raw := bridge.Raw(call)
	raw.Args, raw.Guessed, raw.Refusal = guess, true, refusal
}

// RefuseJSON is RefuseGuessed for arguments in JSON. It does nothing if no release accepts them. The operation
// may be nil.
func RefuseJSON(call *quorate.Call, op *quorate.Operation, body []byte, refusal error) {
	var known []args.Argument
	if op != nil {
		known = bridge.Operation(op).Signature().Arguments()
	}
	if guess, ok := args.GuessFromJSON(known, body); ok {
		RefuseGuessed(call, guess, refusal)
	}
}
