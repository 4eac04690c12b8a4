package quorate

import (
	"context"
	"errors"
)

// Package core cannot import the types of this package, so it gets the few functions that need them.
func init() {
	coreHooks.NewError = newError
	coreHooks.ErrorOf = func(err error) (coreErrorFields, error) {
		if e, ok := errors.AsType[*Error](err); ok && e != nil {
			return e.fields(), e
		}
		return coreErrorFields{}, nil
	}
	coreHooks.Coded = func(code string, formatted error) error { return withCode(Code(code), formatted) }
	coreHooks.Flatten = func(err error, code string) coreErrorFields {
		flat := flatten(err, Code(code))
		return flat.fields()
	}
	coreHooks.NewTx = func() (any, *coreHandle) {
		tx := new(Tx)
		return tx, tx.core()
	}
	coreHooks.HandleOf = func(reader any) *coreHandle { return reader.(Reader).core() }
	coreHooks.ExecutorOf = func(on any) coreExecutor { return executorAdapter{on.(Executor)} }
}

func newError(f coreErrorFields) error {
	return &Error{
		Code: Code(f.Code), Message: f.Message, Field: f.Field, Value: f.Value, OutcomeUnknown: f.OutcomeUnknown,
		Outcome: Outcome(f.Outcome), Leader: f.Leader, cause: f.Cause, wraps: f.Wraps, original: f.Original,
	}
}

// fields is the inverse of newError.
func (e *Error) fields() coreErrorFields {
	return coreErrorFields{
		Code: string(e.Code), Message: e.Message, Field: e.Field, Value: e.Value, OutcomeUnknown: e.OutcomeUnknown,
		Outcome: uint8(e.Outcome), Leader: e.Leader, Cause: e.cause, Wraps: e.wraps, Original: e.original,
	}
}

// executorAdapter implements coreExecutor.
type executorAdapter struct{ on Executor }

func (e executorAdapter) Service() *coreService { return e.on.Service().core() }

func (e executorAdapter) Run(ctx context.Context, inner coreCall, result any) error {
	call := Call{Name: inner.Op.Name(), Caller: CallerOf(ctx)}
	*call.core() = inner
	return execute(ctx, e.on, call, result)
}
