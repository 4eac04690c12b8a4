package respapi

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/resp"
)

// clientCommands returns CLIENT.
func clientCommands(config Config) map[string]*command {
	untracked := config.Table.Changes == nil // then two only return errors
	return map[string]*command{"CLIENT": {subcommands: map[string]*command{
		"ID":      {handler: func(c *conn, _ [][]byte) { c.reply(resp.IntValue(int64(c.id))) }},
		"INFO":    {handler: func(c *conn, _ [][]byte) { c.reply(resp.VerbatimValue("txt", c.info.line()+"\n")) }},
		"LIST":    {handler: clientList},
		"GETNAME": {handler: func(c *conn, _ [][]byte) { c.reply(optionalText(c.info.clientName())) }},
		"SETNAME": {handler: setName},
		"SETINFO": {handler: setInfo, arity: 4},
		"REPLY":   {handler: clientReply},
		"KILL":    {handler: clientKill},
		"NO-EVICT": {handler: func(c *conn, args [][]byte) {
			if !isWord(args[2], "ON") && !isWord(args[2], "OFF") {
				c.reply(ErrorReply(syntaxError()))
				return
			}
			c.replyOK() // no client is ever evicted
		}},
		"GETREDIR":     {handler: func(c *conn, _ [][]byte) { c.reply(c.redirection()) }},
		"TRACKINGINFO": {handler: trackingInfo},
		"TRACKING":     {handler: tracking, arity: -3, hidden: untracked},
		"CACHING":      {handler: caching, arity: 3, hidden: untracked},
		"HELP":         {handler: help},
	}}}
}

func setName(c *conn, args [][]byte) {
	if err := checkName(args[2]); err != nil {
		c.reply(ErrorReply(err))
		return
	}
	c.info.setName(string(args[2]))
	c.replyOK()
}

func clientReply(c *conn, args [][]byte) {
	switch {
	case isWord(args[2], "ON"):
		c.replyMode.off, c.replyMode.skip = false, false
		c.replyOK()
	case isWord(args[2], "OFF"):
		c.replyMode.off = true
	case isWord(args[2], "SKIP"):
		c.replyMode.next = !c.replyMode.off
	default:
		c.reply(ErrorReply(syntaxError()))
	}
}

// isNormalType parses a client type; all clients here are of type normal. ok is false for a type
// that Redis does not know.
func isNormalType(text []byte) (normal, ok bool) {
	switch strings.ToLower(string(text)) {
	case "normal":
		return true, true
	case "master", "replica", "slave", "pubsub":
		return false, true
	}
	return false, false
}

func unknownType(text []byte) error {
	return errorf("Unknown client type '%s'", cstring(text, unknownBytesMax))
}

// clientList answers CLIENT LIST [TYPE type] [ID id…].
func clientList(c *conn, args [][]byte) {
	chosen := func(*conn) bool { return true }
	switch {
	case len(args) == 2:
	case len(args) == 4 && isWord(args[2], "TYPE"):
		normal, ok := isNormalType(args[3])
		if !ok {
			c.reply(ErrorReply(unknownType(args[3])))
			return
		}
		chosen = func(*conn) bool { return normal }
	case len(args) > 3 && isWord(args[2], "ID"):
		ids := make(map[uint64]bool)
		for _, arg := range args[3:] {
			id, err := integer(arg)
			if err != nil {
				c.reply(ErrorReply(errorf("Invalid client ID")))
				return
			}
			ids[uint64(id)] = true
		}
		chosen = func(other *conn) bool { return ids[other.id] }
	default:
		c.reply(ErrorReply(syntaxError()))
		return
	}
	var lines strings.Builder
	for _, other := range c.server.clientsByID() {
		if chosen(other) {
			lines.WriteString(other.info.line() + "\n")
		}
	}
	c.reply(resp.VerbatimValue("txt", lines.String()))
}

// clientsByID returns all clients in the order in which they connected.
func (s *Server) clientsByID() []*conn {
	list := s.clients()
	sorting.Stable(list, func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
	return list
}

// kill selects clients for CLIENT KILL. Empty and zero fields match all.
type kill struct {
	id              uint64
	remote, local   string
	user            string
	normal, skipped bool // skipped: not the calling client
}

// clientKill answers CLIENT KILL <address> and CLIENT KILL <filter> <value> ….
// It answers when the commands that the killed clients were running have ended, or after the timeout of one command.
func clientKill(c *conn, args [][]byte) {
	if len(args) == 3 {
		if c.server.kill(c, kill{remote: string(args[2]), normal: true}) == 0 {
			c.reply(ErrorReply(errorf("No such client")))
			return
		}
		c.replyOK()
		return
	}
	which, err := readKill(args[2:], c.server.config.Users)
	if err != nil {
		c.reply(ErrorReply(err))
		return
	}
	c.reply(resp.IntValue(int64(c.server.kill(c, which))))
}

// readKill parses the filters of CLIENT KILL.
func readKill(filters [][]byte, users *auth.Users) (kill, error) {
	which := kill{normal: true, skipped: true}
	if len(filters)%2 != 0 {
		return which, syntaxError()
	}
	for ; len(filters) > 0; filters = filters[2:] {
		value := filters[1]
		switch strings.ToUpper(string(filters[0])) {
		case "ID":
			id, err := strconv.ParseInt(string(value), 10, 64)
			if err != nil || id < 1 {
				return which, errorf("client-id should be greater than 0")
			}
			which.id = uint64(id)
		case "TYPE":
			normal, ok := isNormalType(value)
			if !ok {
				return which, unknownType(value)
			}
			which.normal = normal
		case "ADDR":
			which.remote = string(value)
		case "LADDR":
			which.local = string(value)
		case "USER":
			if which.user = string(value); !inner.Of(users).Exists(which.user) {
				return which, errorf("No such user '%s'", cstring(value, unknownBytesMax))
			}
		case "SKIPME":
			which.skipped = isWord(value, "YES")
			if !which.skipped && !isWord(value, "NO") {
				return which, syntaxError()
			}
		default:
			return which, syntaxError()
		}
	}
	return which, nil
}

// kill closes the selected connections, waits until they have ended, and returns their number. The
// caller's own is closed after its reply.
func (s *Server) kill(asking *conn, which kill) (killed int) {
	var closed []*conn
	for _, c := range s.clients() {
		switch {
		case !which.normal, which.id != 0 && which.id != c.id, which.user != "" && which.user != c.info.user(),
			which.remote != "" && which.remote != c.info.remote, which.local != "" && which.local != c.info.local:
			continue
		case c != asking:
			c.dismissed.Store(true) // the rest of its pipeline takes no element
			_ = c.net.Close()       // it interrupts reads and writes
			closed = append(closed, c)
		case which.skipped:
			continue
		default:
			c.closing = true
		}
		killed++
	}
	// Of clients that kill each other, at least one finds here that it was killed, and does not wait.
	if !asking.dismissed.Load() {
		s.awaitEnd(closed)
	}
	return killed
}

// awaitEnd waits until closed connections have finished their calls, and no client can find them any
// more. It waits for as long as one call may take.
func (s *Server) awaitEnd(closed []*conn) {
	timeout := time.After(s.config.Timeout)
	for _, c := range closed {
		select {
		case <-c.ended:
		case <-timeout:
			return
		}
	}
}
