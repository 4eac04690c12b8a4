package quorate

import (
	"reflect"
	"time"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/values"
)

// Command is an operation that may write. Its exported fields are its arguments.
type Command[R any] interface {
	Apply(tx *Tx) (R, error) // an error undoes all its writes
}

// Query is an operation that only reads. Its exported fields are its arguments.
type Query[R any] interface {
	Read(view *View) (R, error)
}

// Validator is implemented by commands and queries that check their arguments. Validate is called before a call runs, possibly
// several times and in several processes. An error without a code becomes CodeInvalid. Validate may change the arguments, for
// example to normalize them, and Apply or Read then gets the changed ones.
//
// Define refuses an operation that has a method Check() error and no Validate: that method would never be called.
//
// Your own call of Apply or Read gets neither this check nor the defaults of arguments: use DoIn or AskIn.
type Validator interface {
	Validate() error
}

// Operation is a command or query of a service, with the name that all APIs use. It is opaque.
type Operation core.Operation

// Write declares the command C as an operation. The name is in upper case, such as
// "TAKE"; doc describes it in help texts.
func Write[C Command[R], R any](name, doc string) Operation {
	return Operation(core.NewOperation(name, doc, true, reflect.TypeFor[C](), reflect.TypeFor[R](), func(h *core.Handle, command any) (Value, error) {
		result, err := (*command.(*C)).Apply(h.Tx().(*Tx))
		return resultOf(h, result, err)
	}))
}

// Read declares the query Q as an operation. See Write.
func Read[Q Query[R], R any](name, doc string) Operation {
	return Operation(core.NewOperation(name, doc, false, reflect.TypeFor[Q](), reflect.TypeFor[R](), func(h *core.Handle, query any) (Value, error) {
		result, err := (*query.(*Q)).Read((*View)(h))
		return resultOf(h, result, err)
	}))
}

func (o Operation) corePart() core.Part { return core.Operation(o) }

// Name returns the name of the operation.
func (o Operation) Name() string { return (*core.Operation)(&o).Name() }

// Doc returns the description of the operation.
func (o Operation) Doc() string { return (*core.Operation)(&o).Doc() }

// Writes reports whether the operation is a command.
func (o Operation) Writes() bool { return (*core.Operation)(&o).Writes() }

// RemovedField returns a part of a service that accepts a break: the struct T has lost the field with this name in JSON, and the
// operations that return T keep their names.
//
//	quorate.RemovedField[Order]("ship_to")
//
// A caller in Go whose result still has the field is refused with CodeInvalid, and its call has no effect. Callers over HTTP and the Redis
// protocol do not tell which fields they read, and get the result without it. So upgrade all callers first. quoratetest.CheckSchema
// accepts the removal, and records it in its file. Keep the declaration for as long as an old caller may exist.
//
// If T is also the row of a table, that table needs Migrate.
func RemovedField[T any](name string) Part {
	return part{core.RemovedField{In: reflect.TypeFor[T](), Name: name}}
}

// Blocked returns the error with which a command or query reports that it cannot proceed yet:
//
//	return Job{}, quorate.Blocked(ErrEmpty)
//
// As with any error, the writes of the operation are undone. A caller without the option Wait gets err
// immediately. With Wait, the operation runs again whenever a row or range that it has read changes.
// In a Trigger, a nil err means that the run has succeeded, so its writes are committed.
//
// A call cannot wait inside MULTI or Update. A TXN waits if one of its calls is blocked, unless it has each. Waiters with
// the same operation, arguments and user share their runs, even if WithCaller gives them different callers. A waiter adds a
// log entry only when it begins to wait and when it times out, and the latency histograms exclude it.
func Blocked(err error) error { return BlockedUntil(time.Time{}, err) }

// BlockedUntil is Blocked for an operation that also runs again when View.Now reaches until. If until is
// the zero time, it is equivalent to Blocked.
func BlockedUntil(until time.Time, err error) error {
	if err == nil {
		return &core.Blocked{Err: Errorf(CodeConflict, "the operation is blocked"), Until: until, OnlySleeps: true}
	}
	return &core.Blocked{Err: err, Until: until}
}

// Value is the type of results in all APIs. See package values.
type Value = values.Value
