package respapi

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/acl"
)

// authCommand answers AUTH [user] <password>.
func authCommand(c *conn, args [][]byte) {
	user, password := []byte(acl.Default), args[len(args)-1]
	switch len(args) {
	case 2:
		if isOpen(c) {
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
func isOpen(c *conn) bool {
	_, open := c.server.config.Users.Anonymous(c.address)
	if open {
		refreshUsers(c)
		_, open = c.server.config.Users.Anonymous(c.address)
	}
	return open
}

// refreshTimeout bounds the wait for newer users. Without a majority, those of this node decide.
const refreshTimeout = 300 * time.Millisecond

func refreshUsers(c *conn) {
	ctx, cancel := context.WithTimeout(c.server.base, refreshTimeout)
	defer cancel()
	_ = c.server.config.Users.Refresh(ctx)
}

// authenticate logs the client in. After an error it stays who it was, as in Redis.
func (c *conn) authenticate(user, password []byte) error {
	if _, open := c.server.config.Users.Anonymous(c.address); open && string(user) == acl.Default {
		refreshUsers(c) // or a new password would admit the client as anonymous, for a moment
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
	c.reader.reader.SetLimits(c.limits())
}

// rightsOf returns the user of a client in the state of this node, nil if it has no valid login. Any
// goroutine may call it.
func rightsOf(c *conn) *acl.User { return c.server.config.Users.Rights(*c.info.session.Load()) }

// sessionOf returns the session in which a command runs. The state cannot tell that the secret of root was
// dropped, and a client can delay the rest of a pipeline at will, so that is checked again after a second.
func sessionOf(c *conn) auth.Session {
	session := *c.info.session.Load()
	if session.User() == acl.Root && time.Since(time.Unix(0, c.info.last.Load())).Abs() > time.Second && rightsOf(c) == nil {
		return auth.Session{}
	}
	return session
}

// contextOf returns a context whose calls have the rights of a client.
func contextOf(c *conn, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(sessionOf(c).Context(c.server.base), timeout)
}

// endRevoked logs a client out whose login is no longer valid, and reports whether it did.
func endRevoked(c *conn) bool {
	if !c.authenticated || rightsOf(c) != nil {
		return false
	}
	c.setSession(auth.Session{}, false)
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
		refreshUsers(c)
		if err := c.server.config.Users.CheckAdmin(sessionOf(c).Context(c.server.base)); err != nil {
			c.reply(ErrorReply(err))
			return
		}
		handler(c, args)
	}
}

// mayLoadScripts reports whether a client may use SCRIPT, which makes no call.
func mayLoadScripts(c *conn) bool {
	may := func(user *acl.User) bool { return user != nil && user.May("eval", acl.Write) }
	if !may(rightsOf(c)) {
		refreshUsers(c)
	}
	return may(rightsOf(c))
}

// mayReceive reports whether a client may get the messages of a channel.
func mayReceive(c *conn, channel string) bool {
	user := rightsOf(c)
	return user != nil && (user.Unrestricted || user.MayUseChannel(channel) && mayListen(c, user))
}

// mayListen reports whether a user may get messages at all.
func mayListen(c *conn, user *acl.User) bool {
	return user.Unrestricted || user.May(c.server.config.Table.Messages(nil).Name, acl.Read)
}

// sameUser reports whether another client is logged in as the user of c.
func sameUser(c, other *conn) bool {
	return c.info.user() == other.info.user() && rightsOf(other) != nil
}
