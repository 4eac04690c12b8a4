package core

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/values"
)

// Operation is a quorate.Operation, or a function that runs like one.
type Operation struct {
	name     string
	doc      string
	writes   bool
	info     engine.OperationInfo
	upkeep   bool         // see MarkUpkeep
	database int          // not 0 in a copy that Operation.in has made
	kind     reflect.Type // the struct whose fields are the arguments
	result   reflect.Type
	service  *Service   // set by Define
	watch    *watchInfo // nil unless the operation publishes a table
	err      error      // what is wrong with the type; Define refuses it
	encode   func(operation reflect.Value) ([][]byte, error)
	decode   func(args [][]byte) (any, error)
	check    func(args [][]byte) error
	apply    func(tx *Handle, args [][]byte) (values.Value, error)
	read     func(view *Handle, args [][]byte) (values.Value, error)
}

// Name returns the name of the operation.
func (o *Operation) Name() string { return o.name }

// Doc returns its description.
func (o *Operation) Doc() string { return o.doc }

// Writes reports whether it is a command.
func (o *Operation) Writes() bool { return o.writes }

// Info returns what other packages know of it. That may be changed until the operation is listed in a service.
func (o *Operation) Info() *engine.OperationInfo { return &o.info }

// MarkUpkeep marks it as upkeep: work that keeps or gives back what a caller already has, such as the renewal, release and
// expiry of a lock. Package admission refuses upkeep last.
func (o *Operation) MarkUpkeep() { o.upkeep = true }

// NewCommand returns the operation for a type of commands. apply gets a pointer to one.
func NewCommand(name, doc string, kind, result reflect.Type, apply func(tx *Handle, command any) (values.Value, error)) Operation {
	op, binder := newOperation(name, doc, kind, result)
	op.writes = true
	op.apply = func(tx *Handle, list [][]byte) (values.Value, error) {
		c, err := binder.Bind(list)
		if err != nil {
			return values.Value{}, ArgsError(err)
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

// NewQuery is NewCommand for a type of queries.
func NewQuery(name, doc string, kind, result reflect.Type, read func(view *Handle, query any) (values.Value, error)) Operation {
	op, binder := newOperation(name, doc, kind, result)
	op.read = func(view *Handle, list [][]byte) (values.Value, error) {
		q, err := binder.Bind(list)
		if err != nil {
			return values.Value{}, ArgsError(err)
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
	result, err := ResultSchema(op.result)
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

// ResultSchema returns the schema of a type of results, or why results cannot have it.
func ResultSchema(t reflect.Type) (args.Schema, error) {
	if isPublic(t, "TxnResult") {
		return args.TxnResultSchema(), nil
	}
	if err := values.CheckType(t); err != nil {
		return nil, err
	}
	return args.ResultSchema(t), nil
}

// CommonValue converts the result behind a pointer, if it has one of the common types.
func CommonValue(pointer any) (values.Value, bool) {
	switch r := pointer.(type) {
	case *values.Value:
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
	return values.Value{}, false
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
	return ArgsError(o.check(list))
}

// RunCommand runs a command in tx, and ends tx. The caller drops its writes if there is an error. A panic
// becomes an error of code CodePanicked, whose cause is the panic with its stack, and engine.ErrAbandoned one of code CodeTooSlow.
func (o *Operation) RunCommand(tx *Handle, args [][]byte) (v values.Value, err error) {
	defer o.endCall(tx, &v, &err)
	if !o.info.Container {
		tx.CheckOperation(o.name, true)
	}
	v, err = o.apply(tx, args)
	return v, ReplicableError(err)
}

// RunQuery runs a query on view. Errors are as for RunCommand.
func (o *Operation) RunQuery(view *Handle, args [][]byte) (v values.Value, err error) {
	defer o.endCall(view, &v, &err)
	if !o.info.Container {
		view.CheckOperation(o.name, false)
	}
	v, err = o.read(view, args)
	return v, ReplicableError(err)
}

// endCall ends the handle of a call, and turns a panic or the failure of a table into the error of the call. It must be deferred.
func (o *Operation) endCall(view *Handle, v *values.Value, err *error) {
	failed := view.End()
	if p := recover(); p != nil {
		*v, *err = values.Value{}, panicError(o.name, p)
	} else if failed != nil && *err == nil {
		*v, *err = values.Value{}, ReplicableError(failed)
	}
}

// userCodeOf returns where an operation with the given types runs code of the user. An operation for which it returns 0
// must not pass its handle to such code.
func userCodeOf(kind, result reflect.Type, validates bool) engine.UserCode {
	switch kind.PkgPath() {
	case modulePath, modulePath + "/internal/core", modulePath + "/kv", modulePath + "/kv/redis", modulePath + "/lease":
		return 0
	}
	code := engine.InBody
	if validates {
		code |= engine.InValidate
	}
	if gotype.CallsUser(kind) {
		code |= engine.InArguments
	}
	if gotype.CallsUser(result) {
		code |= engine.InResult
	}
	return code
}

// Function returns a command that runs a function in this process. No operation of a service can have its name.
func Function(s *Service, name string, fn func(*Handle) (values.Value, error)) *Operation {
	apply := func(tx *Handle, _ [][]byte) (values.Value, error) {
		var result values.Value
		err := RunView(tx, func() (err error) {
			result, err = fn(tx)
			return err
		})
		if err != nil {
			return values.Value{}, err
		}
		return result, nil
	}
	return &Operation{name: name, writes: true, service: s, apply: apply, info: engine.OperationInfo{Container: true, UserCode: engine.InBody}}
}
