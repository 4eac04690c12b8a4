package respapi_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/respapi"
)

// hostileFile has packets, each followed by the reply of Redis 7.0.15; see package resp. A packet
// begins with "before" or "after" authentication.
const hostileFile = "../internal/resp/testdata/hostile.txt"

// otherError is an error of a command, which is "other" in the file.
var otherError = regexp.MustCompile(`(?m)^-(NOAUTH|ERR unknown|ERR wrong)[^\r\n]*\r$`)

func TestServer_HostilePackets(t *testing.T) {
	_, open := mustServe(t, respapi.Config{})
	_, closed := mustServe(t, respapi.Config{Users: auth.New(nil, auth.Config{Password: "sesame"})})
	other := mustDial(t, open)
	data, err := os.ReadFile(hostileFile)
	if err != nil {
		t.Fatal(err)
	}
	var packets []string
	for line := range strings.Lines(string(data)) {
		if line = strings.TrimRight(line, "\r\n"); line != "" && line[0] != '#' {
			packets = append(packets, line)
		}
	}
	if len(packets) < 2*100 {
		t.Fatalf("%d lines, want 100 packets and answers at least", len(packets))
	}
	var before, after runtime.MemStats
	runtime.GC() // after a test with a large heap, the next collection would come late
	runtime.ReadMemStats(&before)
	for i := 0; i < len(packets); i += 2 {
		who, quoted, _ := strings.Cut(packets[i], " ")
		packet, want := testkit.Unquote(t, quoted), testkit.Unquote(t, strings.TrimSpace(packets[i+1]))
		address := open
		if who == "before" {
			address = closed
		}
		got := otherError.ReplaceAllString(exchange(t, address, packet), "-ERR other\r")
		if got != want {
			t.Errorf("%s %.200s: answered %q, Redis answers %q", who, quoted, got, want)
		}
		other.mustAnswer("PING", "+PONG")
	}
	runtime.ReadMemStats(&after)
	if grown := int64(after.HeapInuse) - int64(before.HeapInuse); grown > 64<<20 {
		t.Errorf("%d bytes of memory were taken", grown)
	}
}

// These 26 bytes crash a widely used server before authentication.
func TestServer_PacketThatCrashesRedcon(t *testing.T) {
	_, address := mustServe(t, respapi.Config{Users: auth.New(nil, auth.Config{Password: "sesame"})})
	other := mustDial(t, address)
	if got := exchange(t, address, "*1\r\n$9223372036854775807\r\nx"); got != "-ERR Protocol error: invalid bulk length\r\n" {
		t.Errorf("answered %q", got)
	}
	other.mustAnswer("AUTH sesame", "+OK")
}

// A call over a limit gets its error, and the connection goes on.
func TestServer_AnswersLargeCalls(t *testing.T) {
	_, address := mustServe(t, respapi.Config{})
	c := mustDial(t, address)
	many := make([]string, 70_000)
	for _, tt := range []struct {
		want  string
		words []string
	}{
		{"-ERR an argument has 3145728 bytes, and the limit is 1048576" + core.SizeAdvice, []string{"SET", "k", strings.Repeat("v", 3<<20)}},
		{"-ERR the command has 2000 arguments, and the limit is 1023", append([]string{"ECHO"}, many[:2000]...)},
		{"-ERR lists are not supported", append([]string{"RPUSH"}, many...)},
		{"-ERR unknown command 'NOSUCH', with args beginning with:", append([]string{"NOSUCH"}, many...)},
	} {
		c.call(tt.words[0], tt.words[1:]...)
		if got := show(c.read()); got != tt.want {
			t.Errorf("%s with %d arguments: %s, want %s", tt.words[0], len(tt.words)-1, got, tt.want)
		}
		c.mustAnswer("PING", "+PONG")
	}
	c.mustAnswer("MULTI", "+OK")
	c.call("SET", "k", strings.Repeat("v", 3<<20))
	c.read()
	c.mustAnswer("EXEC", "-EXECABORT Transaction discarded because of previous errors.")
}

// A pattern of 1 MB, matched with the name of each command and setting, took more than a second.
func TestServer_RefusesLongPatterns(t *testing.T) {
	_, address := mustServe(t, respapi.Config{})
	c := mustDial(t, address)
	for _, words := range [][]string{{"COMMAND", "LIST", "FILTERBY", "PATTERN"}, {"COMMAND", "LIST", "FILTERBY", "ACLCAT"}, {"CONFIG", "GET", "save"}} {
		c.call(words[0], append(words[1:], strings.Repeat("*", 1025))...)
		if got := show(c.read()); got != "-ERR a pattern is over the limit of 1024 bytes" {
			t.Errorf("%v: answered %.100s", words, got)
		}
	}
}

func TestServer_HTTPGetsNoReply(t *testing.T) {
	on := inmem.New(notes)
	_, address := mustServe(t, respapi.Config{Executor: on})
	for _, packet := range []string{
		"POST / HTTP/1.1\r\nHost: localhost:7301\r\nContent-Type: text/plain\r\n\r\nSET a 1\r\n",
		"GET / HTTP/1.1\r\nHost: localhost:7301\r\n\r\nSET a 1\r\n",
		"OPTIONS / HTTP/1.1\r\n\r\nSET a 1\r\n",
		"Host: localhost:7301\r\nSET a 1\r\n",
		"*1\r\n$4\r\nPOST\r\n*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n",
		"*2\r\n$5\r\nhost:\r\n$1\r\nx\r\nSET a 1\r\n",
		"GET /SET HTTP/1.1\r\nSET a 1\r\n",
	} {
		if got := exchange(t, address, packet); got != "" {
			t.Errorf("%q: answered %q", packet, got)
		}
	}
	if len(on.Calls) > 0 {
		t.Errorf("%d calls were run, the first is %+v", len(on.Calls), on.Calls[0])
	}
}

func TestServer_PanicClosesOneConnection(t *testing.T) {
	var log testkit.Buffer
	on := inmem.New(notes)
	_, address := mustServe(t, respapi.Config{
		Log: logTo(&log),
		Executor: inmem.Func(func(ctx context.Context, calls []quorate.Call) []quorate.Reply {
			if len(bridge.Raw(&calls[0]).Args) > 0 && string(bridge.Raw(&calls[0]).Args[0]) == "panic" {
				panic("of the executor")
			}
			return on.Execute(ctx, calls)
		}),
	})
	other := mustDial(t, address)
	for _, packet := range []string{
		"SET a 1\r\nPING\r\nSET panic 1\r\nSET a 2\r\n", "MULTI\r\nSET a 1\r\nPING\r\nMULTI\r\n",
		string(frameOf(bridge.Wire{Name: "INC", Args: args("panic")}.Call())) + string(frameOf(bridge.Wire{Name: "TAKE", Args: args("a")}.Call())),
		string(frameOf(bridge.Wire{Name: "TAKE", Args: args("panic")}.Call())) + string(frameOf(bridge.Wire{Name: "INC", Args: args("a")}.Call())),
	} {
		exchange(t, address, packet)
		other.mustAnswer("PING", "+PONG")
	}
	if n := strings.Count(log.String(), "panic while answering"); n != 3 {
		t.Errorf("%d lines log a panic, want 3:\n%s", n, log.String())
	}
}

func TestServer_MaxClients(t *testing.T) {
	server, address := mustServe(t, respapi.Config{MaxClients: 3}) // of which one address gets two
	first, second := mustDial(t, address), mustDial(t, address)
	first.mustAnswer("PING", "+PONG")
	second.mustAnswer("PING", "+PONG")
	for call, want := range map[string]string{"": "-ERR max number of clients reached", "GET k\r\n": "-ERR max number of clients reached", "PING\r\n": "+PONG\r\n-ERR max number of clients reached"} {
		if got := exchange(t, server.Addr().String(), call); got != want+"\r\n" {
			t.Errorf("the third is answered %q to %q", got, call)
		}
	}
	first.mustAnswer("QUIT", "+OK")
	first.mustEnd()
	testkit.WaitFor(t, "room for the next client", func() error {
		if got := exchange(t, address, "ECHO hello\r\n"); got != "$5\r\nhello\r\n" {
			return fmt.Errorf("it is answered %q", got)
		}
		return nil
	})
	second.send("INFO stats")
	if text := second.read().Text(); strings.Contains(text, "rejected_connections:0") {
		t.Errorf("INFO stats:\n%s", text)
	}
	second.mustAnswer("CONFIG RESETSTAT", "+OK")
	second.send("INFO stats")
	if text := second.read().Text(); !strings.Contains(text, "rejected_connections:0") {
		t.Errorf("INFO stats:\n%s", text)
	}
}

// seconds matches the fields of a client that depend on the time.
var seconds = regexp.MustCompile(`age=\d+ idle=\d+`)

func TestClient_ListAndKill(t *testing.T) {
	_, address := mustServe(t, respapi.Config{})
	c, other := mustDial(t, address), mustDial(t, address)
	c.mustAnswer("CLIENT ID", ":1")
	other.mustAnswer("CLIENT ID", ":2")
	other.mustAnswer("CLIENT SETNAME bob", "+OK")
	other.mustAnswer("CLIENT SETINFO lib-name lib", "+OK")
	other.mustAnswer("WATCH a b", "+OK")
	other.mustAnswer("MULTI", "+OK")
	other.mustAnswer("PING", "+QUEUED")
	list := func(call string) string {
		c.send(call)
		return seconds.ReplaceAllString(c.read().Text(), "age=0 idle=0")
	}
	line := func(id int, c *talker, name, flags string, multi, watch int, cmd, library string) string {
		return fmt.Sprintf("id=%d addr=%s laddr=%s fd=-1 name=%s age=0 idle=0 flags=%s db=0 sub=0 psub=0 ssub=0 multi=%d watch=%d "+
			"qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events=r cmd=%s user=default redir=-1 resp=2 "+
			"lib-name=%s lib-ver=\n", id, c.LocalAddr(), c.RemoteAddr(), name, flags, multi, watch, cmd, library)
	}
	second := line(2, other, "bob", "x", 1, 2, "ping", "lib")
	if got, want := list("CLIENT LIST"), line(1, c, "", "N", -1, 0, "client|list", "")+second; got != want {
		t.Errorf("CLIENT LIST\n%swant\n%s", got, want)
	}
	for question, want := range map[string]string{
		"CLIENT LIST ID 2 9":       second,
		"CLIENT LIST ID 9":         "",
		"CLIENT LIST TYPE replica": "",
	} {
		if got := list(question); got != want {
			t.Errorf("%s\n%swant\n%s", question, got, want)
		}
	}
	c.send("CLIENT INFO")
	if got := c.read().Text(); !strings.HasPrefix(got, "id=1 ") || strings.Count(got, "\n") != 1 {
		t.Errorf("CLIENT INFO %q", got)
	}
	c.mustAnswer("CLIENT KILL ID 2 ADDR x", ":0")
	c.mustAnswer("CLIENT KILL ID 1", ":0") // SKIPME is yes
	c.mustAnswer("CLIENT KILL ID 2 TYPE normal USER default LADDR "+address, ":1")
	other.mustEnd()
	third := mustDial(t, address)
	third.mustAnswer("PING", "+PONG")
	c.mustAnswer("CLIENT KILL "+third.LocalAddr().String(), "+OK")
	third.mustEnd()
	c.mustAnswer("CLIENT KILL ADDR "+c.LocalAddr().String()+" SKIPME no", ":1")
	c.mustEnd()
}

func TestServer_TLS(t *testing.T) {
	serverTLS, clientTLS := testkit.Certificate(t)
	_, address := mustServe(t, respapi.Config{TLS: serverTLS})
	secure, err := tls.Dial("tcp", address, clientTLS)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = secure.Close() })
	c := newTalker(t, secure)
	c.mustAnswer("PING", "+PONG")
	c.call("SET", "a", strings.Repeat("x", 100<<10))
	if got := show(c.read()); got != "+OK" {
		t.Fatal(got)
	}
	// A client without TLS gets at most a TLS alert, and no reply.
	if got := exchange(t, address, "PING\r\n"); strings.Contains(got, "PONG") {
		t.Errorf("a plain client is answered %q", got)
	}
	c.send("GET a")
	if got := c.read(); len(got.Text()) != 100<<10 {
		t.Errorf("answered %d bytes", len(got.Text()))
	}
	c.mustAnswer("QUIT", "+OK")
	c.mustEnd()
}

func TestServer_LargeReplies(t *testing.T) {
	_, address := mustServe(t, respapi.Config{})
	c := mustDial(t, address)
	c.call("SET", "a", strings.Repeat("x", 512<<10))
	c.read()
	go func() { _, _ = io.WriteString(c, strings.Repeat("GET a\r\n", 40)) }()
	for i := range 40 {
		if v := c.read(); len(v.Text()) != 512<<10 {
			t.Fatalf("answer %d has %d bytes", i, len(v.Text()))
		}
	}
}
