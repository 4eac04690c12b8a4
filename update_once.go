package quorate

import (
	"context"
	"errors"
	"reflect"

	"github.com/quorate/quorate/internal/engine"
)

// UpdateOnce is DB.Update with an id and a result. Like a command with Once, it can be retried safely, through any node
// and from another process: for at least an hour, calls with the same id take effect once, and return the
// result or error of the first call.
//
//	ticket, err := quorate.UpdateOnce(ctx, n, id, func(tx *quorate.Tx) (int64, error) {
//		return next.Add(tx, "visa", 1), nil
//	})
//
// A retry may skip fn, or run it and discard the run. Use only the returned result, not variables that fn has set. The
// result and the error are treated like a command's: see Once for the size limit, and test the error with errors.Is.
//
// A function has no arguments to compare, so if the same user passes a different function with the same id,
// that call also gets the first reply. With an empty id, each call takes effect.
//
// The argument on must be a node, a DB from package quoratetest, or a wrapper that passes the context to either.
func UpdateOnce[R any](ctx context.Context, on DB, id CallID, fn func(tx *Tx) (R, error)) (R, error) {
	var zero, result R
	err := updateOnce(ctx, on, id, &result, func(tx *Tx) (Value, error) {
		produced, err := fn(tx)
		if err != nil {
			return Value{}, err
		}
		return valueFrom(produced)
	})
	if err != nil {
		return zero, err
	}
	return result, nil
}

// updateOnce is UpdateOnce, and sets what result points to.
func updateOnce(ctx context.Context, on DB, id CallID, result any, fn func(tx *Tx) (Value, error)) error {
	schema, err := resultSchema(reflect.TypeOf(result).Elem())
	if err != nil {
		return Errorf(CodeInvalid, "the result of the function: %v", err)
	}
	if len(id) > CallIDBytesMax {
		return Errorf(CodeInvalid, "a call id of %d bytes is over the limit of %d", len(id), CallIDBytesMax)
	}
	once := &engine.Once{ID: string(id)}
	if id != "" {
		ctx = engine.WithOnce(ctx, once)
	}
	err = on.Update(ctx, func(tx *Tx) error {
		if id != "" && !once.Accepted {
			return Errorf(CodeInvalid, "%T cannot update under an id: it must pass its context to a node", on)
		}
		produced, err := fn(tx)
		if err == nil {
			once.Produced = produced
		}
		return err
	})
	if _, coded := errors.AsType[*Error](err); err != nil && !coded {
		err = replicableError(err) // without an id, Update returns the error of fn as it is
	}
	if err != nil {
		return err
	}
	if id == "" {
		once.Result = once.Produced
	}
	value, _ := schema.WithOwnNames(once.Result)
	return readResult(value, result)
}

// functionWithResult implements the hook FunctionWithResult.
func functionWithResult(s *Service, fn func(*Tx) (Value, error)) Call {
	op := functionOperation(s, nil)
	op.apply = func(tx *Tx, _ [][]byte) (Value, error) {
		var result Value
		err := runView(&tx.View, func() (err error) {
			result, err = fn(tx)
			return err
		})
		if err != nil {
			return Value{}, err
		}
		return result, nil
	}
	return Call{Name: functionName, op: op}
}
