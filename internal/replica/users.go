package replica

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/statemachine"
)

// Users returns the users in the state of a replica.
func (r *Replica) Users() *acl.List { return r.machine.Users() }

// withOrigin gives the origin in ctx to the calls that have none.
func withOrigin(ctx context.Context, calls []quorate.Call) []quorate.Call {
	origin, cloned := acl.OriginOf(ctx), false
	for i := 0; i < len(calls) && origin.Login != ""; i++ {
		if internal.Raw(&calls[i]).Login != "" {
			continue
		}
		if !cloned {
			calls, cloned = slices.Clone(calls), true // the caller may use its slice for other users
		}
		internal.SetOrigin(&calls[i], origin)
	}
	return calls
}

// admitFunction returns for whom a function runs, and counts it as a call of that user.
func (r *rates) admitFunction(ctx context.Context, users *acl.List) (statemachine.Actor, error) {
	login := acl.OriginOf(ctx).Login
	actor := statemachine.Actor{Caller: cmp.Or(quorate.CallerOf(ctx), login.Caller()), Login: login}
	if len(actor.Caller) > engine.CallerBytesMax {
		return actor, quorate.Errorf(quorate.CodeInvalid, "a caller of %d bytes is over the limit of %d", len(actor.Caller), engine.CallerBytesMax)
	}
	return actor, r.take(users, login)
}

// rates limits the calls per second of each user through this node, with a token bucket that holds the
// calls of one second.
type rates struct {
	// mu guards full.
	mu sync.Mutex
	// full is when the bucket of a user is full again.
	full map[string]time.Time
}

// take counts a call, or returns an error if its user has made too many.
func (r *rates) take(users *acl.List, login acl.Login) error {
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
