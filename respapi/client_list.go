package respapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/resp"
)

// This file has CLIENT LIST and CLIENT KILL, which cover the clients of all nodes: see census.go.

// clientFilter selects clients. Empty fields match all.
type clientFilter struct {
	// IDs is sorted.
	IDs    []uint64 `json:"ids,omitzero"`
	Type   string   `json:"type,omitzero"`
	Remote string   `json:"remote,omitzero"`
	Local  string   `json:"local,omitzero"`
	User   string   `json:"user,omitzero"`
	// skipsCaller leaves out the client that sends CLIENT KILL. It does not travel, because no other server has that client.
	skipsCaller bool
}

func (f clientFilter) matches(c *conn) bool {
	_, listed := slices.BinarySearch(f.IDs, c.id)
	clientType := "normal"
	if subscribed, _ := c.info.listens(); subscribed {
		clientType = "pubsub"
	}
	is := func(wanted, has string) bool { return wanted == "" || wanted == has }
	return (f.IDs == nil || listed) && is(f.Type, clientType) && is(f.Remote, c.info.remote) && is(f.Local, c.info.local) && is(f.User, c.info.user())
}

// isExhausted reports whether no further client can match once so many have.
func (f clientFilter) isExhausted(matched int) bool {
	return f.IDs != nil && matched >= len(f.IDs) || f.Remote != "" && matched > 0
}

// readClientType parses a client type. No client here is a master or a replica.
func readClientType(text []byte) (string, error) {
	switch name := strings.ToLower(string(text)); name {
	case "normal", "pubsub", "master", "replica", "slave":
		return name, nil
	}
	return "", errorf("Unknown client type '%s'", cstring(text, unknownBytesMax))
}

// clientList answers CLIENT LIST [TYPE type] [ID id…].
func clientList(c *conn, args [][]byte) {
	which, err := readList(args[2:])
	if err != nil {
		c.reply(ErrorReply(err))
		return
	}
	all, err := c.askCluster(question{Topic: aboutClients, Clients: which})
	if err != nil && !which.isExhausted(len(all.Texts)) {
		c.reply(ErrorReply(err))
		return
	}
	c.reply(resp.VerbatimValue("txt", string(slices.Concat(all.Texts...))))
}

// readList parses the filter of CLIENT LIST.
func readList(filter [][]byte) (which clientFilter, err error) {
	switch {
	case len(filter) == 0:
	case len(filter) == 2 && isWord(filter[0], "TYPE"):
		which.Type, err = readClientType(filter[1])
	case len(filter) > 1 && isWord(filter[0], "ID"):
		for _, arg := range filter[1:] {
			id, err := integer(arg)
			if err != nil {
				return which, errorf("Invalid client ID")
			}
			which.IDs = append(which.IDs, uint64(id))
		}
		slices.Sort(which.IDs)
		which.IDs = slices.Compact(which.IDs)
	default:
		err = syntaxError()
	}
	return which, err
}

// clientLines returns the lines of some clients of this server, in the order in which they connected.
func (s *Server) clientLines(which clientFilter) (lines [][]byte) {
	list := s.clients()
	sorting.Stable(list, func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
	for _, c := range list {
		if which.matches(c) {
			lines = append(lines, []byte(c.info.line()+"\n"))
		}
	}
	return lines
}

// clientKill answers CLIENT KILL <address> and CLIENT KILL <filter> <value> ….
// It answers when the commands that the killed clients were running have ended, or after the timeout of one command.
func clientKill(c *conn, args [][]byte) {
	byAddress := len(args) == 3
	which := clientFilter{Remote: string(args[2])}
	var killed int
	var err error
	if !byAddress {
		which, err = readKill(args[2:], c.server.config.Users)
	}
	// An empty address would match all clients.
	if err == nil && (!byAddress || which.Remote != "") {
		c.out.whileExecuting(func() { killed, err = c.server.killEverywhere(c, which) })
	}
	switch {
	case err != nil:
		c.reply(ErrorReply(err))
	case !byAddress:
		c.reply(resp.IntValue(int64(killed)))
	case killed == 0:
		c.reply(ErrorReply(errorf("No such client")))
	default:
		c.replyOK()
	}
}

// readKill parses the filters of CLIENT KILL.
func readKill(filters [][]byte, users *auth.Users) (which clientFilter, err error) {
	which.skipsCaller = true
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
			which.IDs = []uint64{uint64(id)}
		case "TYPE":
			if which.Type, err = readClientType(value); err != nil {
				return which, err
			}
		case "ADDR":
			which.Remote = string(value)
		case "LADDR":
			which.Local = string(value)
		case "USER":
			if which.User = string(value); !inner.Of(users).Exists(which.User) {
				return which, errorf("No such user '%s'", cstring(value, unknownBytesMax))
			}
		case "SKIPME":
			which.skipsCaller = isWord(value, "YES")
			if !which.skipsCaller && !isWord(value, "NO") {
				return which, syntaxError()
			}
		default:
			return which, syntaxError()
		}
	}
	return which, nil
}

// killEverywhere closes the selected connections of all servers, and returns their number.
func (s *Server) killEverywhere(asking *conn, which clientFilter) (int, error) {
	ending, cancel := context.WithTimeout(s.base, s.config.Timeout)
	defer cancel()
	all := answer{Counts: []int{s.kill(ending, asking, which)}}
	if which.isExhausted(all.Counts[0]) {
		return all.Counts[0], nil
	}
	ctx, cancel := context.WithTimeout(s.base, s.config.Timeout)
	defer cancel()
	err := s.askOthers(ctx, question{Topic: aboutKill, Clients: which}, &all)
	if err != nil && !which.isExhausted(all.Counts[0]) {
		return 0, &Error{Prefix: prefixUnknown, Text: fmt.Sprintf("%d clients were killed, and others may be left, because %v", all.Counts[0], err)}
	}
	return all.Counts[0], nil
}

// kill closes the selected connections of this server, waits until they have ended or ctx ends, and returns their number. The
// connection of the caller is closed after its reply. It is nil for a client of another server.
func (s *Server) kill(ctx context.Context, asking *conn, which clientFilter) (killed int) {
	var closed []*conn
	for _, c := range s.clients() {
		switch {
		case !which.matches(c):
			continue
		case c != asking:
			c.dismissed.Store(true) // the rest of its pipeline takes no element
			_ = c.net.Close()       // it interrupts reads and writes
			closed = append(closed, c)
		case which.skipsCaller:
			continue
		default:
			c.closing = true
		}
		killed++
	}
	// Of clients of this server that kill each other, at least one finds here that it was killed, and does not wait.
	if asking != nil && asking.dismissed.Load() {
		return killed
	}
	for _, c := range closed { // until they have finished their calls, and no client can find them any more
		select {
		case <-c.ended:
		case <-ctx.Done():
			return killed
		}
	}
	return killed
}
