package quorate

import (
	"context"
	"errors"
	"reflect"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/gotype"
)

// Package core cannot import the types of this package, so it gets them, and the few functions that need them, as hooks.
func init() {
	core.Hooks.NewError = newError
	core.Hooks.ErrorOf = func(err error) (core.ErrorFields, error) {
		if e, ok := errors.AsType[*Error](err); ok && e != nil {
			return e.fields(), e
		}
		return core.ErrorFields{}, nil
	}
	core.Hooks.Coded = func(code string, formatted error) error { return withCode(Code(code), formatted) }
	core.Hooks.Flatten = func(err error, code string) core.ErrorFields {
		flat := flatten(err, Code(code))
		return flat.fields()
	}
	core.Hooks.NewTx = func() (any, *core.Handle) {
		tx := new(Tx)
		return tx, tx.handle()
	}
	core.Hooks.HandleOf = func(reader any) *core.Handle { return reader.(Reader).handle() }
	core.Hooks.ExecutorOf = func(on any) core.Executor { return executorAdapter{on.(Executor)} }
	core.Hooks.NewPart = func(impl core.Part) any { return part{impl} }
	core.Hooks.PartOf = func(public any) core.Part { return public.(Part).corePart() }
	core.Hooks.RowRef = reflect.TypeFor[RowRef]()
	gotype.Hooks.Page = reflect.TypeFor[Page[int, int]]()
}

func newError(f core.ErrorFields) error {
	return &Error{
		Code: Code(f.Code), Message: f.Message, Field: f.Field, Value: f.Value, OutcomeUnknown: f.OutcomeUnknown,
		cause: f.Cause, wraps: f.Wraps,
	}
}

// fields is the inverse of newError.
func (e *Error) fields() core.ErrorFields {
	return core.ErrorFields{
		Code: string(e.Code), Message: e.Message, Field: e.Field, Value: e.Value, OutcomeUnknown: e.OutcomeUnknown,
		Cause: e.cause, Wraps: e.wraps,
	}
}

// executorAdapter implements core.Executor.
type executorAdapter struct{ on Executor }

func (e executorAdapter) Service() *core.Service { return e.on.Service().core() }

func (e executorAdapter) Run(ctx context.Context, inner core.Call, result any) error {
	call := Call{Name: inner.Op.Name(), Caller: CallerOf(ctx)}
	*call.core() = inner
	return execute(ctx, e.on, []Call{call}, result)
}
