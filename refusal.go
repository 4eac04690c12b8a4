package quorate

import (
	"reflect"
	"strings"

	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/args"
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

// refuseGuessed is refuse for a call that this release cannot encode. The name, and the arguments that guess
// returns, are probably those of another release. guess returns false if no release accepts the call. It may be
// nil, and so may the operation.
func refuseGuessed(op *Operation, name string, guess func() ([][]byte, bool), options []Option, err error) (Call, error) {
	call := Call{op: op}
	call.Name, call.raw.Database = engine.SplitName(strings.ToUpper(name))
	for _, option := range options {
		option(&call)
	}
	possible := call.ID != ""
	call.raw.Args = args.NoGuess()
	if possible && guess != nil {
		call.raw.Args, possible = guess()
	}
	if !possible {
		return Call{}, err
	}
	call.raw.Guessed = true
	return refuse(call, err)
}

// refuseType is refuse for a command or query that the service does not have.
func refuseType(operation reflect.Value, options []Option, err error) (Call, error) {
	return refuseGuessed(nil, operation.Type().Name(), func() ([][]byte, bool) {
		codec, err := args.CodecOf(operation.Type())
		if err != nil {
			return nil, false
		}
		list, err := codec.FromStruct(operation)
		return list, err == nil
	}, options, err)
}

// refuseJSON is refuse for arguments in JSON that the service does not accept. The operation may be nil.
func refuseJSON(op *Operation, name string, body []byte, options []Option, err error) (Call, error) {
	return refuseGuessed(op, name, func() ([][]byte, bool) {
		if op == nil {
			return args.GuessFromJSON(nil, body)
		}
		return args.GuessFromJSON(op.info.Signature.Arguments(), body)
	}, options, err)
}
