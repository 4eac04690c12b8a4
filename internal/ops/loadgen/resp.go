package loadgen

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/resp"
)

// respProtocol is the Redis protocol.
type respProtocol struct{ *Load }

// probe implements protocol. A server that is not a node can be measured too, and has no cluster.
func (p respProtocol) probe(ctx context.Context, addr string) (cluster string, err error) {
	conn, err := p.dial(ctx, addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return p.identify(ctx, conn, addr), nil
}

// identify implements protocol.
func (p respProtocol) identify(ctx context.Context, conn net.Conn, _ string) (cluster string) {
	reply, _ := ask(ctx, conn, resp.AppendCall(nil, "QUORATE", []byte("CLUSTER")), 1)
	if len(reply.List()) > 0 {
		cluster = reply.List()[0].Text()
	}
	return cluster
}

// dial implements protocol. It waits for the reply to a first command, since a node refuses a wrong
// password, and clients beyond its limit, only there.
func (p respProtocol) dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := p.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	user, password := p.Login()
	greeting, replies := resp.AppendAuth(nil, user, password), 1
	if len(greeting) > 0 {
		replies++
	}
	// Not PING, which a node answers to clients beyond its limit too.
	if _, err := ask(ctx, conn, resp.AppendCall(greeting, "ECHO", []byte("hello")), replies); err != nil {
		_ = conn.Close() // the error says more
		return nil, fmt.Errorf("%s: %w", addr, err)
	}
	return conn, nil
}

// ask sends commands and returns the last reply.
func ask(ctx context.Context, conn net.Conn, commands []byte, replies int) (reply resp.Value, err error) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_, err = conn.Write(commands)
	reader := resp.NewReplyReader(conn, resp.DefaultReplyLimits())
	for i := 0; i < replies && err == nil; i++ {
		if reply, err = reader.Read(); err == nil && reply.IsError() {
			err = errors.New(reply.Text())
		}
	}
	if err != nil && ctx.Err() != nil {
		err = errors.New("it did not answer in time")
	}
	return reply, err
}

// appendCall implements protocol.
func (p respProtocol) appendCall(dst []byte, _ string, t *task, n uint64) []byte {
	words := 1 + len(t.arguments)
	if p.Stale > 0 && !t.operation.Writes() {
		var digits [20]byte
		dst = resp.AppendBulk(resp.AppendArray(dst, 2+words), "STALE")
		dst = resp.AppendBulk(dst, strconv.AppendInt(digits[:0], max(p.Stale.Milliseconds(), 1), 10))
	} else {
		dst = resp.AppendArray(dst, words)
	}
	dst = resp.AppendBulk(dst, t.command)
	for _, argument := range t.arguments {
		dst = strconv.AppendInt(append(dst, '$'), int64(argument.size(n)), 10)
		dst = append(argument.append(append(dst, "\r\n"...), n), "\r\n"...)
	}
	return dst
}

// replies implements protocol.
func (p respProtocol) replies(conn net.Conn) func() (last bool, err error) {
	r := bufio.NewReader(conn)
	return func() (bool, error) { return false, skipReply(r) }
}

// skipReply reads a reply and returns its error. resp.ReplyReader also builds the value, and takes
// up to a quarter more CPU time for a call.
func skipReply(r *bufio.Reader) error {
	line, err := readLine(r)
	if err != nil {
		return err
	}
	if len(line) == 0 {
		return errNotRESP
	}
	kind, text := line[0], line[1:]
	switch kind {
	case '+', ':':
		return nil
	case '-':
		return refusal(string(text))
	case '$', '*':
	default:
		return errNotRESP
	}
	n, err := strconv.Atoi(string(text))
	switch {
	case err != nil:
		return errNotRESP
	case kind == '$' && n >= 0:
		_, err = r.Discard(n + len("\r\n"))
	}
	for ; kind == '*' && n > 0 && err == nil; n-- {
		err = skipReply(r)
		if _, refused := errors.AsType[*quorate.Error](err); refused {
			err = nil // the call succeeded, and one element of its result is an error
		}
	}
	return err
}

// errNotRESP is the error of a reply that is not of the Redis protocol.
var errNotRESP = errors.New("this is not a reply of the Redis protocol")

// refusal returns the error in a reply. Only UNKNOWN means that the call may have been applied.
func refusal(text string) *quorate.Error {
	e := quorate.Errorf(quorate.CodeFailed, "%s", text)
	switch prefix, _, _ := strings.Cut(text, " "); prefix {
	case "UNKNOWN":
		e.Code, e.OutcomeUnknown = quorate.CodeUnavailable, true
	case "TRYAGAIN", "LOADING", "CLUSTERDOWN":
		e.Code = quorate.CodeUnavailable
	case "STALE":
		e.Code = quorate.CodeTooStale
	}
	return e
}
