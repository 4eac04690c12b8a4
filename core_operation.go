package quorate

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/values"
)

// newCommand returns the operation for a type of commands. apply gets a pointer to one.
func newCommand(name, doc string, kind, result reflect.Type, apply func(tx *Tx, command any) (Value, error)) Operation {
	op, binder := newOperation(name, doc, kind, result)
	op.writes = true
	op.apply = func(tx *Tx, list [][]byte) (Value, error) {
		c, err := binder.Bind(list)
		if err != nil {
			return Value{}, argsError(err)
		}
		if tx.legacyReplay != nil {
			binder.KeepZeros(c, list)
		}
		value, err := apply(tx, c.Operation)
		binder.Release(c)
		return value, err
	}
	return op
}

// newQuery is newCommand for a type of queries.
func newQuery(name, doc string, kind, result reflect.Type, read func(view *View, query any) (Value, error)) Operation {
	op, binder := newOperation(name, doc, kind, result)
	op.read = func(view *View, list [][]byte) (Value, error) {
		q, err := binder.Bind(list)
		if err != nil {
			return Value{}, argsError(err)
		}
		if view.legacyReplay != nil {
			binder.KeepZeros(q, list)
		}
		value, err := read(view, q.Operation)
		binder.Release(q)
		return value, err
	}
	return op
}

// newOperation returns what commands and queries have in common.
func newOperation(name, doc string, kind, resultType reflect.Type) (Operation, *args.Binder) {
	op := Operation{name: name, doc: strings.TrimSpace(doc), kind: kind, result: resultType}
	if kind.Kind() == reflect.Pointer {
		op.kind = kind.Elem()
	}
	result, err := resultSchema(op.result)
	if err != nil {
		op.err = fmt.Errorf("its result: %w", err)
		return op, nil
	}
	if op.kind.Kind() != reflect.Struct {
		op.err = fmt.Errorf("%s is not a struct: define a struct whose fields are the arguments", op.kind)
		return op, nil
	}
	codec, err := args.CodecOf(op.kind)
	if err != nil {
		op.err = err
		return op, nil
	}
	binder := args.NewBinder(kind, codec)
	op.info.Signature = args.NewSignature(codec, op.result, result)
	op.info.UserCode = userCodeOf(op.kind, op.result, binder.Validates())
	op.encode, op.decode = codec.FromStruct, binder.New
	op.check = func(args [][]byte) error { return binder.Check(name, args) }
	return op, binder
}

// resultSchema returns the schema of a type of results, or why results cannot have it.
func resultSchema(t reflect.Type) (args.Schema, error) {
	if t == txnResultType {
		return args.TxnResultSchema(), nil
	}
	if err := values.CheckType(t); err != nil {
		return nil, err
	}
	return args.ResultSchema(t), nil
}

// commonValue converts the result behind a pointer, if it has one of the common types.
func commonValue(pointer any) (Value, bool) {
	switch r := pointer.(type) {
	case *Value:
		return *r, true
	case *int64:
		return values.Int(*r), true
	case *bool:
		return values.Bool(*r), true
	case *string:
		return values.Bytes(*r), true
	case *[]byte:
		return values.Bytes(*r), true
	}
	return Value{}, false
}

// operationNameMax bounds the name of an operation, which is part of every call.
const operationNameMax = engine.NameBytesMax

// operationLetters are the characters that the name of an operation may have.
const operationLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

func (o *Operation) validate() error {
	fits := func(name string) bool {
		return name != "" && len(name) <= operationNameMax && strings.Trim(name, operationLetters) == ""
	}
	switch upper := strings.ToUpper(o.name); {
	case !fits(upper):
		return fmt.Errorf("operation %q: a name must consist of 1 to %d upper-case letters, digits, dots, dashes and underscores", o.name, operationNameMax)
	case strings.Trim(o.name, ".") == "":
		return fmt.Errorf("operation %q: a name of dots alone cannot be in the path of a URL: add a letter", o.name)
	case !fits(o.name):
		return fmt.Errorf("operation %q: write %q, in upper case; callers may use either", o.name, upper)
	case o.err != nil:
		return fmt.Errorf("operation %s: %w", o.name, o.err)
	}
	return nil
}

// checkArgs returns why a call with these arguments cannot be executed, or nil.
func (o *Operation) checkArgs(list [][]byte) (err error) {
	if len(list) > args.CountMax {
		return Errorf(CodeTooLarge, "%d arguments are over the limit of %d", len(list), args.CountMax)
	}
	defer func() {
		if p := recover(); p != nil {
			err = panicError(o.name, p)
		}
	}()
	return argsError(o.check(list))
}

// runCommand runs a command in tx, and ends tx. The caller drops its writes if there is an error. A panic
// becomes an error of code CodePanicked, whose cause is the panic with its stack.
func (o *Operation) runCommand(tx *Tx, args [][]byte) (v Value, err error) {
	defer o.endCall(&tx.View, &v, &err)
	if !o.info.Container {
		tx.checkOperation(o.name, true)
	}
	v, err = o.apply(tx, args)
	return v, replicableError(err)
}

// runQuery runs a query on view. Errors are as for run.
func (o *Operation) runQuery(view *View, args [][]byte) (v Value, err error) {
	defer o.endCall(view, &v, &err)
	if !o.info.Container {
		view.checkOperation(o.name, false)
	}
	v, err = o.read(view, args)
	return v, replicableError(err)
}

// endCall ends the handle of a call, and turns a panic or the failure of a table into the error of the call. It must be deferred.
func (o *Operation) endCall(view *View, v *Value, err *error) {
	failed := view.end()
	if p := recover(); p != nil {
		*v, *err = Value{}, panicError(o.name, p)
	} else if failed != nil && *err == nil {
		*v, *err = Value{}, replicableError(failed)
	}
}

// functionOperation returns an operation that runs a function in a transaction.
func functionOperation(s *Service, fn func(*Tx) error) *Operation {
	return &Operation{
		name: functionName, writes: true, service: s, info: engine.OperationInfo{Container: true, UserCode: engine.InBody},
		apply: func(tx *Tx, _ [][]byte) (Value, error) {
			return Value{}, runView(&tx.View, func() error { return fn(tx) })
		},
	}
}

// functionName is the name of a function in errors. No operation can have it.
const functionName = "Update"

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
