package admission

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
)

// Rates limits the calls per second of each user through this node, with a token bucket that holds the
// calls of one second. It is safe for concurrent use, and the zero value is ready.
type Rates struct {
	ordinary, upkeep buckets
}

// AdmitCall is Admit for a call, which may be upkeep.
func (r *Rates) AdmitCall(users *acl.List, call *quorate.Call) error {
	user := limitedUser(users, bridge.Raw(call).Login)
	if user == nil || isUpkeep(call) && r.upkeep.takeUpkeep(call, user.Rate) {
		return nil
	}
	if bridge.Raw(call).Polls && isUpkeep(call) {
		return quorate.Blocked(nil) // the client polls again, and leaves the rate to the user's other calls
	}
	return r.admit(user)
}

// Admit counts ordinary work as one call, or returns an error if its user has made too many.
func (r *Rates) Admit(users *acl.List, login acl.Login) error {
	if user := limitedUser(users, login); user != nil {
		return r.admit(user)
	}
	return nil
}

func (r *Rates) admit(user *acl.User) error {
	if !r.ordinary.take(bucket{user.Name, user.Rate}) {
		return quorate.Errorf(quorate.CodeOverloaded, "user %s is over its limit of %d calls a second", user.Name, user.Rate)
	}
	return nil
}

// limitedUser returns the user of a login if that user has a rate, and nil otherwise.
func limitedUser(users *acl.List, login acl.Login) *acl.User {
	if login == "" {
		return nil
	}
	user := users.LoggedIn(login)
	if user == nil || user.Rate == 0 {
		return nil // the state machine refuses an invalid login
	}
	return user
}
