package bridge

import (
	"cmp"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/shape"
)

// Functions that engine.CallHooks describes.
var (
	Raw                = hooks.Calls.Raw
	NewCall            = hooks.Calls.NewCall
	FunctionWithResult = hooks.Calls.FunctionWithResult
	Lookup             = hooks.Calls.Lookup
	Bind               = hooks.Calls.Bind
	Check              = hooks.Calls.Check
	CheckShapes        = hooks.Calls.CheckShapes
	CheckSize          = hooks.Calls.CheckSize
	LeaveSizeToNode    = hooks.Calls.LeaveSizeToNode
	Apply              = hooks.Calls.Apply
	Read               = hooks.Calls.Read
	CallInTx           = hooks.Calls.Call
	ReadStep           = hooks.Calls.ReadStep
)

// Function is FunctionWithResult for a function without a result.
func Function(s *quorate.Service, fn func(*quorate.Tx) error) quorate.Call {
	return FunctionWithResult(s, func(tx *quorate.Tx) (quorate.Value, error) { return quorate.Value{}, fn(tx) })
}

// ShapeConflict is engine.ShapeConflict for a call, with the code of its error.
func ShapeConflict(call *quorate.Call, sent, assumed, executor *shape.Calls) error {
	if err := engine.ShapeConflict(call.Name, Raw(call).Args, sent, assumed, executor); err != nil {
		return quorate.Errorf(quorate.CodeInvalid, "%v", err)
	}
	return nil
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

// QualifiedName returns the name of a call with its database, as engine.QualifiedName does.
func QualifiedName(call *quorate.Call) string {
	return engine.QualifiedName(call.Name, Raw(call).Database)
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
var ErrRevoked = quorate.Errorf(quorate.CodeUnauthenticated, "the user is disabled or deleted, or needs another password")
