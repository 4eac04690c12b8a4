package engine

import (
	"iter"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/types/shape"
	"github.com/quorate/quorate/values"
)

// Quorate is the *Hooks of package quorate, which sets them when it is initialized. Package bridge gives them their type.
var Quorate any

// Hooks are unexported functions of package quorate. Its type parameters are types of that package, which this one cannot
// import. A plain fact needs no hook: add it to Raw, OperationInfo, ServiceInfo or ApplyContext.
type Hooks[Service, Operation, Part, Call, Tx, View, Reader, Executor any] struct {
	Services ServiceHooks[Service, Operation, Part, Call, Table[Tx, Reader, Executor]]
	Calls    CallHooks[Service, Operation, Call, Tx, View]
	Errors   ErrorHooks
	Handles  HandleHooks[Service, Tx, View, Reader]
	Rows     RowHooks[Service, Call, Tx, View]
	Repair   RepairHooks[Service, Tx, View]
	Legacy   LegacyHooks[Service, Call]
}

// ServiceHooks describe a service and its parts.
type ServiceHooks[Service, Operation, Part, Call, Table any] struct {
	// Describe returns the description of a service. For a nil service, the description is empty.
	Describe func(*Service) *ServiceInfo
	// Info returns the description of an operation. It may be changed until the operation is listed in a service.
	Info func(*Operation) *OperationInfo
	// Schema returns the shapes that a service declares.
	Schema func(*Service) *shape.Schema
	// HiddenFields returns a sentence for each exported field in the rows, arguments and results of a service that is
	// lost because of its tag json:"-", and has no tag quorate.
	HiddenFields func(*Service) []string
	// Watches returns the operations of a service that publish tables.
	Watches func(*Service) []Operation
	// Triggers returns a call for each trigger of a service. They can only be executed in this process.
	Triggers func(*Service) []Call
	// RestoreCalls does the same for each function of OnRestore.
	RestoreCalls func(*Service) []Call
	// HasTable reports whether a service lists a table. One that lists none has each table that the process has
	// made and no service lists.
	HasTable func(*Service, string) bool
	// TableOf returns the table that a part is, or that it publishes. ListedTable returns one that a service lists.
	TableOf     func(Part) Table
	ListedTable func(s *Service, name string) Table
	// Extend returns a part that adds a value to ServiceInfo.Extensions.
	Extend func(Extension) Part
	// Upkeep marks an Operation or a Trigger as upkeep: work that keeps or gives back what a caller already has, such as
	// the renewal, release and expiry of a lock. Package admission refuses upkeep last.
	Upkeep func(Part) Part
}

// CallHooks build, check and run calls.
type CallHooks[Service, Operation, Call, Tx, View any] struct {
	// Raw returns the inner part of a call, to read or change it.
	Raw func(*Call) *Raw
	// NewCall returns the call of an operation by its name, with encoded arguments.
	NewCall func(name string, args [][]byte) Call
	// FunctionWithResult returns the call of a function that runs in a transaction. It can only be executed in this process.
	FunctionWithResult func(*Service, func(*Tx) (values.Value, error)) Call
	// Lookup finds the operation of a call.
	Lookup func(*Service, *Call) (*Operation, bool)
	// Bind sets the operation of a call that was received as bytes, so that Call.Args works.
	Bind func(*Operation, *Call)
	// Check returns the operation of a call, or why the call cannot be executed.
	Check func(*Service, Call) (*Operation, error)
	// CheckShapes returns why a service, which may be nil, would misread a call that another one has encoded.
	CheckShapes func(*Service, *Call) error
	// CheckSize refuses arguments over a limit.
	CheckSize func(size, limit int, advice string) error
	// LeaveSizeToNode returns the refusal of a call, which may be nil. But a call over the size limit of the service loses
	// its refusal, because its node may have a higher limit. The Executor checks it again.
	LeaveSizeToNode func(s *Service, call *Call, refusal error) error
	// IsUpkeep reports whether the operation with a name is marked as upkeep: that of a call, or else that of a service.
	// Both may be nil.
	IsUpkeep func(s *Service, name string, call *Call) bool
	// Apply runs a command. The caller drops its writes if there is an error. A panic becomes
	// an error of code CodePanicked, whose cause is the panic with its stack, and ErrAbandoned
	// one of code CodeTooSlow.
	Apply func(*Operation, *Tx, [][]byte) (values.Value, error)
	// Read runs a query, with errors as for Apply.
	Read func(*Operation, *View, [][]byte) (values.Value, error)
	// Call runs a call in a transaction. If it fails, only its own writes are undone.
	Call func(*Tx, Call) (values.Value, error)
	// ReadStep returns the step in the arguments of a watch, and the keys in it that the user of the view may read.
	ReadStep func(*Operation, *View, [][]byte) (Step, acl.Ranges, error)
}

// ErrorHooks reach the unexported fields of a *quorate.Error.
type ErrorHooks struct {
	// ArgsError returns an error of package args as a *quorate.Error.
	ArgsError func(error) error
	// ReplicableError returns the error of a function as it can be cached and sent; nil for nil.
	ReplicableError func(error) error
	// WithCause returns a copy of a *quorate.Error in which errors.Is also finds a cause, within this process. It
	// returns any other error as it is, and each one if the cause is nil.
	WithCause func(err, cause error) error
	// Wraps returns the digests of the errors that a *quorate.Error wraps, to read or change them.
	Wraps func(error) *string
}

// HandleHooks open, use and end a Tx or a View.
type HandleHooks[Service, Tx, View, Reader any] struct {
	// OpenTx and OpenView make a zero handle the handle of a call. It shares the memory of a previous handle, which is zero
	// or has ended. A handle that is its own previous handle is cleared first.
	OpenTx   func(tx *Tx, previous *View, s *Service, state State, at *ApplyContext)
	OpenView func(view, previous *View, s *Service, state ReadState, at *ApplyContext)
	// EndView ends a handle as Apply and Read do, and returns why its call must fail, or nil.
	EndView func(*View) error
	// ViewOf returns the view of a reader.
	ViewOf func(Reader) *View
	// Inside returns the service of a view, which may be nil, the state below it, and its context, to read or change that.
	Inside func(*View) (*Service, ReadState, *ApplyContext)
	// RunView runs a function that uses a view. It returns the first error of a table, or else
	// that of the function.
	RunView func(*View, func() error) error
	// BeginSpan and EndSpan, which must be deferred, surround uses of a handle that are valid only together. A call that ends
	// in between fails. A panic in between fails the call, and does not continue on a goroutine that the service has started.
	BeginSpan, EndSpan func(*View)
	// Isolate calls fn in a savepoint. If fn or a table fails, or fn panics, it returns that error, and the transaction can continue.
	// No other goroutine may have the handle.
	Isolate func(tx *Tx, fn func() error) error
	// CheckOperation ends the transaction unless its user may call what has this name.
	CheckOperation func(view *View, name string, writes bool)
	// ScanState is ReadState.Scan for code that users may call with a handle that has ended.
	ScanState func(view *View, start, end []byte) iter.Seq2[[]byte, []byte]
	// Alloc returns an empty slice with room for a key or value of the state. It costs less
	// than make, because many share one block of memory.
	Alloc func(*View, int) []byte
}

// RowHooks work on stored rows by the types, indexes and migrations of their tables.
type RowHooks[Service, Call, Tx, View any] struct {
	// Export calls write with a line of JSON for each row of the state, and Import stores the
	// row in such a line, or returns ErrExpired.
	Export func(view *View, write func(line []byte) error) error
	Import func(tx *Tx, line []byte) error
	// Tables returns the names of the tables of a service. List yields the stored key and the JSON of each row
	// of one that the user may read, from a stored key on.
	Tables func(*Service) []string
	List   func(view *View, table string, from []byte, yield func(key, line []byte) bool) error
	// StoredBytes returns the size of the rows in ranges of the state.
	StoredBytes func(*View, acl.Ranges) int64
	// FillIndex adds the entry of a row to an index. If that is unique and has the key already, it names both rows.
	FillIndex func(tx *Tx, name string, rowKey, row []byte) (duplicates string)
	// ReplayIndexed runs replay, which repeats the writes of another node on the state below a transaction, and then
	// updates the indexes. replay calls admit before each write, and skips that if it returns false: the other
	// node may have other indexes.
	ReplayIndexed func(tx *Tx, replay func(admit func(key []byte) bool) error) error
	// Migrate converts or moves a row of a table whose migration has begun, and returns how many bytes that has
	// written. duplicates is as for FillIndex.
	Migrate func(tx *Tx, table string, rowKey, row []byte) (written int, duplicates string)
	// Rehearse returns the error with which Migrate would fail for a key of the state, and writes nothing.
	Rehearse func(view *View, key, value []byte, to Rehearsal) error
	// RehearsalStep returns the call of a query that runs a function. It can only be executed in this process.
	RehearsalStep func(*Service, func(*View)) Call
	// DescribeKey names a row, or a key that it has claimed in a Rehearsal.
	DescribeKey func(s *Service, key []byte) string
}

// RepairHooks read and write single rows for package rows. They fail as the methods of a table do.
type RepairHooks[Service, Tx, View any] struct {
	// Decode checks the types in a line of RowHooks.Export, which may lack the row. version applies if the line has none; 0 is the
	// newest. The error wraps ErrNoRow for a link or a dropped table. If only the row is invalid, the result has its key.
	Decode func(s *Service, line []byte, version int) (Row, error)
	// Name names a row in a message.
	Name func(*Service, Row) string
	// Find returns the existing row with the key of another. It is converted only if its migration has begun and succeeds.
	Find func(*View, Row) Row
	// Show returns the line of an existing row. partial means that the row can be decoded, but its JSON would lose something.
	Show func(*View, Row) (line []byte, partial bool, err error)
	// Convert returns where and how a decoded row must be stored now. Stored is nil if a migration drops it.
	Convert func(*View, Row) Row
	// Store stores a result of Convert, or deletes the row if Stored is nil.
	Store func(*Tx, Row) error
}
