package bridge

import (
	"cmp"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/args"
)

// Raw returns the inner part of a call, to read or change it.
func Raw(call *quorate.Call) *core.Raw { return &Call(call).Raw }

// NewCall returns the call of an operation by its name, with encoded arguments.
func NewCall(name string, args [][]byte) quorate.Call { return Wire{Name: name, Args: args}.Call() }

// LocalCall returns the call of an operation that can only be executed in this process.
func LocalCall(op *core.Operation) quorate.Call {
	call := quorate.Call{Name: op.Name()}
	Call(&call).Op = op
	return call
}

// FunctionWithResult returns the call of a function that runs in a transaction in this process.
func FunctionWithResult(s *quorate.Service, fn func(*quorate.Tx) (quorate.Value, error)) quorate.Call {
	return LocalCall(core.Function(Service(s), core.FunctionName, func(h *core.Handle) (quorate.Value, error) { return fn(h.Tx().(*quorate.Tx)) }))
}

// Function is FunctionWithResult for a function without a result.
func Function(s *quorate.Service, fn func(*quorate.Tx) error) quorate.Call {
	return FunctionWithResult(s, func(tx *quorate.Tx) (quorate.Value, error) { return quorate.Value{}, fn(tx) })
}

// Lookup finds the operation of a call.
func Lookup(s *quorate.Service, call *quorate.Call) (*quorate.Operation, bool) {
	op := Service(s).Lookup(call.Name, Call(call))
	return (*quorate.Operation)(op), op != nil
}

// Bind sets the operation of a call that was received as bytes, so that Call.Args works.
func Bind(op *quorate.Operation, call *quorate.Call) { Call(call).Op = Operation(op) }

// Check returns the operation of a call, or why the call cannot be executed.
func Check(s *quorate.Service, call quorate.Call) (*quorate.Operation, error) {
	op, err := Service(s).Check(call.Name, string(call.ID), call.Caller, Call(&call))
	return (*quorate.Operation)(op), err
}

// CheckAndDecode is Check for a call that this process may run. It also returns what core.Raw.Decoded may be set to.
func CheckAndDecode(s *quorate.Service, call quorate.Call) (*quorate.Operation, *args.Decoded, error) {
	op, decoded, err := Service(s).CheckAndDecode(call.Name, string(call.ID), call.Caller, Call(&call))
	return (*quorate.Operation)(op), decoded, err
}

// CallInTx runs a call in a transaction. If it fails, only its own writes are undone.
func CallInTx(tx *quorate.Tx, call quorate.Call) (quorate.Value, error) {
	return Handle(&tx.View).Call(Call(&call).InTxn(call.Name))
}

// Wire is a call as it goes to another node.
type Wire struct {
	Name     string
	ID       quorate.CallID
	Caller   string
	Address  string
	Login    acl.Login
	StaleMax time.Duration
	// AckedBelow is below which number the calls of the client session of the id were answered.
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

// QualifiedName returns the name of a call with its database, as core.QualifiedName does.
func QualifiedName(call *quorate.Call) string {
	return core.QualifiedName(call.Name, Raw(call).Database)
}

// SetOrigin makes a call that of a client or user.
func SetOrigin(call *quorate.Call, origin acl.Origin) {
	raw := Raw(call)
	raw.Login, raw.Address = origin.Login, origin.Address
	if call.Caller == "" {
		call.Caller = origin.Login.Caller()
	}
}

// CallerOf returns who has a share: the user who has logged in, or else the address from which a call came,
// or else the caller in this process. Clients choose the caller that they name, so one that names many must
// not get many shares, or use up those of others. It is "" for other calls of this process.
func CallerOf(call *quorate.Call) string {
	raw := Raw(call)
	return cmp.Or(raw.Login.Caller(), raw.Address, call.Caller)
}

// ErrRevoked refuses a call whose login is not valid, or not any more.
var ErrRevoked = core.ReasonRevoked.Errorf(core.CodeUnauthenticated, core.RevokedText)
