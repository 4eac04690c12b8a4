package lease

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
)

// A user with a rule lock= may use only the locks that those rules name, and only its own sessions. For other users,
// the rights for the tables decide.

// checkLock refuses a lock that the user may not use.
func checkLock(view *quorate.View, name string) error {
	if user := bridge.Handle(view).At().User; !user.MayUseLock(name) {
		return quorate.Errorf(quorate.CodeForbidden, "user %s has no permissions to use the lock %.64q", user.Name, name)
	}
	return nil
}

// owner is who has opened a session or made a claim: the name of a caller, or one of the values below. Those are short,
// because each renewal rewrites the owner of its session.
type owner string

const (
	ownerUnknown owner = "" // Stored(v0.3.0): a leader of that release recorded no owner
	ownerDefault owner = "*"
	ownerProcess owner = "-" // the process of a node
)

func callerAsOwner(view *quorate.View) owner {
	if name := view.Caller(); name != "" {
		return owner(name)
	}
	if bridge.Handle(view).At().Origin.Login == "" {
		return ownerProcess
	}
	return ownerDefault
}

// user returns the name of the owner's user, or "" if it has none.
func (o owner) user() string {
	switch o {
	case ownerDefault:
		return acl.Default
	case ownerProcess:
		return ""
	}
	return string(o)
}

// isForcedBy reports whether a call is known to come from another caller than the owner.
func (o owner) isForcedBy(view *quorate.View) bool {
	return o != ownerUnknown && o != callerAsOwner(view)
}

// checkOwner refuses a session that the user may not use.
func checkOwner(view *quorate.View, id ID, o owner) error {
	if user := bridge.Handle(view).At().User; user.HasLockRules() && o != callerAsOwner(view) {
		return quorate.Errorf(quorate.CodeForbidden, "user %s has no permissions to use session %d, because it is not that session's owner", user.Name, id)
	}
	return nil
}
