package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/core"
)

// Refusal returns the error of Validate with which the Apply of a built-in command begins, since another command may call
// that directly.
//
// Stored(v0.1.0): it is nil in a replay, which must store what that release has stored.
func Refusal(tx *quorate.Tx, invalid error) error {
	if invalid == nil || Handle(&tx.View).At().Replay {
		return nil
	}
	return invalid
}

// NewTx returns the transaction of a command.
func NewTx(s *quorate.Service, state core.State, at core.ApplyContext) *quorate.Tx {
	tx := new(quorate.Tx)
	ResetTx(tx, s, state, at)
	return tx
}

// NewView returns the view of a query.
func NewView(s *quorate.Service, state core.ReadState, at core.ApplyContext) *quorate.View {
	view := new(quorate.View)
	Handle(view).OpenView(Handle(view), Service(s), state, &at)
	return view
}

// ResetTx reuses a transaction, which may be zero, for another call. A node never does that.
func ResetTx(tx *quorate.Tx, s *quorate.Service, state core.State, at core.ApplyContext) {
	h := Handle(&tx.View)
	h.OpenTx(tx, h, Service(s), state, &at)
}

// Revision is Tx.Revision for built-in operations, which may also run in the function of Update. On a follower, concurrent
// functions can get the same number there. It is still greater than the revision of every earlier write to the rows that the
// transaction reads or writes.
func Revision(tx *quorate.Tx) uint64 { return Handle(&tx.View).At().Revision }

// RunTx runs the function of DB.Update in a transaction, and returns why that cannot be committed, or nil.
func RunTx(tx *quorate.Tx, fn func(*quorate.Tx) error) error {
	h := Handle(&tx.View)
	h.At().InUpdate = true
	return core.RunFunction(h, func() error {
		h.CheckOperation(string(acl.Write), true)
		return fn(tx)
	})
}

// ServiceOf returns the service of a view, which may be nil.
func ServiceOf(view *quorate.View) *quorate.Service {
	return (*quorate.Service)(Handle(view).Service())
}

// StateOf returns the state below a transaction, and its context.
func StateOf(tx *quorate.Tx) (core.State, core.ApplyContext) {
	state, _ := Handle(&tx.View).State().(core.State) // nil in a zero Tx
	return state, *Handle(&tx.View).At()
}

// WithRights runs fn while a view has the rights of another user, or all rights for nil.
func WithRights(view *quorate.View, user *acl.User, fn func()) {
	at := Handle(view).At()
	defer func(own *acl.User) { at.User = own }(at.User)
	at.User = user
	fn()
}
