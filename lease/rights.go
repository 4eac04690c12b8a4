package lease

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
)

// A user with a rule lock= may use only the locks that those rules name, and only its own sessions. For other users,
// the rights for the tables decide.

// checkLock refuses a lock that the user may not use.
func checkLock(view *quorate.View, name string) error {
	if user := internal.UserOf(view); !user.MayUseLock(name) {
		return quorate.Errorf(quorate.CodeForbidden, "user %s has no permissions to use the lock %.64q", user.Name, name)
	}
	return nil
}

// checkOwner refuses a session that the user may not use.
func checkOwner(view *quorate.View, id ID, owner string) error {
	if user := internal.UserOf(view); user.HasLockRules() && owner != view.Caller() {
		return quorate.Errorf(quorate.CodeForbidden, "user %s has no permissions to use session %d, which another user has opened", user.Name, id)
	}
	return nil
}
