package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/core"
)

// OpenTx makes a zero transaction that of a call, as core.Handle.OpenView describes.
func OpenTx(tx *quorate.Tx, previous *quorate.View, s *quorate.Service, state core.State, at *core.ApplyContext) {
	(*core.Handle)(&tx.View).OpenTx(tx, (*core.Handle)(previous), (*core.Service)(s), state, at)
}

// OpenView is OpenTx for a view.
func OpenView(view, previous *quorate.View, s *quorate.Service, state core.ReadState, at *core.ApplyContext) {
	(*core.Handle)(view).OpenView((*core.Handle)(previous), (*core.Service)(s), state, at)
}

// BeginSpan begins a span: see core.Handle.BeginSpan.
func BeginSpan(view *quorate.View) { (*core.Handle)(view).BeginSpan() }

// EndSpan ends it, and must be deferred.
func EndSpan(view *quorate.View) { (*core.Handle)(view).EndSpan(recover()) }

// Refusal returns the error of Validate with which the Apply of a built-in command begins, since another command may call that
// directly. It is nil in a replay, which must store what release v0.1.0 has stored.
func Refusal(tx *quorate.Tx, invalid error) error {
	if invalid == nil || Context(&tx.View).Replay {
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
	OpenView(view, view, s, state, &at)
	return view
}

// ResetTx reuses a transaction, which may be zero, for another call. A node never does that.
func ResetTx(tx *quorate.Tx, s *quorate.Service, state core.State, at core.ApplyContext) {
	OpenTx(tx, &tx.View, s, state, &at)
}

// RunTx runs a function in a transaction, and returns why that cannot be committed, or nil.
func RunTx(tx *quorate.Tx, fn func(*quorate.Tx) error) error {
	h := (*core.Handle)(&tx.View)
	return core.RunView(h, func() error {
		h.CheckOperation(string(acl.Write), true)
		return fn(tx)
	})
}

// ServiceOf returns the service of a view, which may be nil.
func ServiceOf(view *quorate.View) *quorate.Service {
	return (*quorate.Service)((*core.Handle)(view).Service())
}

// ReadStateOf returns the state below a view.
func ReadStateOf(view *quorate.View) core.ReadState { return (*core.Handle)(view).State() }

// StateOf returns the state below a transaction, and its context.
func StateOf(tx *quorate.Tx) (core.State, core.ApplyContext) {
	state, _ := ReadStateOf(&tx.View).(core.State) // nil in a zero Tx
	return state, *Context(&tx.View)
}

// Context returns the context of a view, to read or change it.
func Context(view *quorate.View) *core.ApplyContext { return (*core.Handle)(view).At() }

// UserOf returns the user whose rights a view has, nil if it has all.
func UserOf(view *quorate.View) *acl.User { return Context(view).User }

// OriginOf returns the client whose call a view belongs to; zero for the process itself.
func OriginOf(view *quorate.View) acl.Origin { return Context(view).Origin }

// WithRights runs fn while a view has the rights of another user, or all rights for nil.
func WithRights(view *quorate.View, user *acl.User, fn func()) {
	at := Context(view)
	defer func(own *acl.User) { at.User = own }(at.User)
	at.User = user
	fn()
}
