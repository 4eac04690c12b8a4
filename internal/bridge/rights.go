package bridge

import (
	"cmp"
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
)

// ErrRevoked refuses a call whose login is not valid, or not any more.
var ErrRevoked = quorate.Errorf(quorate.CodeUnauthenticated, "the user is disabled or deleted, or needs another password")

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

// Indirect marks a table whose rows need no rights, because its operations check a key or a channel before
// they use them. owned returns the rows that count as a part of the keys in some ranges.
func Indirect[K, V any](table quorate.Table[K, V], owned func(*quorate.View, acl.Ranges) []quorate.Bound[K]) quorate.Table[K, V] {
	hooks.Indirect(table, owned)
	return table
}

// UserOf returns the user whose rights a view has, nil if it has all.
func UserOf(view *quorate.View) *acl.User { return hooks.Context(view).User }

// OriginOf returns the client whose call a view belongs to; zero for the process itself.
func OriginOf(view *quorate.View) acl.Origin { return hooks.Context(view).Origin }

// WithRights runs fn while a view has the rights of another user, or all rights for nil.
func WithRights(view *quorate.View, user *acl.User, fn func()) {
	at := hooks.Context(view)
	defer func(own *acl.User) { at.User = own }(at.User)
	at.User = user
	fn()
}
