// Package bridge gives the packages that run services access to unexported parts of package quorate: its services, calls
// and handles. It has the hooks of package engine with their types, and shorthands for them. Its variables never change.
package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/engine"
)

var hooks = engine.Quorate.(*engine.Hooks[
	quorate.Service, quorate.Operation, quorate.Part, quorate.Call, quorate.Tx, quorate.View, quorate.Reader, quorate.Executor,
])

// Rows has the hooks for exports, indexes and migrations.
var Rows = hooks.Rows

// Repair has the hooks for package rows.
var Repair = hooks.Repair

// Legacy has the hooks for package legacy.
var Legacy = hooks.Legacy

// Functions that engine.ErrorHooks describes.
var (
	ArgsError       = hooks.Errors.ArgsError
	ReplicableError = hooks.Errors.ReplicableError
	WithCause       = hooks.Errors.WithCause
	Wraps           = hooks.Errors.Wraps
)
