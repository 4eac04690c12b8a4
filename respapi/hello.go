package respapi

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/resp"
)

// redisVersion is the version of Redis that this server imitates. Clients choose their commands by
// it.
const redisVersion = "7.0.15"

// connectionCommands returns the commands about the connection: greeting, authentication, and end.
func connectionCommands() map[string]*command {
	return map[string]*command{
		"PING":   {handler: ping},
		"ECHO":   {handler: func(c *conn, args [][]byte) { c.reply(bulk(args[1])) }},
		"SELECT": {handler: selectDatabase},
		"HELLO":  {handler: hello, noAuth: true},
		"AUTH":   {handler: authCommand, noAuth: true},
		"QUIT": {handler: func(c *conn, _ [][]byte) {
			c.replyOK()
			c.closing = true
		}, noAuth: true, immediate: true},
		"RESET": {handler: reset, noAuth: true, immediate: true},
	}
}

func bulk(text []byte) resp.Value { return resp.BulkValue(string(text)) }

// ping answers PING. A client with a cache can use it to learn of all writes before it. It fails while the node
// sends its clients away, so that a load balancer does the same.
func ping(c *conn, args [][]byte) {
	if o := c.server.health.leaving(); o != nil {
		c.replyError(prefixDown, o.text())
		return
	}
	c.catchUpWithLeader()
	if c.out.subscribed && c.out.version == resp.RESP2 && len(args) < 3 {
		c.reply(resp.ArrayValue(resp.BulkValue("pong"), resp.BulkValue(string(bytes.Join(args[1:], nil)))))
		return
	}
	switch len(args) {
	case 1:
		c.replySimple("PONG")
	case 2:
		c.reply(bulk(args[1]))
	default:
		c.reply(ErrorReply(errorf("wrong number of arguments for 'ping' command")))
	}
}

// integer parses an integer as Redis does: no plus, no space, no leading zero.
func integer(text []byte) (int64, error) {
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil || strconv.FormatInt(n, 10) != string(text) {
		return 0, errorf("value is not an integer or out of range")
	}
	return n, nil
}

func syntaxError() error { return errorf("syntax error") }

// hello answers HELLO [version [AUTH user password] [SETNAME name]].
func hello(c *conn, args [][]byte) {
	version := c.out.version
	if len(args) > 1 {
		n, err := integer(args[1])
		switch {
		case err != nil:
			c.reply(ErrorReply(errorf("Protocol version is not an integer or out of range")))
			return
		case n != int64(resp.RESP2) && n != int64(resp.RESP3):
			c.replyError("NOPROTO", "unsupported protocol version")
			return
		}
		version = resp.Version(n)
	}
	if err := c.helloOptions(args[min(2, len(args)):]); err != nil {
		c.reply(ErrorReply(err))
		return
	}
	c.out.version = version
	c.info.setVersion(version)
	c.reply(resp.MapValue(
		resp.BulkValue("server"), resp.BulkValue("quorate"),
		resp.BulkValue("version"), resp.BulkValue(redisVersion),
		resp.BulkValue("proto"), resp.IntValue(int64(version)),
		resp.BulkValue("id"), resp.IntValue(int64(c.id)),
		resp.BulkValue("mode"), resp.BulkValue("standalone"),
		resp.BulkValue("role"), resp.BulkValue("master"),
		resp.BulkValue("modules"), resp.ArrayValue(),
	))
}

// helloOptions applies the options of HELLO. Those before an invalid one take effect, as in Redis.
func (c *conn) helloOptions(options [][]byte) error {
	for len(options) > 0 {
		switch {
		case isWord(options[0], "AUTH") && len(options) > 2:
			if err := c.authenticate(options[1], options[2]); err != nil {
				return err
			}
			options = options[3:]
		case isWord(options[0], "SETNAME") && len(options) > 1:
			if err := checkName(options[1]); err != nil {
				return err
			}
			c.info.setName(string(options[1]))
			options = options[2:]
		default:
			return errorf("Syntax error in HELLO option '%s'", cstring(options[0], unknownBytesMax))
		}
	}
	if c.usersUnavailable != nil {
		return c.usersUnavailable
	}
	if !c.authenticated {
		return &Error{Prefix: "NOAUTH", Text: "HELLO must be called with the client already authenticated, otherwise the " +
			"HELLO AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time"}
	}
	return nil
}

// isWord reports whether an argument is a word, ignoring case.
func isWord(arg []byte, word string) bool {
	return len(arg) == len(word) && strings.EqualFold(string(arg), word)
}

// clientNameBytesMax bounds the name of a client, so that CLIENT LIST with 10,000 clients has at
// most 10 MiB.
const clientNameBytesMax = 256

// checkName returns why a client cannot have a name, or nil.
func checkName(name []byte) error {
	if len(name) > clientNameBytesMax {
		return errorf("Client names cannot have more than %d bytes.", clientNameBytesMax)
	}
	if !printable(name) {
		return errorf("Client names cannot contain spaces, newlines or special characters.")
	}
	return nil
}

// printable reports whether text has only visible ASCII characters, so that it cannot break a line
// of CLIENT LIST.
func printable(text []byte) bool {
	return bytes.IndexFunc(text, func(r rune) bool { return r < '!' || r > '~' }) < 0
}

// reset answers RESET: the connection returns to its initial state.
func reset(c *conn, _ [][]byte) {
	c.endTransaction()
	c.endSubscriptions()
	c.endTracking()
	c.info.setSubscriptions(nil)
	c.setDatabase(0)
	c.out.version = resp.RESP2
	c.out.subscribed = false
	c.readOnly = false
	c.replyMode = replyMode{skip: c.replyMode.skip} // CLIENT REPLY SKIP before RESET still applies to it
	c.info.setVersion(c.out.version)
	c.info.setName("")
	c.setAnonymous()
	c.replySimple("RESET")
}

// optionalText returns a bulk string, or null if text is empty.
func optionalText(text string) resp.Value {
	if text == "" {
		return resp.Value{}
	}
	return resp.BulkValue(text)
}
