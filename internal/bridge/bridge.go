// Package bridge gives the packages that run services access to unexported parts of package
// quorate: encoded calls, operations and transactions. Users of the library need none of it.
//
// Its variables are functions of package quorate. They never change.
package bridge

import (
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/engine"
)

var hooks = engine.Quorate.(*engine.Hooks[
	quorate.Service, quorate.Operation, quorate.Call, quorate.Reply, quorate.Value, quorate.Tx, quorate.View, quorate.Executor,
])

// Functions that engine.Hooks describes.
var (
	Raw       = hooks.Raw
	NewCall   = hooks.NewCall
	Check     = hooks.Check
	ServiceOf = hooks.ServiceOf
	Lookup    = hooks.Lookup
	Bind      = hooks.Bind
	Signature = hooks.Signature
	Apply     = hooks.Apply
	Read      = hooks.Read
	CallInTx  = hooks.Call
	Function  = hooks.Function
	RunView   = hooks.RunView
	ResetTx   = hooks.ResetTx
	ResetView = hooks.ResetView
	StateOf   = hooks.StateOf
	Alloc     = hooks.Alloc

	FunctionWithResult = hooks.FunctionWithResult
	ReplicableError    = hooks.ReplicableError

	ExportRows = hooks.ExportRows
	ImportRow  = hooks.ImportRow
	Tables     = hooks.Tables
	TableRows  = hooks.TableRows

	Watches      = hooks.Watches
	WatchedTable = hooks.WatchedTable
	ReadStep     = hooks.ReadStep
	WatchJSON    = hooks.WatchJSON

	ReadStateOf    = hooks.ReadStateOf
	Container      = hooks.Container
	CheckOperation = hooks.CheckOperation
	HasTable       = hooks.HasTable
	StoredBytes    = hooks.StoredBytes
	ListedTable    = hooks.ListedTable
	GetEncoded     = hooks.GetEncoded
	ReplaceEncoded = hooks.ReplaceEncoded
)

// RunTx runs a function in a transaction, and returns why that cannot be committed, or nil.
func RunTx(tx *quorate.Tx, fn func(*quorate.Tx) error) error {
	return RunView(&tx.View, func() error {
		CheckOperation(&tx.View, string(acl.Write), true)
		return fn(tx)
	})
}

// NewTx returns the transaction of a command.
func NewTx(s *quorate.Service, state engine.State, at engine.ApplyContext) *quorate.Tx {
	tx := new(quorate.Tx)
	ResetTx(tx, s, state, at)
	return tx
}

// NewView returns the view of a query.
func NewView(s *quorate.Service, state engine.ReadState, at engine.ApplyContext) *quorate.View {
	view := new(quorate.View)
	ResetView(view, s, state, at)
	return view
}

// Wire is a call as it goes to another node.
type Wire struct {
	Name     string
	ID       quorate.CallID
	Caller   string
	Address  string
	Login    acl.Login
	StaleMax time.Duration
	// AckedBelow is below which number the calls of the session of the id were answered.
	AckedBelow uint64
	// Args is the arguments by position; nil is one that was left out.
	Args [][]byte
}

// Call returns the call.
func (w Wire) Call() quorate.Call {
	call := quorate.Call{Name: w.Name, ID: w.ID, Caller: w.Caller, StaleMax: w.StaleMax}
	raw := Raw(&call)
	raw.Args, raw.Address, raw.Login, raw.AckedBelow = w.Args, w.Address, w.Login, w.AckedBelow
	return call
}

// Functions that engine.Hooks describes.
var (
	WithCause = hooks.WithCause
	Wraps     = hooks.Wraps
)

// Functions for users' own types that engine.Hooks describes. Each Executor applies WithTypes.
var (
	WithTypes    = hooks.WithTypes
	HiddenFields = hooks.HiddenFields
)

// Functions that engine.Hooks describes. Each public Executor applies them.
var (
	ResolveCalls = hooks.ResolveCalls
	WithOutcome  = hooks.WithOutcome
)

// Functions that engine.Hooks describes.
var (
	MarkDatabase   = hooks.MarkDatabase
	WatchDatabases = hooks.WatchDatabases
)

// QualifiedName returns the name of a call with its database, as engine.QualifiedName does.
func QualifiedName(call *quorate.Call) string {
	return engine.QualifiedName(call.Name, Raw(call).Database)
}

// OperationIn returns the operation with a name in a database.
func OperationIn(s *quorate.Service, name string, database int) (*quorate.Operation, bool) {
	call := quorate.Call{Name: name}
	Raw(&call).Database = database
	return Lookup(s, &call)
}

// Functions that engine.Hooks describes.
var (
	ArgsError    = hooks.ArgsError
	Context      = hooks.Context
	HasDatabases = hooks.HasDatabases
	ReplayedCall = hooks.Replayed
)
