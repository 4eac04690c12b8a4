package admission

import (
	"maps"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
)

// Rates limits the calls per second of each user through this node, with a token bucket that holds the
// calls of one second. It is safe for concurrent use, and the zero value is ready.
type Rates struct {
	// mu guards full.
	mu sync.Mutex
	// full is when the bucket of a user is full again.
	full map[string]time.Time
}

// Admit counts a call, or returns an error if its user has made too many.
func (r *Rates) Admit(users *acl.List, login acl.Login) error {
	if login == "" {
		return nil
	}
	user := users.LoggedIn(login)
	if user == nil || user.Rate == 0 {
		return nil // the state machine refuses an invalid login
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	owed := max(r.full[user.Name].Sub(now), 0) + time.Second/time.Duration(user.Rate)
	if owed > time.Second {
		return quorate.Errorf(quorate.CodeOverloaded, "user %s is over its limit of %d calls a second", user.Name, user.Rate)
	}
	if r.full == nil {
		r.full = make(map[string]time.Time)
	} else if len(r.full) > acl.UsersMax {
		maps.DeleteFunc(r.full, func(name string, _ time.Time) bool { return users.Named(name) == nil })
	}
	r.full[user.Name] = now.Add(owed)
	return nil
}
