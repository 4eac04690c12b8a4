package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
)

// These conversions compile to nothing, or to the address of a field. A nil view, service or operation stays nil.

// Handle converts a view. For a transaction, pass &tx.View.
func Handle(view *quorate.View) *core.Handle { return (*core.Handle)(view) }

// View is the inverse of Handle.
func View(h *core.Handle) *quorate.View { return (*quorate.View)(h) }

// Service converts a service.
func Service(s *quorate.Service) *core.Service { return (*core.Service)(s) }

// Operation converts an operation.
func Operation(op *quorate.Operation) *core.Operation { return (*core.Operation)(op) }

// Call returns the inner part of a call, to read or change it.
func Call(call *quorate.Call) *core.Call { return core.CallOf(call) }

// These conversions need unexported names of package quorate, so they call its hooks.

// HandleOf is Handle for a view or a transaction.
func HandleOf(from quorate.Reader) *core.Handle { return core.Hooks.HandleOf(from) }

// Table returns a table without the types of its keys and rows; nil for the zero Table.
func Table[K, V any](table quorate.Table[K, V]) *core.Table {
	return core.Hooks.PartOf(table).(*core.Table)
}

// Executor returns an Executor for the watches of a core.Table.
func Executor(on quorate.Executor) core.Executor { return core.Hooks.ExecutorOf(on) }

// ErrorFields returns all fields of an error, including the unexported ones.
func ErrorFields(e *quorate.Error) core.ErrorFields {
	fields, _ := core.Hooks.ErrorOf(e)
	return fields
}

// asPart converts a part.
func asPart(part core.Part) quorate.Part { return core.Hooks.NewPart(part).(quorate.Part) }
