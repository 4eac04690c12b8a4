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

// This file turns a name and a password into a Session. It must work on any node, also without a majority, and it must
// make guessing slow. The difficulty is that the users are in the replicated state, of which this node's copy may lag.
//
// The result of a login is an acl.Login: the user's name, and which of the user's passwords was shown. It holds no rights.
// The state machine looks the login up again for each call. So this node may accept a password from its own copy without
// asking the leader: if the password has been removed meanwhile, the calls fail. A refusal is different, because a client
// would give up on a password that is only new. So the node catches up with the leader before it refuses.
//
// Two users are special. "default" is the user of clients that name none. "root" is whoever knows a password that is
// derived from the cluster's secret, which is a file on each node and not a part of the state.
//
// Invariants:
//
//   - A password that this node knows needs no majority. The password of root does not even need a readable state.
//   - A password is called wrong only after the node has caught up. If it cannot, the error is CodeUnavailable.
//   - The answer to a wrong password is delayed. Neither its error nor its time says whether the user exists.
//   - The zero Session has no rights, although a context without any identity has all rights.

// Session is a client that has logged in. The zero Session is a client that has not.
type Session struct {
	origin acl.Origin
	// rootPassword is the password that root has shown, and empty for other users. The file of the secret may have several
	// lines during a rotation. Rights checks the password again, so that dropping a line ends its sessions.
	rootPassword string
}

// User returns the name of the user.
func (s Session) User() string { return s.origin.Login.User() }

// Context returns a context whose calls have the rights of the session.
func (s Session) Context(ctx context.Context) context.Context {
	if s.origin.Login == "" {
		return As(ctx, "") // As turns the empty name into a user that does not exist
	}
	return acl.WithOrigin(ctx, s.origin)
}

// Rights returns the user of a session in the state of this node, or nil if the session has ended: its user
// was deleted or disabled, or its password removed. Servers use it to authorize requests that are not calls.
func (u innerUsers) Rights(s Session) *acl.User {
	isRoot := s.rootPassword != ""
	if isRoot && !inner.Of(u.config.Secret).IsRootPassword(s.rootPassword) {
		return nil
	}
	users := u.list()
	if isRoot && users.IsZero() {
		// The state cannot be read, and root must still be able to see the node's status. Root is the same in every state,
		// so the users of an empty state serve.
		users = acl.Load(nil)
	}
	return users.LoggedIn(s.origin.Login)
}

// Anonymous returns the session of a client at an address that has not sent a password. It returns false if a login is
// required, and also while the node cannot read its state.
func (u innerUsers) Anonymous(address string) (Session, bool) {
	secretRequiresLogin := u.config.Secret != nil && !u.config.Anonymous
	if u.config.Password != "" || secretRequiresLogin {
		return Session{}, false
	}
	// The anonymous login is valid only while the default user is enabled and needs no password.
	if u.list().LoggedIn(acl.Anonymous) == nil {
		return Session{}, false
	}
	return Session{origin: acl.Origin{Login: acl.Anonymous, Address: address}}, true
}

const (
	// failureDelay is the least time that a wrong password takes, so that a connection has ten guesses a second.
	failureDelay = 100 * time.Millisecond
	// Each other failed login that is being delayed adds crowdDelay, up to waitMax in all. So more connections help little:
	// a thousand connections have about 500 guesses a second together.
	crowdDelay = 2 * time.Millisecond
	// refreshTimeout bounds how long a failed login waits for this node to catch up with the leader.
	refreshTimeout = time.Second
)

var errWrongPassword = quorate.Errorf(quorate.CodeUnauthenticated, "the user or password is wrong, or the user is disabled")

// Login checks the password of a client at an address, which has no port. If name is empty, the
// password is a bearer token: a password of default or root, or a generated password of any user.
//
// The error has quorate.CodeUnauthenticated, or CodeUnavailable if the node cannot check the password
// at the moment. A password that the node knows needs no majority.
func (u *Users) Login(ctx context.Context, address, name, password string) (Session, error) {
	mayBeRoot := (name == acl.Root || name == "") && u.config.Secret != nil
	if mayBeRoot && inner.Of(u.config.Secret).IsRootPassword(password) {
		return Session{origin: acl.Origin{Login: acl.Root, Address: address}, rootPassword: password}, nil
	}
	users := u.list()
	if users.IsZero() {
		// The state cannot be read. The answer still tells that the password is not root's, so it is delayed too.
		u.delayFailure(ctx)
		return Session{}, errNoState
	}
	login, err := u.find(ctx, users, address, name, password)
	if err == errWrongPassword {
		u.delayFailure(ctx)
		login, err = u.findAfterRefresh(ctx, users, address, name, password)
	}
	if err != nil {
		u.logFailure(address, name)
		return Session{}, err
	}
	return Session{origin: acl.Origin{Login: login, Address: address}}, nil
}

// delayFailure waits before a failed login is answered, or until ctx ends. The more logins fail at once, the longer it waits.
func (u *Users) delayFailure(ctx context.Context) {
	others := time.Duration(u.delayed.Add(1) - 1)
	defer u.delayed.Add(-1)
	backoff.Sleep(ctx, min(failureDelay+others*crowdDelay, waitMax))
}

// findAfterRefresh gives a second chance to a password that the users in tried have refused. The user or the password may
// just have been added through another node.
func (u *Users) findAfterRefresh(ctx context.Context, tried *acl.List, address, name, password string) (acl.Login, error) {
	refreshing, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	if inner.Of(u).Refresh(refreshing) != nil {
		return "", quorate.Errorf(quorate.CodeUnavailable, "this node does not recognize the user or password, and cannot reach a leader to check them")
	}
	// A list is immutable, so the same pointer means that no user has changed.
	current := u.list()
	if current == tried {
		return "", errWrongPassword
	}
	return u.find(ctx, current, address, name, password)
}

// find returns the login for a name and a password among the given users. The error is errWrongPassword, or errBusy if the
// password did not get its turn to be hashed.
func (u *Users) find(ctx context.Context, users *acl.List, address, name, password string) (acl.Login, error) {
	fast := fastHash(password)
	isToken := name == ""
	user := users.Named(name)
	if isToken {
		// A generated password is stored as its unsalted fast hash, so it identifies its user. Any other token can only be
		// a password of the default user.
		user = cmp.Or(users.WithHash(fast), users.Named(acl.Default))
	}
	if user == nil || !user.On {
		// No password matches, but the refusal must take as long as for any user.
		_, err := u.verifier.match(ctx, address, u.verifier.accountOf(users, name, nil), password)
		return "", err
	}

	// The state does not know Config.Password. So this login is the name alone, which means that the node vouches for it.
	configured := *u.password.Load()
	if user.Name == acl.Default && configured != "" && equal(fast, fastHash(configured)) {
		return acl.Default, nil
	}

	// A user with the rule nopass accepts any password, as in Redis, but only by name: an unknown token must not pass as
	// the default user. The default user has that rule from the start. So it counts for that user only if clients need no
	// login anyway, or any password would bypass Config.Secret and Config.Password.
	if user.NoPass && !isToken {
		_, admitsAnonymous := inner.Of(u).Anonymous(address)
		if name != acl.Default || admitsAnonymous {
			return acl.LoginWith(name, ""), nil
		}
	}

	hash, err := u.verifier.match(ctx, address, u.verifier.accountOf(users, name, user.Hashes), password)
	if err != nil {
		return "", err
	}
	return acl.LoginWith(user.Name, hash), nil
}

// failureLog keeps failed logins from flooding the log.
type failureLog struct {
	// count is the number of all failed logins so far.
	count atomic.Int64
	// second is the Unix time of the last failed login, in seconds.
	second atomic.Int64
}

// logFailure counts a failed login, and logs it if it is the first in its second.
func (u *Users) logFailure(address, name string) {
	count, now := u.failures.count.Add(1), time.Now().Unix()
	if u.failures.second.Swap(now) == now {
		return
	}
	if u.list().Named(name) == nil {
		name = "" // an unknown name may be a password in the wrong place, which must not be logged
	}
	u.config.Log.Warn("login failed", "user", name, "client", address, "count", count)
}
