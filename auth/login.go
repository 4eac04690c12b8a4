package auth

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/inner"
)

// Session is a client that has logged in. The zero Session is a client that has not.
type Session struct {
	origin acl.Origin
	// rootPassword is kept because the line of the secret from which it is derived may be dropped.
	rootPassword string
}

// User returns the name of the user.
func (s Session) User() string { return s.origin.Login.User() }

// Context returns a context whose calls have the rights of the session.
func (s Session) Context(ctx context.Context) context.Context {
	if s.origin.Login == "" {
		return As(ctx, "")
	}
	return acl.WithOrigin(ctx, s.origin)
}

// Rights returns the user of a session in the state of this node, or nil if the session has ended: its user
// was deleted or disabled, or its password removed. Servers use it to authorize requests that are not calls.
func (u innerUsers) Rights(s Session) *acl.User {
	if s.rootPassword != "" && !inner.Of(u.config.Secret).IsRootPassword(s.rootPassword) {
		return nil
	}
	users := u.list()
	if s.rootPassword != "" && users.IsZero() {
		users = acl.Load(nil) // root is the same in every state, and must be able to read the status
	}
	return users.LoggedIn(s.origin.Login)
}

// Anonymous returns the session of a client at an address that has not sent a password, and false if a
// login is required.
func (u innerUsers) Anonymous(address string) (Session, bool) {
	if u.config.Password != "" || u.config.Secret != nil && !u.config.Anonymous || u.list().LoggedIn(acl.Anonymous) == nil {
		return Session{}, false
	}
	return Session{origin: acl.Origin{Login: acl.Anonymous, Address: address}}, true
}

const (
	// failureDelay is how long a failed login takes at least, so that a connection has ten guesses a second.
	failureDelay = 100 * time.Millisecond
	// Each other failed login under way adds crowdDelay, up to waitMax: a thousand connections have about 500.
	crowdDelay = 2 * time.Millisecond
	// refreshTimeout bounds how long a failed login waits for newer users.
	refreshTimeout = time.Second
)

var errWrongPassword = quorate.Errorf(quorate.CodeUnauthenticated, "the user or password is wrong, or the user is disabled")

// Login checks the password of a client at an address, which has no port. If name is empty, the
// password is a bearer token: a password of default or root, or a generated password of any user.
//
// The error has quorate.CodeUnauthenticated, or CodeUnavailable if the node cannot check the password
// at the moment. A password that the node knows needs no majority.
func (u *Users) Login(ctx context.Context, address, name, password string) (Session, error) {
	s := Session{origin: acl.Origin{Address: address}}
	if (name == acl.Root || name == "") && u.config.Secret != nil && inner.Of(u.config.Secret).IsRootPassword(password) {
		s.origin.Login, s.rootPassword = acl.Root, password
		return s, nil
	}
	users := u.list()
	if users.IsZero() {
		u.delayFailure(ctx) // it may have been a guess at the password of root
		return Session{}, errNoState
	}
	login, err := u.find(ctx, users, address, name, password)
	if err == errWrongPassword {
		u.delayFailure(ctx)
		refreshing, cancel := context.WithTimeout(ctx, refreshTimeout)
		defer cancel()
		if inner.Of(u).Refresh(refreshing) != nil {
			err = quorate.Errorf(quorate.CodeUnavailable, "this node does not recognize the user or password, and cannot reach a leader to check them")
		} else if newer := u.list(); newer != users {
			login, err = u.find(ctx, newer, address, name, password)
		}
	}
	if err != nil {
		u.logFailure(address, name)
		return Session{}, err
	}
	s.origin.Login = login
	return s, nil
}

func (u *Users) delayFailure(ctx context.Context) {
	crowd := time.Duration(u.delayed.Add(1) - 1)
	defer u.delayed.Add(-1)
	backoff.Sleep(ctx, min(failureDelay+crowd*crowdDelay, waitMax))
}

// find returns the login for a password.
func (u *Users) find(ctx context.Context, users *acl.List, address, name, password string) (acl.Login, error) {
	fast := fastHash(password)
	user := users.Named(name)
	if name == "" {
		user = cmp.Or(users.WithHash(fast), users.Named(acl.Default))
	}
	if user == nil || !user.On {
		return "", errWrongPassword
	}
	if own := *u.password.Load(); user.Name == acl.Default && own != "" && equal(fast, fastHash(own)) {
		return acl.Default, nil
	}
	if _, open := inner.Of(u).Anonymous(address); user.NoPass && name != "" && (open || name != acl.Default) {
		return acl.LoginWith(name, ""), nil
	}
	hash, err := u.verifier.match(ctx, address+" "+user.Name, user.Hashes, password)
	if err != nil {
		return "", err
	}
	return acl.LoginWith(user.Name, hash), nil
}

// failureLog counts failed logins, of which one a second is logged.
type failureLog struct{ count, second atomic.Int64 }

func (u *Users) logFailure(address, name string) {
	count, now := u.failures.count.Add(1), time.Now().Unix()
	if u.failures.second.Swap(now) == now {
		return
	}
	if u.list().Named(name) == nil {
		name = "" // it may be a password in the wrong place
	}
	u.config.Log.Warn("login failed", "user", name, "client", address, "count", count)
}
