package server

import (
	"context"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/base/share"
)

var errNoUsers = quorate.Errorf(quorate.CodeUnauthenticated,
	"server.Login needs the context of Listener.Serve, and a server with a secret or a password")

// usersKey is the context key of the *auth.Users for Login.
type usersKey struct{}

// Login checks the password of a Listener's client at a remote address, as the APIs do: see auth.Users.Login. ctx is
// the context of Listener.Serve, or is derived from it. Calls with Session.Context have the rights of the user.
//
// Without Config.Secret or Password it refuses all clients, because the default user would accept any password.
func Login(ctx context.Context, address, user, password string) (auth.Session, error) {
	users, ok := ctx.Value(usersKey{}).(*auth.Users)
	if !ok {
		return auth.Session{}, errNoUsers
	}
	// A client that can end ctx would skip the delay after each guess.
	return users.Login(context.WithoutCancel(ctx), share.Host(address), user, password)
}

// withUsers returns a context for Login.
func (s *Server) withUsers(ctx context.Context, users *auth.Users) context.Context {
	if !s.config.hasLogin() {
		return ctx
	}
	return context.WithValue(ctx, usersKey{}, users)
}
