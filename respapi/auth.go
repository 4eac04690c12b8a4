package respapi

import (
	"cmp"
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/inner"
)

// authCommand answers AUTH [user] <password>.
func authCommand(c *conn, args [][]byte) {
	user, password := []byte(acl.Default), args[len(args)-1]
	switch len(args) {
	case 2:
		if c.isOpen() {
			c.reply(ErrorReply(errorf("AUTH <password> called without any password configured for the default user. " +
				"Are you sure your configuration is correct?")))
			return
		}
	case 3:
		user = args[1]
	default:
		c.reply(ErrorReply(syntaxError()))
		return
	}
	if err := c.authenticate(user, password); err != nil {
		c.reply(ErrorReply(err))
		return
	}
	c.replyOK()
}

// isOpen reports whether clients need no password. Another node may just have set one.
func (c *conn) isOpen() bool {
	_, open := inner.Of(c.server.config.Users).Anonymous(c.address)
	if open {
		c.refreshUsers()
		_, open = inner.Of(c.server.config.Users).Anonymous(c.address)
	}
	return open
}

// refreshTimeout bounds the wait for newer users. Without a majority, those of this node decide.
const refreshTimeout = 300 * time.Millisecond

func (c *conn) refreshUsers() {
	ctx, cancel := context.WithTimeout(c.server.base, refreshTimeout)
	defer cancel()
	_ = inner.Of(c.server.config.Users).Refresh(ctx)
}

// authenticate logs the client in. After an error it stays who it was, as in Redis.
func (c *conn) authenticate(user, password []byte) error {
	if _, open := inner.Of(c.server.config.Users).Anonymous(c.address); open && string(user) == acl.Default {
		c.refreshUsers() // or a new password would admit the client as anonymous, for a moment
	}
	session, err := c.server.config.Users.Login(c.server.base, c.address, string(user), string(password))
	if quorate.CodeOf(err) == quorate.CodeUnauthenticated {
		return &Error{Prefix: "WRONGPASS", Text: "invalid username-password pair or user is disabled."}
	}
	if err == nil {
		c.setSession(session, true)
	}
	return err
}

// setSession notes who the client is.
func (c *conn) setSession(session auth.Session, authenticated bool) {
	c.info.session.Store(&session)
	c.authenticated = authenticated
	c.usersUnavailable = nil
	c.reader.trusted.Store(authenticated)
	c.reader.reader.SetLimits(c.limits())
}

// setAnonymous makes the client one that has sent no password.
func (c *conn) setAnonymous() {
	users := c.server.config.Users
	unavailable := inner.Of(users).Available() // first: the users may arrive at any moment
	c.setSession(inner.Of(users).Anonymous(c.address))
	if !c.authenticated {
		c.usersUnavailable = cmp.Or(unavailable, inner.Of(users).Available())
	}
}

// retryAnonymous decides again about a client that has connected while the node could not read its users.
func (c *conn) retryAnonymous() {
	if c.usersUnavailable != nil {
		c.setAnonymous()
	}
}

// rights returns the user of a client in the state of this node, nil if it has no valid login. Any
// goroutine may call it.
func (c *conn) rights() *acl.User {
	return inner.Of(c.server.config.Users).Rights(*c.info.session.Load())
}

// revoked reports whether a client has no valid login. Any goroutine may call it.
func (c *conn) revoked() bool { return c.rights() == nil }

// session returns the session in which a command runs. The state cannot tell that the secret of root was
// dropped, and a client can delay the rest of a pipeline at will, so that is checked again after a second.
func (c *conn) session() auth.Session {
	session := *c.info.session.Load()
	if session.User() == acl.Root && time.Since(time.Unix(0, c.info.last.Load())).Abs() > time.Second && c.rights() == nil {
		return auth.Session{}
	}
	return session
}

// callContext returns a context whose calls have the rights of a client.
func (c *conn) callContext(timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.session().Context(c.server.base), timeout)
}

// endRevoked logs a client out whose login is no longer valid, and reports whether it did.
func (c *conn) endRevoked() bool {
	if !c.authenticated || c.rights() != nil {
		return false
	}
	c.setSession(auth.Session{}, false)
	c.usersUnavailable = inner.Of(c.server.config.Users).Available()
	return true
}

// adminCommands affect other clients or the node, and need no majority.
const adminCommands = "client|kill client|list config|resetstat debug quorate|recover script|flush"

// requireAdmin lets the handler of one of the adminCommands check the right when it runs, which can be long
// after it was queued.
func (cmd *command) requireAdmin() {
	handler := cmd.handler
	if handler == nil || !containsWord(adminCommands, cmd.name) {
		return
	}
	cmd.handler = func(c *conn, args [][]byte) {
		c.refreshUsers()
		if err := c.server.config.Users.CheckAdmin(c.session().Context(c.server.base)); err != nil {
			c.reply(ErrorReply(err))
			return
		}
		handler(c, args)
	}
}

// mayLoadScripts reports whether a client may use SCRIPT, which makes no call.
func (c *conn) mayLoadScripts() bool {
	may := func(user *acl.User) bool { return user != nil && user.May("eval", acl.Write) }
	if !may(c.rights()) {
		c.refreshUsers()
	}
	return may(c.rights())
}

// mayReceive reports whether a client may get the messages of a channel.
func (c *conn) mayReceive(channel string) bool {
	user := c.rights()
	return user != nil && (user.Unrestricted || user.MayUseChannel(channel) && c.mayListen(user))
}

// mayListen reports whether a user may get messages at all.
func (c *conn) mayListen(user *acl.User) bool {
	return user.Unrestricted || user.May(c.server.config.Table.Messages(nil).Name, acl.Read)
}

// sameUser reports whether another client is logged in as the user of c.
func (c *conn) sameUser(other *conn) bool {
	return c.info.user() == other.info.user() && other.rights() != nil
}
