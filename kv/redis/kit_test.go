package redis_test

import (
	"bytes"
	"flag"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/respapi"
)

var (
	rewrite = flag.Bool("rewrite", false, "update the files with replies of redis-server")
)

// server answers commands.
type server interface {
	do(args ...string) resp.Value
}

// ours answers commands like the server, on an in-memory state.
type ours struct {
	t        testing.TB
	commands map[string]*respapi.Command
	table    respapi.Table
	on       *inmem.Executor
}

func newOurs(t testing.TB) *ours {
	o := &ours{t: t, table: redis.Table(), commands: make(map[string]*respapi.Command), on: inmem.New(redis.Service)}
	for i := range o.table.Commands {
		o.commands[o.table.Commands[i].Name] = &o.table.Commands[i]
	}
	return o
}

func (o *ours) do(args ...string) resp.Value {
	o.t.Helper()
	name := strings.ToUpper(args[0])
	cmd, ok := o.commands[name]
	if !ok {
		o.t.Fatalf("there is no command %s", name)
	}
	if arity := int(cmd.Docs.Info.List()[1].Int()); arity > 0 && len(args) != arity || len(args) < -arity {
		return resp.ErrorValue("ERR", "wrong number of arguments for '"+strings.ToLower(name)+"' command")
	}
	rest := make([][]byte, len(args)-1)
	for i, arg := range args[1:] {
		rest[i] = []byte(arg)
	}
	kept := slices.Clone(rest)
	if cmd.Run != nil {
		return cmd.Run(o.t.Context(), o.on, rest)
	}
	call, err := cmd.Call(rest)
	if err != nil {
		return respapi.ErrorReply(err)
	}
	answer := cmd.Reply(rest, o.on.Execute(o.t.Context(), []quorate.Call{call})[0])
	for i := range rest {
		if string(rest[i]) != args[i+1] || string(kept[i]) != args[i+1] {
			o.t.Fatalf("%s modified argument %d", name, i)
		}
	}
	return answer
}

// executorOf returns an executor of kv that calls a function.
func executorOf(f inmem.Func) quorate.Executor { return executor{f} }

type executor struct{ inmem.Func }

func (executor) Service() *quorate.Service { return redis.Service }

// theirs is a redis-server.
type theirs struct {
	t     testing.TB
	conn  net.Conn
	reply *resp.ReplyReader
}

// mustRedis starts a redis-server 7.0 for the duration of the test, or skips the test.
func mustRedis(t testing.TB) *theirs {
	t.Helper()
	conn, err := net.Dial("tcp", procs.StartRedis(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &theirs{t: t, conn: conn, reply: resp.NewReplyReader(conn, resp.DefaultReplyLimits())}
}

func (r *theirs) do(args ...string) resp.Value {
	r.t.Helper()
	rest := make([][]byte, len(args)-1)
	for i, arg := range args[1:] {
		rest[i] = []byte(arg)
	}
	if _, err := r.conn.Write(resp.AppendCall(nil, args[0], rest...)); err != nil {
		r.t.Fatal(err)
	}
	v, err := r.reply.Read()
	if err != nil {
		r.t.Fatal(err)
	}
	return v
}

var wordPattern = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\S+`)

// words splits a line into words, which may be quoted as in Go.
func words(t testing.TB, line string) []string {
	t.Helper()
	list := wordPattern.FindAllString(line, -1)
	for i, word := range list {
		if word[0] != '"' {
			continue
		}
		var err error
		if list[i], err = strconv.Unquote(word); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
	return list
}

// shown returns a reply on one line.
func shown(v resp.Value) string {
	switch v.Kind() {
	case resp.Null, resp.NullArray:
		return "null"
	case resp.Simple:
		return "+" + v.Text()
	case resp.Error:
		return "-" + strings.ToValidUTF8(v.Text(), "?")
	case resp.Int:
		return ":" + strconv.FormatInt(v.Int(), 10)
	case resp.Bulk:
		return strconv.Quote(v.Text())
	}
	elements := make([]string, len(v.List()))
	for i, element := range v.List() {
		elements[i] = shown(element)
	}
	return v.Kind().String() + " [" + strings.Join(elements, " ") + "]"
}

// sent returns a reply as a client reads it.
func sent(t *testing.T, version resp.Version, v resp.Value) resp.Value {
	t.Helper()
	read, err := resp.NewReplyReader(bytes.NewReader(resp.Append(nil, version, v)), resp.DefaultReplyLimits()).Read()
	if err != nil {
		t.Fatal(err)
	}
	return read
}

// ordered sorts a reply whose order is undefined.
func ordered(v resp.Value) resp.Value { return orderedBy(1, v) }

// orderedBy is ordered for elements of several values, such as pairs.
func orderedBy(width int, v resp.Value) resp.Value {
	elements := slices.Collect(slices.Chunk(v.List(), width))
	slices.SortFunc(elements, func(a, b []resp.Value) int { return strings.Compare(a[0].Text(), b[0].Text()) })
	return resp.ArrayValue(slices.Concat(elements...)...)
}

// scanAll returns all keys that SCAN returns, sorted.
func scanAll(t testing.TB, on server, options ...string) []string {
	t.Helper()
	var keys []string
	cursor := "0"
	for range 100_000 {
		page := on.do(append([]string{"SCAN", cursor}, options...)...)
		if len(page.List()) != 2 {
			t.Fatalf("SCAN %s: %s", cursor, shown(page))
		}
		for _, key := range page.List()[1].List() {
			keys = append(keys, key.Text())
		}
		if cursor = page.List()[0].Text(); cursor == "0" {
			slices.Sort(keys)
			return slices.Compact(keys)
		}
	}
	t.Fatal("SCAN does not end")
	return nil
}

// client is a connection to a server of its own, for a test on virtual time.
type client struct{ theirs }

func dial(t *testing.T, on quorate.Executor) *client {
	listener := testkit.NewPipeListener()
	testkit.Serve(t, respapi.New(respapi.Config{Executor: on, Table: redis.Table()}), listener)
	conn := listener.Dial(t)
	return &client{theirs{t: t, conn: conn, reply: resp.NewReplyReader(conn, resp.DefaultReplyLimits())}}
}

// must sends a command, and fails unless the reply contains a text.
func (c *client) must(line, want string) {
	c.t.Helper()
	if got := shown(c.do(words(c.t, line)...)); !strings.Contains(got, want) {
		c.t.Fatalf("%.80s: got %.200s, want %s", line, got, want)
	}
}

// mustReceive waits for a reply or a message, and fails unless its texts and numbers are the given words.
func (c *client) mustReceive(want string) {
	c.t.Helper()
	v, err := c.reply.Read()
	if got := strings.Join(leaves(v), " "); err != nil || got != want {
		c.t.Fatalf("received %q, want %q: %v", got, want, err)
	}
}

func leaves(v resp.Value) (all []string) {
	if len(v.List()) == 0 {
		return []string{strings.Trim(shown(v), `"`)}
	}
	for _, element := range v.List() {
		all = append(all, leaves(element)...)
	}
	return all
}
