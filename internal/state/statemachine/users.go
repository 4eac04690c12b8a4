package statemachine

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/internal/storage"
)

// A change to the users ends its log entry, which is marked. So a node caches the users, and reloads them only after a marked
// entry. Users are changed through Update, so every service has them without declaring a table.
//
// A login identifies the password that was presented. A lagging node may accept a removed password, but the calls still fail. A
// retry gets its cached reply even if its user has since lost the right, because not_applied would be false.

// Users returns the users of the current state.
func (m *Machine) Users() *acl.List {
	if users := m.users.Load(); users != nil {
		return users
	}
	view := m.View()
	defer view.Release()
	return m.usersOf(view)
}

// usersOf returns the users of a view, or those of a newer state.
func (m *Machine) usersOf(view *storage.View) *acl.List {
	if users := m.users.Load(); users != nil {
		return users
	}
	users := acl.Load(view)
	if view.Err() != nil {
		return new(acl.List) // a closed state looks empty, and would admit every client
	}
	return users
}

// StepBasis is the part of the state on which ReadStep depends. While it stays equal, so do the results for a call.
type StepBasis struct {
	users  *acl.List
	shapes *shapes
}

// StepBasis returns the basis of the current state.
func (m *Machine) StepBasis() StepBasis { return StepBasis{m.Users(), m.currentShapes()} }

// ReadStep returns the step in a call of a watch, and the keys in it that its user may read now.
func (m *Machine) ReadStep(call *quorate.Call) (watchstep.Step, acl.Ranges, error) {
	var at core.ApplyContext
	if _, err := actorOf(call).authorize(&at, m.Users()); err != nil {
		return watchstep.Step{}, nil, err
	}
	op, _ := bridge.Lookup(m.service, call)
	if err := m.watchRefusal(bridge.Operation(op).Info().WatchedTable); err != nil {
		return watchstep.Step{}, nil, err
	}
	view := bridge.NewView(m.service, nil, at)
	step, keys, err := bridge.Operation(op).ReadStep(bridge.Handle(view), bridge.Raw(call))
	if err == nil {
		err = m.checkWatcher(call, bridge.Operation(op).Info().WatchedTable, &step)
	}
	return step, keys, err
}

// Actor is for whom a function runs.
type Actor struct {
	Caller string
	acl.Origin
	// ID and TraceParent are the fields of quorate.Call.
	ID          quorate.CallID
	TraceParent string
	// Revision, if not nil, gets the revision that RunView reads.
	Revision *uint64
}

func actorOf(call *quorate.Call) Actor {
	raw := bridge.Raw(call)
	return Actor{call.Caller, acl.Origin{Login: raw.Login, Address: raw.Address}, call.ID, call.TraceParent, nil}
}

// authorize sets the caller and the rights of a context. It returns the user, nil for the process itself.
func (a Actor) authorize(at *core.ApplyContext, users *acl.List) (*acl.User, error) {
	at.Caller, at.Origin, at.User = a.Caller, a.Origin, nil
	at.ID, at.TraceParent = string(a.ID), a.TraceParent
	if a.Login == "" {
		return nil, nil
	}
	user := users.LoggedIn(a.Login)
	switch {
	case users.IsZero():
		return nil, quorate.Errorf(quorate.CodeUnavailable, "this node cannot read its users")
	case user == nil:
		return nil, bridge.ErrRevoked
	case user.Unrestricted:
		return user, nil
	case a.Caller != a.Login.Caller() && !user.IsAdmin():
		return nil, quorate.Errorf(quorate.CodeForbidden, "user %s cannot call on behalf of %q: that needs +@admin", user.Name, a.Caller)
	}
	at.User = user
	return user, nil
}
