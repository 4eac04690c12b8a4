package engine

import (
	"context"
	"iter"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/shape"
)

// Quorate is the *Hooks of package quorate, which sets them when it is initialized. Package
// bridge gives them their type.
var Quorate any

// Hooks are unexported functions of package quorate. Its type parameters are types of that package,
// which this one cannot import.
type Hooks[Service, Operation, Call, Reply, Value, Tx, View, Executor any] struct {
	// Raw returns the inner part of a call, to read or change it.
	Raw func(*Call) *Raw
	// NewCall returns the call of an operation by its name, with encoded arguments.
	NewCall func(name string, args [][]byte) Call
	// Check returns the operation of a call, or why the call cannot be executed.
	Check func(*Service, Call) (*Operation, error)
	// Lookup finds the operation of a call.
	Lookup func(*Service, *Call) (*Operation, bool)
	// Bind sets the operation of a call that was received as bytes, so that Call.Args works.
	Bind func(*Operation, *Call)

	// Shapes returns the shapes of the calls of a service, which may be nil.
	Shapes func(*Service) *shape.Calls
	// CheckShapes returns why a service, which may be nil, would misread a call that another one has encoded.
	CheckShapes func(*Service, *Call) error
	// ShapeConflict returns why an executor would misread a call, or nil. An operation that the shapes of its
	// sender lack is taken to have the assumed ones.
	ShapeConflict func(call *Call, sent, assumed, executor *shape.Calls) error

	// Signature returns the arguments and the result of an operation.
	Signature func(*Operation) *args.Signature
	// ArgsError returns an error of package args as a *quorate.Error.
	ArgsError func(error) error
	// WithCause returns a copy of a *quorate.Error in which errors.Is also finds a cause, within this process. It
	// returns any other error as it is, and each one if the cause is nil.
	WithCause func(err, cause error) error
	// Wraps returns the digests of the errors that a *quorate.Error wraps, to read or change them.
	Wraps func(error) *string

	// Apply runs a command. The caller drops its writes if there is an error. A panic becomes
	// an error of code CodePanicked, whose cause is the panic with its stack, and ErrAbandoned
	// one of code CodeTooSlow.
	Apply func(*Operation, *Tx, [][]byte) (Value, error)
	// Read runs a query, with errors as for Apply.
	Read func(*Operation, *View, [][]byte) (Value, error)
	// Call runs a call in a transaction. If it fails, only its own writes are undone.
	Call func(*Tx, Call) (Value, error)
	// Function returns the call of a function that runs in a transaction. It can only be
	// executed in this process.
	Function func(*Service, func(*Tx) error) Call
	// FunctionWithResult is Function for a function whose result becomes the value of the reply.
	FunctionWithResult func(*Service, func(*Tx) (Value, error)) Call
	// ReplicableError returns the error of a function as it can be cached and sent; nil for nil.
	ReplicableError func(error) error
	// RunView runs a function that uses a view. It returns the first error of a table, or else
	// that of the function.
	RunView func(*View, func() error) error

	// WithTypes notes the Go types of results in their replies, so that the APIs use the marshaling methods of those
	// types. It returns the replies.
	WithTypes func(*Service, []Call, []Reply) []Reply
	// HiddenFields returns a sentence for each exported field in the rows, arguments and results of a service that is
	// lost because of its tag json:"-", and has no tag quorate.
	HiddenFields func(*Service) []string

	// ExportRows calls write with a line of JSON for each row of the state, and ImportRow stores the
	// row in such a line, or returns ErrExpired.
	ExportRows func(view *View, write func(line []byte) error) error
	ImportRow  func(tx *Tx, line []byte) error
	// Tables returns the names of the tables of a service. TableRows yields the stored key and the JSON of each row
	// of one that the user may read, from a stored key on.
	Tables    func(*Service) []string
	TableRows func(view *View, table string, from []byte, yield func(key, line []byte) bool) error

	// Watches returns the operations of a service that publish tables, and WatchedTable the name of the table of
	// one; "" for any other operation.
	Watches      func(*Service) []Operation
	WatchedTable func(*Operation) string
	// ReadStep returns the step in the arguments of a watch, and the keys in it that the user of the view may read.
	ReadStep func(*Operation, *View, [][]byte) (Step, acl.Ranges, error)
	// WatchJSON calls yield with the changes of a table until that returns false. The first call comes at once.
	// It returns the first error that Table.Watch would yield.
	WatchJSON func(ctx context.Context, on Executor, watch JSONWatch, yield func(JSONChanges) bool) error
	// WatchDatabases yields the changes of all databases after a revision. The table is ListedTable of database 0.
	WatchDatabases func(ctx context.Context, table any, on Executor, after uint64) iter.Seq2[Page, error]
	// ShowAs is bridge.ShowAs without its type.
	ShowAs func(watch *Operation, show any, needs string)

	// OpenTx and OpenView make a zero handle the handle of a call. It shares the memory of a previous handle, which is zero
	// or has ended, and may be itself.
	OpenTx   func(tx *Tx, previous *View, s *Service, state State, at *ApplyContext)
	OpenView func(view, previous *View, s *Service, state ReadState, at *ApplyContext)
	// EndView ends a handle as Apply and Read do, and returns why its call must fail, or nil.
	EndView func(*View) error
	// ResetTx and ResetView reuse a handle, which may be zero, for another call. A node never does that.
	ResetTx   func(*Tx, *Service, State, ApplyContext)
	ResetView func(*View, *Service, ReadState, ApplyContext)
	// BeginSpan and EndSpan, which must be deferred, surround uses of a handle that are valid only together. A call that ends
	// in between fails. A panic in between fails the call, and does not continue on a goroutine that the service has started.
	BeginSpan, EndSpan func(*View)
	// Isolate calls fn in a savepoint. If fn or a table fails, or fn panics, it returns that error, and the transaction can continue.
	// No other goroutine may have the handle.
	Isolate func(tx *Tx, fn func() error) error
	// ScanState is ReadState.Scan for code that users may call with a handle that has ended.
	ScanState func(view *View, start, end []byte) iter.Seq2[[]byte, []byte]
	// UserCode returns where an operation runs code of the user.
	UserCode func(*Operation) UserCode
	// StateOf returns the state below a transaction, and its context.
	StateOf func(*Tx) (State, ApplyContext)
	// Alloc returns an empty slice with room for a key or value of the state. It costs less
	// than make, because many share one block of memory.
	Alloc func(*View, int) []byte

	// ReadStateOf returns the state below a view.
	ReadStateOf func(*View) ReadState
	// ViewOf returns the view of a quorate.Reader.
	ViewOf func(reader any) *View
	// Context returns the context of a view, to read or change it.
	Context func(*View) *ApplyContext
	// Container returns whether an operation needs no right of its own, to read or change that. Such a one
	// calls CheckOperation, which ends the transaction unless its user may call what has this name.
	Container      func(*Operation) *bool
	CheckOperation func(view *View, name string, writes bool)
	// HasTable reports whether a service lists a table. One that lists none has each table that the process has
	// made and no service lists.
	HasTable func(*Service, string) bool
	// Indirect is bridge.Indirect without its types.
	Indirect func(table, owned any)
	// StoredBytes returns the size of the rows in ranges of the state.
	StoredBytes func(*View, acl.Ranges) int64
	// MarkDatabase marks a quorate.Table as that of a database other than 0.
	MarkDatabase func(table any)
	// HasDatabases reports whether a service has all such tables.
	HasDatabases func(*Service) bool
	// ServiceOf returns the service of a view, which may be nil.
	ServiceOf func(*View) *Service
	// ListedTable returns a table that a service lists, for GetEncoded and ReplaceEncoded.
	ListedTable func(s *Service, name string) any
	// GetEncoded and ReplaceEncoded are Get and Replace of a quorate.Table that has no earlier version or name, with the key
	// and the row as package codec encodes them. from is a quorate.Reader. A row must never be modified.
	GetEncoded     func(table, from any, key []byte) (row []byte, found bool)
	ReplaceEncoded func(table any, tx *Tx, key, row []byte)

	// Indexes yields the indexes of a service.
	Indexes func(s *Service, yield func(table, name string))
	// FillIndex adds the entry of a row to an index. If that is unique and has the key already, it names both rows.
	FillIndex func(tx *Tx, name string, rowKey, row []byte) (duplicates string)
	// ReplayIndexed runs replay, which repeats the writes of another node on the state below a transaction, and then
	// updates the indexes. replay calls admit before each write, and skips that if it returns false: the other
	// node may have other indexes.
	ReplayIndexed func(tx *Tx, replay func(admit func(key []byte) bool) error) error

	// Schema returns the shapes that a service declares.
	Schema func(*Service) *shape.Schema
	// ListsTables reports whether a service has only the tables that it lists.
	ListsTables func(*Service) bool
	// MigrateRow converts or moves a row of a table whose migration has begun, and returns how many bytes that has
	// written. duplicates is as for FillIndex.
	MigrateRow func(tx *Tx, table string, rowKey, row []byte) (written int, duplicates string)
	// Rehearse returns the error with which MigrateRow would fail for a key of the state, and writes nothing.
	Rehearse func(view *View, key, value []byte, to Rehearsal) error
	// RehearsalStep returns the call of a query that runs a function. It can only be executed in this process.
	RehearsalStep func(*Service, func(*View)) Call
	// DescribeKey names a row, or a key that it has claimed in a Rehearsal.
	DescribeKey func(s *Service, key []byte) string

	// Triggers returns a call for each trigger of a service. They can only be executed in this process.
	Triggers func(*Service) []Call
	// Extend and Extensions are those of package bridge without their types.
	Extend     func(Extension) (part any)
	Extensions func(*Service) []any

	// MarkUpkeep is bridge.Upkeep without its types. IsUpkeep reports whether the operation of a call has that mark.
	// IsUpkeepName is bridge.IsUpkeepName.
	MarkUpkeep   func(part any) any
	IsUpkeep     func(*Service, *Call) bool
	IsUpkeepName func(*Service, string) bool

	// Replayed is bridge.Replayed.
	Replayed func(s *Service, call Call, index, seed uint64) (Call, error)
	// ResolveCalls returns calls in which those from quorate.NewCall have the names of their operations, and
	// deprecated fields have moved to their successors. A call that would wait among others gets a Refusal. It does not
	// modify its argument.
	ResolveCalls func(*Service, []Call) []Call
	// WithOutcome returns an error in which the deprecated field Outcome agrees with OutcomeUnknown.
	WithOutcome func(error) error
}

// Extension is a value that a package adds to a service.
type Extension struct {
	// Name is unique in a service, and appears in the errors of Define.
	Name  string
	Value any
	// RunsIn is set if Value is code of the user. It names the operation of the library that runs this code.
	RunsIn string
}
