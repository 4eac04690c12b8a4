package core

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/values"
)

// Operation is a quorate.Operation, or a function that runs like one.
type Operation struct {
	name     string
	doc      string
	writes   bool
	info     OperationInfo
	upkeep   bool         // see MarkUpkeep
	database int          // not 0 in a copy that Operation.in has made
	kind     reflect.Type // the struct whose fields are the arguments
	result   reflect.Type
	hiding   Hiding
	service  *Service   // set by Define
	watch    *watchInfo // nil unless the operation publishes a table
	err      error      // what is wrong with the type; Define refuses it
	encode   func(operation reflect.Value) ([][]byte, error)
	decode   func(args [][]byte) (any, error)
	check    func(args [][]byte) (*args.Decoded, error)
	run      func(h *Handle, args [][]byte) (values.Value, error)
	// binder and body are nil unless NewOperation has made the operation. body is its parameter run.
	binder *args.Binder
	body   func(h *Handle, operation any) (values.Value, error)
}

// Name returns the name of the operation.
func (o *Operation) Name() string { return o.name }

// Doc returns its description.
func (o *Operation) Doc() string { return o.doc }

// Writes reports whether it is a command.
func (o *Operation) Writes() bool { return o.writes }

// Info returns what other packages know of it. That may be changed until the operation is listed in a service.
func (o *Operation) Info() *OperationInfo { return &o.info }

// Signature returns its arguments and its result.
func (o *Operation) Signature() *args.Signature { return &o.info.Signature }

// MarkUpkeep marks it as upkeep: work that keeps or gives back what a caller already has, such as the renewal, release and
// expiry of a lock. Package admission refuses upkeep last.
func (o *Operation) MarkUpkeep() { o.upkeep = true }

// NewOperation returns the operation for a type of commands or queries. run gets a pointer to one.
func NewOperation(name, doc string, writes bool, kind, result reflect.Type, run func(h *Handle, operation any) (values.Value, error)) Operation {
	op := Operation{name: name, doc: strings.TrimSpace(doc), writes: writes, kind: kind, result: result}
	if kind.Kind() == reflect.Pointer {
		op.kind = kind.Elem()
	}
	err := CheckResult(result)
	if err != nil {
		op.err = fmt.Errorf("its result: %w", err)
		return op
	}
	if op.kind.Kind() != reflect.Struct {
		op.err = fmt.Errorf("%s is not a struct: define a struct whose fields are the arguments", op.kind)
		return op
	}
	if args.HasOnlyCheck(kind) {
		op.err = fmt.Errorf("%s has a method Check but no Validate, and Check is no longer called: "+
			"rename it to Validate, or give it another name if it does not check the arguments", op.kind)
		return op
	}
	codec, err := args.CodecOf(op.kind)
	if err == nil {
		err = codec.CheckDefaults()
	}
	if err != nil {
		op.err = err
		return op
	}
	binder := args.NewBinder(kind, codec)
	op.info.Signature = args.NewSignature(codec, result)
	if !isBuiltIn(op.kind) { // the keys and values of package kv are any bytes
		op.info.Signature.ShowStrings()
	}
	op.hiding = hidingOf(op.kind, result)
	op.info.UserCode = userCodeOf(op.kind, result, binder.Validates())
	if op.info.UserCode != 0 {
		binder.KeepChanges(kind)
	}
	op.encode, op.decode = codec.FromStruct, binder.New
	op.binder, op.body = binder, run
	op.check = func(list [][]byte) (*args.Decoded, error) { return binder.Check(name, list) }
	op.run = func(h *Handle, list [][]byte) (values.Value, error) { return op.runBody(h, list, nil) }
	return op
}

// runBody builds a command or query, unless decoded still has it, and runs it. decoded may be nil.
func (o *Operation) runBody(h *Handle, list [][]byte, decoded *args.Decoded) (values.Value, error) {
	// Stored(v0.1.0): a replayed call runs as it entered the log, without the changes of Validate.
	validates := h.replay == nil
	var bound *args.Scratch
	if validates {
		bound = o.binder.Take(decoded)
	}
	if bound == nil {
		var err error
		if bound, err = o.binder.Bind(list); err == nil && validates {
			err = o.binder.Revalidate(bound, list)
		}
		if err != nil {
			return values.Value{}, ArgsError(err)
		}
	}
	value, err := o.body(h, bound.Operation)
	o.binder.Release(bound)
	return value, err
}

// With returns the operation for one run of a call that has decoded arguments, which may be nil. Other calls pay nothing for it.
func (o *Operation) With(decoded *args.Decoded) *Operation {
	// In another database, run must first switch to that database. So it decodes the arguments again.
	if decoded == nil || o.binder == nil || o.database != 0 {
		return o
	}
	own := *o
	own.run = func(h *Handle, list [][]byte) (values.Value, error) { return o.runBody(h, list, decoded) }
	return &own
}

// CheckResult returns why results cannot have a type, or nil.
func CheckResult(t reflect.Type) error {
	if err := values.CheckType(t); err != nil {
		return err
	}
	return gotype.CheckTags(t)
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

// operationLetters are the characters that the name of an operation may have.
const operationLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

func (o *Operation) validate() error {
	fits := func(name string) bool {
		return name != "" && len(name) <= NameBytesMax && strings.Trim(name, operationLetters) == ""
	}
	switch upper := strings.ToUpper(o.name); {
	case !fits(upper):
		return fmt.Errorf("operation %q: a name must consist of 1 to %d upper-case letters, digits, dots, dashes and underscores", o.name, NameBytesMax)
	case strings.Trim(o.name, ".") == "":
		return fmt.Errorf("operation %q: a name of dots alone cannot be in the path of a URL: add a letter", o.name)
	case !fits(o.name):
		return fmt.Errorf("operation %q: write %q, in upper case; callers may use either", o.name, upper)
	case o.err != nil:
		return fmt.Errorf("operation %s: %w", o.name, o.err)
	}
	return nil
}

// checkArgs returns why a call with these arguments cannot be executed, or else the decoded arguments if they are worth keeping.
func (o *Operation) checkArgs(list [][]byte) (decoded *args.Decoded, err error) {
	if len(list) > args.CountMax {
		return nil, Errorf(CodeTooLarge, "%d arguments are over the limit of %d", len(list), args.CountMax)
	}
	defer func() {
		if p := recover(); p != nil {
			err = panicError(o.name, p)
		}
	}()
	decoded, err = o.check(list)
	return decoded, ArgsError(err)
}

// Run runs the operation, and ends its handle. The caller drops the writes if there is an error. A panic becomes an error
// of code CodePanicked, whose cause is the panic with its stack, and ErrAbandoned one of code CodeTooSlow.
//
//go:noinline // isInCall looks for its frame
func (o *Operation) Run(h *Handle, args [][]byte) (v values.Value, err error) {
	defer o.endCall(h, &v, &err)
	if !o.info.Container {
		h.CheckOperation(o.name, o.writes)
	}
	if v, err = o.run(h, args); err != nil {
		return values.Value{}, ReplicableError(err)
	}
	return v, nil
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
func userCodeOf(kind, result reflect.Type, validates bool) UserCode {
	if isBuiltIn(kind) || kind == reflect.TypeFor[watchStep]() {
		return 0
	}
	code := InBody
	if validates {
		code |= InValidate
	}
	if gotype.CallsUser(kind) {
		code |= InArguments
	}
	if gotype.CallsUser(result) {
		code |= InResult
	}
	return code
}

// FunctionName is the name of a function of DB.Update, or of the node, in errors and in the log.
const FunctionName = "Update"

// Function returns a command that runs a function in this process. No operation of a service can have its name.
func Function(s *Service, name string, fn func(*Handle) (values.Value, error)) *Operation {
	run := func(tx *Handle, _ [][]byte) (result values.Value, err error) {
		err = RunView(tx, func() (err error) {
			result, err = fn(tx)
			return err
		})
		return result, err
	}
	return &Operation{name: name, writes: true, service: s, run: run, info: OperationInfo{Container: true, UserCode: InBody}}
}

// OperationInfo is the inner part of an operation.
type OperationInfo struct {
	// Signature has its arguments and its result.
	Signature args.Signature
	// UserCode is where it runs code of the user.
	UserCode UserCode
	// Container means that it needs no right of its own, because it checks the rights of the operations in it.
	Container bool
	// Yields marks an operation that was added to a released service. A program's own operation or route with its name replaces it.
	Yields bool
	// PlannedTime is for how long it may run without being slow, because it ends earlier if another call waits.
	PlannedTime time.Duration
	// WatchedTable is the name of the table that it publishes, or "".
	WatchedTable string
	// Trigger is the name of the trigger that it runs, or "".
	Trigger string
	// Scripts is nil unless its first argument is a script.
	Scripts ScriptCache
	// Schedule is nil unless that trigger is a schedule.
	Schedule *ScheduleMemory
}
