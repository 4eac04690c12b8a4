package dump

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/sys/dial"
)

// redisTimeout is how long a Redis server may take to answer.
const redisTimeout = time.Minute

// IsRedis reports whether a source is the URL of a Redis server, and not the name of a file.
func IsRedis(from string) bool {
	scheme, _, found := strings.Cut(from, "://")
	return found && (strings.EqualFold(scheme, "redis") || strings.EqualFold(scheme, "rediss"))
}

// redisURL says how to connect to a Redis server, and to the other nodes of its cluster.
type redisURL struct {
	scheme, addr   string
	user, password string
	database       int
	// namesDatabase is false if database is 0 by default.
	namesDatabase bool
}

// parseRedisURL parses redis://USER:PASSWORD@HOST:PORT/DATABASE. Its errors do not quote it, since it may have a
// password.
func parseRedisURL(text, defaultPassword string) (redisURL, error) {
	const advice = "write redis://USER@HOST:PORT/DATABASE"
	parsed, err := url.Parse(text)
	if err != nil {
		return redisURL{}, errors.New("the address is not valid: " + advice)
	}
	password, _ := parsed.User.Password()
	u := redisURL{
		scheme: parsed.Scheme, addr: net.JoinHostPort(parsed.Hostname(), cmp.Or(parsed.Port(), "6379")),
		user: parsed.User.Username(), password: cmp.Or(password, defaultPassword),
	}
	if database := cmp.Or(parsed.Query().Get("db"), strings.Trim(parsed.Path, "/")); database != "" {
		u.namesDatabase = true
		u.database, err = strconv.Atoi(database)
		if err != nil || u.database < 0 {
			return redisURL{}, errors.New("the database in the address is not a non-negative integer: " + advice)
		}
	}
	return u, nil
}

// ofDatabase returns the URL of another database, without the password.
func (u redisURL) ofDatabase(database int) string {
	other := url.URL{Scheme: u.scheme, Host: u.addr, Path: "/" + strconv.Itoa(database)}
	if u.user != "" {
		other.User = url.User(u.user)
	}
	return other.String()
}

// redisConn is a connection to one Redis server, logged in and with the database selected. It ends with its context.
type redisConn struct {
	ctx     context.Context
	url     redisURL
	addr    string
	conn    net.Conn
	replies *resp.ReplyReader
	// detach ends the watch of ctx.
	detach func() bool
}

func dialRedis(ctx context.Context, u redisURL, addr string) (*redisConn, error) {
	c := &redisConn{ctx: ctx, url: u, addr: addr}
	return c, c.connect()
}

// connect replaces the connection. It leaves none if it fails.
func (c *redisConn) connect() error {
	c.close()
	conn, err := c.dial()
	if err != nil {
		return err
	}
	c.conn, c.replies = conn, resp.NewReplyReader(conn, resp.DefaultReplyLimits())
	c.detach = context.AfterFunc(c.ctx, func() { _ = conn.Close() })
	if err := c.login(); err != nil {
		c.close()
		return err
	}
	return nil
}

// dial returns a connection, with TLS if the URL asks for that.
func (c *redisConn) dial() (net.Conn, error) {
	var dialer dial.Dialer
	defer dialer.Close()
	conn, err := dialer.Dial(dial.WithConnectTimeout(c.ctx, redisTimeout), c.addr)
	if err != nil || c.url.scheme != "rediss" {
		return conn, err
	}
	return dial.Secure(c.ctx, conn, c.addr, new(tls.Config), redisTimeout)
}

func (c *redisConn) close() {
	if c.conn != nil {
		c.detach()
		_ = c.conn.Close() // it has only read
		c.conn = nil
	}
}

// login authenticates, and selects the database.
func (c *redisConn) login() error {
	var commands [][]string
	switch {
	case c.url.password != "" && c.url.user != "":
		commands = append(commands, []string{"AUTH", c.url.user, c.url.password})
	case c.url.password != "":
		commands = append(commands, []string{"AUTH", c.url.password})
	}
	if c.url.database != 0 {
		commands = append(commands, []string{"SELECT", strconv.Itoa(c.url.database)})
	}
	if err := c.send(commands); err != nil {
		return err
	}
	for range commands {
		reply, err := c.replies.Read()
		if err != nil {
			return c.failure(err)
		}
		if reply.IsError() {
			return serverError(reply)
		}
	}
	return nil
}

// serverError returns an error reply as the error of an import.
func serverError(reply resp.Value) error {
	if reply.Prefix() == "NOAUTH" {
		return fmt.Errorf("the Redis server answers: %s Set its password in the variable REDISCLI_AUTH", printable(reply.Text()))
	}
	return fmt.Errorf("the Redis server answers: %s", printable(reply.Text()))
}

// printable escapes the control characters in a text from a server.
func printable(text string) string {
	quoted := strconv.Quote(text)
	return quoted[1 : len(quoted)-1]
}

// failure explains an error of the connection.
func (c *redisConn) failure(err error) error {
	if c.ctx.Err() != nil {
		return c.ctx.Err()
	}
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return fmt.Errorf("the Redis server at %s closed the connection", c.addr)
	}
	return fmt.Errorf("the connection to the Redis server at %s failed: %w", c.addr, err)
}

// send sends commands without waiting for the replies.
func (c *redisConn) send(commands [][]string) error {
	var request []byte
	for _, command := range commands {
		request = resp.AppendArray(request, len(command))
		for _, word := range command {
			request = resp.AppendBulk(request, word)
		}
	}
	err := c.conn.SetDeadline(time.Now().Add(redisTimeout))
	if err == nil {
		_, err = c.conn.Write(request)
	}
	if err != nil {
		return c.failure(err)
	}
	return nil
}

// receive returns the next replies, which may be errors of the server. For a reply beyond the limits of the reader it
// returns a *keyError. The connection is then a new one, and the replies to all commands that were sent are lost.
func (c *redisConn) receive(count int) ([]resp.Value, error) {
	if err := c.conn.SetDeadline(time.Now().Add(redisTimeout)); err != nil {
		return nil, c.failure(err)
	}
	replies := make([]resp.Value, count)
	for i := range replies {
		var err error
		replies[i], err = c.replies.Read()
		if invalid, ok := errors.AsType[*resp.ProtocolError](err); ok && invalid.TooLarge() {
			limits := resp.DefaultReplyLimits()
			tooLarge := fmt.Sprintf("a reply of the Redis server is over the limit of %d bytes or %d values", limits.Bytes, limits.Values)
			return nil, cmp.Or(c.connect(), error(&keyError{reason: tooLarge, tooLarge: true}))
		}
		if err != nil {
			return nil, c.failure(err)
		}
	}
	return replies, nil
}

// do sends commands and returns their replies, as receive does.
func (c *redisConn) do(commands ...[]string) ([]resp.Value, error) {
	if err := c.send(commands); err != nil {
		return nil, err
	}
	return c.receive(len(commands))
}
