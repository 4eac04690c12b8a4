// Package acl defines users and their rights, in a subset of the ACL language of Redis, and how they are
// stored in the state.
//
// Each call of a client carries a Login. The state machine looks it up in the List of the state on which
// the call runs, and package quorate asks the User before each operation and each access to a row. So a
// change holds from its log entry on, however old the state of the node was that checked the password.
//
// Package auth checks passwords and changes users.
//
// It is tested through that package:
//
//	go test ./auth
package acl

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
)

// Users that always exist.
const (
	// Default is the user of clients that name none. At first it has all rights and no password.
	Default = "default"
	// Root is the holder of the cluster's secret. It has all rights and cannot be changed.
	Root = "root"
)

// Login is the name of a user, then a space and the end of the hash of the password that the client has
// shown. A name alone is a user for whom the node vouches. The empty Login is the process itself, which has
// all rights.
type Login string

// Anonymous is the login of a client that has shown no password.
const Anonymous Login = Default + " " + noPass

// LoginWith returns the login of a user with one of its password hashes, or with none.
func LoginWith(name, hash string) Login {
	if hash == "" {
		return Login(name + " " + noPass)
	}
	return Login(name + " " + hash[len(hash)-16:])
}

// User returns the name of the user.
func (l Login) User() string {
	name, _, _ := strings.Cut(string(l), " ")
	return name
}

// Caller returns the name that operations see as their caller: "" for Default.
func (l Login) Caller() string {
	if l == Anonymous || l.User() == Default {
		return ""
	}
	return l.User()
}

// Origin is where calls come from.
type Origin struct {
	Login Login
	// Address is that of the client, without its port; "" within the process.
	Address string
}

// originContext is context.WithValue in one allocation instead of two. Each request needs one.
type originContext struct {
	context.Context
	origin Origin
}

type originKey struct{}

// Value implements context.Context.
func (c *originContext) Value(key any) any {
	if key == (originKey{}) {
		return &c.origin
	}
	return c.Context.Value(key)
}

// WithOrigin returns a context whose calls have an origin.
func WithOrigin(ctx context.Context, origin Origin) context.Context {
	return &originContext{ctx, origin}
}

// OriginOf returns what WithOrigin has set, or the zero Origin.
func OriginOf(ctx context.Context) Origin {
	if origin, ok := ctx.Value(originKey{}).(*Origin); ok {
		return *origin
	}
	return Origin{}
}

// Users and the audit trail are in the key space of the tables. No name of a table begins with a zero byte,
// so no operation reaches them. A user is stored as its rules:
//
//	"\x00acl/user/ann"    "on #2bb8…a25b ~user:* resetchannels -@all +@read +inc rate=100/s"
//
// A release that does not know one of the rules takes the user for disabled.
const (
	// Prefix begins all these keys.
	Prefix     = "\x00acl/"
	userPrefix = Prefix + "user/"
)

// Key returns the key of a user in the state.
func Key(name string) []byte { return []byte(userPrefix + name) }

// List is all users of one state. It is immutable. The zero List has none, not even Default.
type List struct {
	byName  map[string]*User
	byLogin map[Login]*User
	byHash  map[string]*User // nil for a hash that several users have
	// anonymous is byLogin[Anonymous], so that a cluster without users pays no lookup for each call.
	anonymous *User
}

// Scanner is the part of a state that Load needs.
type Scanner interface {
	Scan(start, end []byte) iter.Seq2[[]byte, []byte]
}

// Load returns the users of a state, or those of an empty one for nil.
func Load(state Scanner) *List {
	const all = "on allkeys allchannels allcommands"
	l := &List{
		byName:  map[string]*User{Default: parse(Default, all+" "+noPass), Root: parse(Root, all)},
		byLogin: make(map[Login]*User), byHash: make(map[string]*User),
	}
	if state != nil {
		for key, rules := range state.Scan([]byte(userPrefix), []byte(prefixEnd(userPrefix))) {
			name := string(key[len(userPrefix):])
			l.byName[name] = parse(name, string(rules))
		}
	}
	for _, u := range l.byName {
		if u.On {
			l.addLogins(u)
		}
	}
	l.anonymous = l.byLogin[Anonymous]
	return l
}

func (l *List) addLogins(u *User) {
	l.byLogin[Login(u.Name)] = u
	if u.NoPass {
		l.byLogin[LoginWith(u.Name, "")] = u
	}
	for _, hash := range u.Hashes {
		l.byLogin[LoginWith(u.Name, hash)] = u
		if _, shared := l.byHash[hash]; shared {
			l.byHash[hash] = nil
		} else {
			l.byHash[hash] = u
		}
	}
}

// parse returns a stored user.
func parse(name, rules string) *User {
	u := &User{Name: name}
	if parsed, err := u.With(strings.Fields(rules)); err == nil {
		return parsed
	}
	return u
}

// LoggedIn returns the user of a login, or nil if it was deleted or disabled or no longer has that
// password.
func (l *List) LoggedIn(login Login) *User {
	if login == Anonymous {
		return l.anonymous
	}
	return l.byLogin[login]
}

// IsZero reports whether l is the zero List, which stands for a state that cannot be read.
func (l *List) IsZero() bool { return l.byName == nil }

// Named returns the user with a name, or nil.
func (l *List) Named(name string) *User { return l.byName[name] }

// WithHash returns the only enabled user with a password hash, or nil.
func (l *List) WithHash(hash string) *User { return l.byHash[hash] }

// Names returns the names of all users but Root, in order.
func (l *List) Names() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.byName)), func(name string) bool { return name == Root })
}

// OnlyAnonymous reports whether Default has no password, and Root is the only other user.
func (l *List) OnlyAnonymous() bool { return len(l.byName) == 2 && l.LoggedIn(Anonymous) != nil }
