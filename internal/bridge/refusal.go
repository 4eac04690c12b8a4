package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/args"
)

// Recallable reports whether a call that is refused may be the retry of a command with a cached reply.
func Recallable(s *quorate.Service, call *quorate.Call) bool {
	if call.ID == "" || len(call.ID) > quorate.CallIDBytesMax || len(call.Name) > engine.NameBytesMax || len(call.Caller) > engine.CallerBytesMax {
		return false
	}
	if s == nil {
		return true
	}
	op, known := Lookup(s, call)
	return !known || op.Writes()
}

// RefuseGuessed makes a call one that this release cannot encode: see engine.Raw.Guessed.
func RefuseGuessed(call *quorate.Call, guess [][]byte, refusal error) {
	raw := Raw(call)
	raw.Args, raw.Guessed, raw.Refusal = guess, true, refusal
}

// RefuseJSON is RefuseGuessed for arguments in JSON. It does nothing if no release accepts them. The operation
// may be nil.
func RefuseJSON(call *quorate.Call, op *quorate.Operation, body []byte, refusal error) {
	var known []args.Argument
	if op != nil {
		known = Signature(op).Arguments()
	}
	if guess, ok := args.GuessFromJSON(known, body); ok {
		RefuseGuessed(call, guess, refusal)
	}
}

// NeverApplied reports whether the reply to a refused call leaves it at that refusal: it is no cached reply,
// and there is none.
func NeverApplied(reply quorate.Reply) bool {
	return reply.Err != nil && reply.Revision == 0 && !OutcomeUnknown(reply.Err)
}
