package usercode

import (
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/packed"
)

// This file guards the user code that runs before and after an operation. In all its functions, the guard may be nil.

// covers reports whether an operation, which may be nil, has user code in some places.
func (g *Guard) covers(op *quorate.Operation, places core.UserCode) bool {
	return g != nil && op != nil && bridge.Operation(op).Info().UserCode&places != 0
}

// Validate checks the calls whose check runs user code, and returns the calls with those marked as checked or refused. It
// does not modify its argument. The calls keep their decoded arguments as far as the budget allows, which may be nil.
func (g *Guard) Validate(s *quorate.Service, calls []quorate.Call, budget *args.Budget) []quorate.Call {
	for i := range calls {
		if g.unchecked(s, &calls[i]) != nil {
			checked := slices.Clone(calls)
			g.validate(s, checked[i:], budget)
			return checked
		}
	}
	return calls
}

// unchecked returns the operation of a call that Validate has to check, or nil.
func (g *Guard) unchecked(s *quorate.Service, call *quorate.Call) *quorate.Operation {
	if raw := bridge.Raw(call); raw.Checked || raw.Refusal != nil {
		return nil
	}
	if op, _ := bridge.Lookup(s, call); g.covers(op, core.InCheck) {
		return op
	}
	return nil
}

func (g *Guard) validate(s *quorate.Service, calls []quorate.Call, budget *args.Budget) {
	for len(calls) > 0 {
		run := new(Run)
		err := g.Supervise(run, func() {
			for ; len(calls) > 0; calls = calls[1:] {
				g.check(run, s, &calls[0], budget)
			}
		}, nil)
		if err != nil {
			bridge.Raw(&calls[0]).Refusal = err
		}
	}
}

func (g *Guard) check(run *Run, s *quorate.Service, call *quorate.Call, budget *args.Budget) {
	op := g.unchecked(s, call)
	if op == nil {
		return
	}
	var decoded *args.Decoded
	err := g.Admit(op, call)
	if err == nil {
		own := *call
		run.Enter(call)
		_, decoded, err = bridge.CheckAndDecode(s, own)
		run.Leave()
	}
	if err != nil {
		g.Failed(InfoOf(call), err)
		bridge.Raw(call).Refusal = err
		return
	}
	bridge.Bind(op, call)
	bridge.Raw(call).Checked = true
	bridge.Raw(call).Decoded = budget.Keep(decoded) // not before Leave: nobody would drop it for an abandoned call
}

// ArgsFromJSON is callargs.FromJSON for a call.
func (g *Guard) ArgsFromJSON(op *quorate.Operation, call *quorate.Call, body []byte) ([][]byte, error) {
	return FromJSON(g, op, call, body, func(body []byte) ([][]byte, error) { return callargs.FromJSON(op, body) })
}

// FromJSON guards a function that reads the arguments of a call from a body.
func FromJSON[T any](g *Guard, op *quorate.Operation, call *quorate.Call, body []byte, read func(body []byte) (T, error)) (T, error) {
	if !g.covers(op, core.InArguments) {
		return read(body)
	}
	return parse(g, op, *call, [][]byte{body}, func(input [][]byte) (T, error) { return read(input[0]) })
}

// ArgsFromText is callargs.FromText for a call.
func (g *Guard) ArgsFromText(op *quorate.Operation, call *quorate.Call, text [][]byte) ([][]byte, error) {
	if !g.covers(op, core.InArguments) {
		return callargs.FromText(op, text)
	}
	return parse(g, op, *call, text, func(input [][]byte) ([][]byte, error) { return callargs.FromText(op, input) })
}

func parse[T any](g *Guard, op *quorate.Operation, call quorate.Call, input [][]byte, read func([][]byte) (T, error)) (T, error) {
	own := make([][]byte, len(input)) // the server reuses its buffers while an abandoned call continues
	for i := range input {
		own[i] = slices.Clone(input[i])
	}
	bridge.Raw(&call).Args = own
	if err := g.Admit(op, &call); err != nil {
		var zero T
		return zero, err
	}
	return convert(g, call, func() (T, error) { return read(own) })
}

// Shown is callreply.Shown for the result of a call. The operation may be nil.
func (g *Guard) Shown(op *quorate.Operation, call *quorate.Call, result quorate.Value) (quorate.Value, error) {
	if !g.covers(op, core.InResult) {
		return callreply.Shown(result)
	}
	shown, err := convert(g, *call, func() (quorate.Value, error) { return packed.Shown(result) })
	if quorate.CodeOf(err) == quorate.CodeTooSlow {
		return shown, &quorate.Error{Code: quorate.CodeTooSlow, OutcomeUnknown: op.Writes(), Message: "the call succeeded, but a marshaler of its result took too long"}
	}
	return shown, callreply.NotShown(err)
}

// convert supervises a single function.
func convert[T any](g *Guard, call quorate.Call, fn func() (T, error)) (T, error) {
	var run Run
	var zero, result T
	var failed error
	err := g.Supervise(&run, func() {
		run.Enter(&call)
		result, failed = fn()
		run.Leave()
	}, nil)
	if err != nil {
		return zero, err
	}
	g.Failed(InfoOf(&call), failed)
	return result, failed
}
