package respapi_test

import (
	"bufio"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

// notes is a small service of strings with all kinds of operations.
var notes = quorate.Define("notes", texts, changes,
	quorate.Write[put]("PUT", ""),
	quorate.Read[take]("TAKE", ""),
	quorate.Write[inc]("INC", ""),
	quorate.Write[drop]("DROP", ""),
	quorate.Read[seen]("SEEN", ""),
	quorate.Read[forms]("FORMS", ""),
	quorate.Write[boom]("BOOM", ""),
)

var (
	texts = quorate.NewTable[string, string]("texts")
	// changes holds the revision of the last write to each key, including its deletion, for WATCH.
	changes = quorate.NewTable[string, uint64]("changes")
)

type put struct{ Key, Value string }

func (p put) Apply(tx *quorate.Tx) (string, error) {
	texts.Put(tx, p.Key, p.Value)
	changes.Put(tx, p.Key, tx.Revision())
	return p.Value, nil
}

type take struct{ Key string }

func (t take) Read(view *quorate.View) (string, error) {
	value, found := texts.Get(view, t.Key)
	if !found {
		return "", quorate.Errorf(quorate.CodeNotFound, "there is no note %q", t.Key)
	}
	return value, nil
}

type inc struct{ Key string }

func (i inc) Apply(tx *quorate.Tx) (int64, error) {
	value, found := texts.Get(tx, i.Key)
	if !found {
		value = "0"
	}
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		return 0, quorate.Errorf("not_a_number", "value is not an integer or out of range")
	}
	_, err = put{i.Key, strconv.FormatInt(n+1, 10)}.Apply(tx)
	return n + 1, err
}

type drop struct{ Keys []string }

func (d drop) Apply(tx *quorate.Tx) (int64, error) {
	var n int64
	for _, key := range d.Keys {
		if _, found := texts.Get(tx, key); found {
			texts.Delete(tx, key)
			changes.Put(tx, key, tx.Revision())
			n++
		}
	}
	return n, nil
}

// seen is the query of WATCH.
type seen struct{ Key string }

func (s seen) Read(view *quorate.View) (uint64, error) {
	revision, found := changes.Get(view, s.Key)
	if !found {
		return 0, quorate.Errorf(quorate.CodeNotFound, "note %q was never written", s.Key)
	}
	return revision, nil
}

// forms has a result of each kind.
type forms struct{ Kind string }

func (f forms) Read(*quorate.View) (quorate.Value, error) {
	switch f.Kind {
	case "none":
		return quorate.Value{}, nil
	case "bool":
		return values.Bool(true), nil
	case "int":
		return values.Int(-7), nil
	case "uint":
		return values.Uint(7), nil
	case "big":
		return values.Uint(1<<64 - 1), nil
	case "float":
		return values.Float(0.5), nil
	case "list":
		return values.List(values.Int(1), values.Bytes("a")), nil
	case "map":
		return values.Map(values.Bytes("a"), values.Int(1)), nil
	}
	return quorate.Value{}, quorate.Errorf(quorate.Code(f.Kind), "it is %s", f.Kind)
}

// boom is a command that panics.
type boom struct{}

func (boom) Apply(*quorate.Tx) (bool, error) { panic("boom") }

// tableDocs are the docs of Redis for the commands of the table.
//
//go:embed testdata/table.resp3
var tableDocs []byte

// tableNames are the commands of the table that Redis has, too.
var tableNames = []string{"DEL", "GET", "INCR", "MGET", "SET"}

// mustTable returns a few commands for notes.
func mustTable(t testing.TB) respapi.Table {
	t.Helper()
	docs, err := respapi.ReadDocs(tableDocs)
	if err != nil {
		t.Fatal(err)
	}
	text := func(args [][]byte, reply quorate.Reply) resp.Value { return respapi.Answer(reply) }
	call := func(name string) func(args [][]byte) (quorate.Call, error) {
		return func(args [][]byte) (quorate.Call, error) { return bridge.NewCall(name, args), nil }
	}
	return respapi.Table{
		Watch: func(key []byte) quorate.Call { return bridge.Wire{Name: "SEEN", Args: [][]byte{key}}.Call() },
		Keys: func(ctx context.Context, on quorate.Executor) (int64, int64, error) {
			return 5, 2, nil
		},
		Commands: []respapi.Command{
			{Name: "GET", Docs: docs["GET"], Call: call("TAKE"), Reply: text},
			{Name: "INCR", Docs: docs["INCR"], Call: call("INC"), Reply: text},
			{
				Name: "SET", Docs: docs["SET"],
				Call: func(args [][]byte) (quorate.Call, error) {
					if len(args) != 2 {
						return quorate.Call{}, &respapi.Error{Prefix: "ERR", Text: "syntax error"}
					}
					return bridge.NewCall("PUT", args), nil
				},
				Reply: func(_ [][]byte, reply quorate.Reply) resp.Value {
					if reply.Err != nil {
						return respapi.ErrorReply(reply.Err)
					}
					return resp.SimpleValue("OK")
				},
			},
			{
				Name: "DEL", Docs: docs["DEL"],
				Call: func(args [][]byte) (quorate.Call, error) {
					keys := make([]string, len(args))
					for i, arg := range args {
						keys[i] = string(arg)
					}
					return notes.Call(drop{Keys: keys})
				},
				Reply: text,
			},
			{
				Name: "MGET", Docs: docs["MGET"],
				Run: func(ctx context.Context, on quorate.Executor, args [][]byte) resp.Value {
					list := make([]resp.Value, len(args))
					for i, key := range args {
						list[i] = respapi.Answer(on.Execute(ctx, []quorate.Call{bridge.Wire{Name: "TAKE", Args: [][]byte{key}}.Call()})[0])
					}
					return resp.ArrayValue(list...)
				},
			},
		},
	}
}

// remembering is an executor that remembers ids, as a node does.
type remembering struct {
	on    quorate.Executor
	mu    sync.Mutex
	known map[quorate.CallID]quorate.Reply
}

func (r *remembering) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	r.mu.Lock()
	defer r.mu.Unlock()
	replies := make([]quorate.Reply, len(calls))
	for i, call := range calls {
		if reply, ok := r.known[call.ID]; ok && call.ID != "" {
			replies[i] = reply
			continue
		}
		replies[i] = r.on.Execute(ctx, calls[i:i+1])[0]
		if call.ID != "" {
			r.known[call.ID] = replies[i]
		}
	}
	return replies
}

func (r *remembering) Service() *quorate.Service { return r.on.Service() }

// mustServe runs a server and returns its address. It fills in missing fields of config.
func mustServe(t testing.TB, config respapi.Config) (*respapi.Server, string) {
	t.Helper()
	if config.Service == nil {
		config.Service = notes
	}
	if config.Executor == nil {
		config.Executor = &remembering{on: inmem.New(config.Service), known: make(map[quorate.CallID]quorate.Reply)}
	}
	if config.Table.Commands == nil {
		config.Table = mustTable(t)
	}
	config.Timeout = cmp.Or(config.Timeout, testkit.Timeout)
	server, listener := respapi.New(config), testkit.Listen(t)
	testkit.Serve(t, server, listener)
	return server, listener.Addr().String()
}

// talker is a client that sends raw bytes.
type talker struct {
	t testing.TB
	net.Conn
	replies *resp.ReplyReader
}

// mustDial connects a client.
func mustDial(t testing.TB, address string) *talker {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return newTalker(t, c)
}

func newTalker(t testing.TB, c net.Conn) *talker {
	return &talker{t, c, resp.NewReplyReader(bufio.NewReader(c), resp.DefaultReplyLimits())}
}

// send sends lines, each a call.
func (c *talker) send(lines ...string) {
	c.t.Helper()
	if _, err := io.WriteString(c, strings.Join(lines, "\r\n")+"\r\n"); err != nil {
		c.t.Fatal(err)
	}
}

// call sends a call.
func (c *talker) call(name string, args ...string) {
	c.t.Helper()
	if _, err := c.Write(callBytes(name, args...)); err != nil {
		c.t.Fatal(err)
	}
}

func callBytes(name string, args ...string) []byte {
	list := make([][]byte, len(args))
	for i, arg := range args {
		list[i] = []byte(arg)
	}
	return resp.AppendCall(nil, name, list...)
}

// read returns the next reply.
func (c *talker) read() resp.Value {
	c.t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(testkit.Timeout))
	v, err := c.replies.Read()
	if err != nil {
		c.t.Fatalf("read an answer: %v", err)
	}
	return v
}

// do sends a line and returns its reply as text.
func (c *talker) do(line string) string {
	c.t.Helper()
	c.send(line)
	return show(c.read())
}

// mustAnswer sends a line and compares the reply.
func (c *talker) mustAnswer(line, want string) {
	c.t.Helper()
	if got := c.do(line); got != want {
		c.t.Fatalf("%s: answered %s, want %s", line, got, want)
	}
}

// mustEnd waits until the server closes the connection, and fails if it sends a reply before.
func (c *talker) mustEnd() {
	c.t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(testkit.Timeout))
	v, err := c.replies.Read()
	if err == nil {
		c.t.Fatalf("answered %s, want the end", show(v))
	}
	if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
		c.t.Fatal("the connection was not closed")
	}
}

// show returns a value as it is sent, on one line.
func show(v resp.Value) string {
	return strings.TrimSpace(strings.ReplaceAll(string(resp.Append(nil, resp.RESP3, v)), "\r\n", " "))
}

// exchange sends bytes on a new connection and returns all replies. It half-closes the connection
// after sending, so that it need not wait for a timeout.
func exchange(t testing.TB, address, packet string) string {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(testkit.Timeout))
	go func() {
		_, _ = io.WriteString(c, packet) // the server may close before it has read all
		_ = c.(*net.TCPConn).CloseWrite()
	}()
	answer, err := io.ReadAll(c)
	if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
		t.Fatalf("%.200q: the connection stays open", packet)
	}
	return string(answer)
}

// logTo returns a logger that writes all levels to a buffer.
func logTo(b *testkit.Buffer) *slog.Logger {
	return slog.New(slog.NewTextHandler(b, &slog.HandlerOptions{Level: slog.LevelDebug}))
}
