package quorate

import (
	"reflect"
	"strings"

	"github.com/quorate/quorate/internal/args"
)

// A command with an id that is refused may be the retry of one that was applied: under an earlier
// release, or when its Validate still accepted it. Only an Executor can find out. So the call carries
// its error there, in engine.Raw.Refusal, and is answered with its cached reply or else with that error.

// refuse returns the results of Service.Call for a call that cannot be executed. The error is nil if the
// call may be a retry.
func refuse(call Call, err error) (Call, error) {
	call.raw.Refusal = err
	if call.ID != "" && len(call.ID) <= CallIDBytesMax && (call.op == nil || call.op.writes) {
		return call, nil
	}
	return call, err
}

// refuseGuessed is refuse for a call that this release cannot encode. The name and the arguments are a
// guess at those of another release. The operation may be nil.
func refuseGuessed(op *Operation, name string, guess [][]byte, options []Option, err error) (Call, error) {
	call := Call{Name: strings.ToUpper(name), op: op}
	call.raw.Args, call.raw.Guessed = guess, true
	for _, option := range options {
		option(&call)
	}
	if call.ID == "" {
		return Call{}, err
	}
	return refuse(call, err)
}

// refuseType is refuse for a command or query that the service does not have.
func refuseType(operation reflect.Value, options []Option, err error) (Call, error) {
	var guess [][]byte
	if codec, err := args.CodecOf(operation.Type()); err == nil {
		guess, _ = codec.FromStruct(operation) // without them, the guess is only worse
	}
	return refuseGuessed(nil, operation.Type().Name(), guess, options, err)
}

// refuseJSON is refuse for arguments in JSON that the service does not accept. The operation may be nil.
func refuseJSON(op *Operation, name string, body []byte, options []Option, err error) (Call, error) {
	var known []args.Argument
	if op != nil {
		known = op.signature.Arguments()
	}
	guess, ok := args.GuessFromJSON(known, body)
	if !ok {
		return Call{}, err
	}
	return refuseGuessed(op, name, guess, options, err)
}
