package resp_test

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

var rewrite = flag.Bool("rewrite", false, "record the answers of redis-server in testdata")

// startServers returns the addresses of two redis-servers: one that is in the state "before"
// authentication, and one "after" it.
func startServers(t *testing.T) map[string]string {
	t.Helper()
	return map[string]string{
		"before": procs.StartRedis(t, "--requirepass", "secret"),
		"after":  procs.StartRedis(t, "--proto-max-bulk-len", "1mb"),
	}
}

// hostileFile has packets, each followed by the reply of Redis 7.0.15. A packet begins with
// "before" or "after" authentication. The reply is empty if Redis waits for more or closes the
// connection. Errors of commands are recorded as "other".
const hostileFile = "testdata/hostile.txt"

// limitsOf returns limits like those of Redis before or after authentication.
func limitsOf(who string) resp.Limits {
	if who == "before" {
		return resp.LimitsBefore()
	}
	return after()
}

func TestReader_HostilePackets_LikeRedis(t *testing.T) {
	testkit.Sequential(t)
	lines := mustReadLines(t, hostileFile)
	if len(lines) < 2*100 {
		t.Fatalf("%d lines, want 100 packets and answers at least", len(lines))
	}
	for i := 0; i < len(lines); i += 2 {
		who, quoted, _ := strings.Cut(lines[i], " ")
		packet, want := testkit.Unquote(t, quoted), testkit.Unquote(t, strings.TrimSpace(lines[i+1]))
		sources := map[string]io.Reader{
			"whole":      strings.NewReader(packet),
			"in halves":  cut(packet, len(packet)/2),
			"dribbled":   dribble(packet),
			"less a bit": cut(packet, max(0, len(packet)-1)),
		}
		for how, source := range sources {
			if got := serve(source, limitsOf(who)); got != want {
				t.Errorf("%s %s, %s: answered %q, Redis answers %q", who, quoted, how, got, want)
			}
		}
	}
}

// TestHostilePackets_AreFromRedis compares the recorded replies with those of a server.
func TestHostilePackets_AreFromRedis(t *testing.T) {
	servers := startServers(t)
	data, err := os.ReadFile(hostileFile)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	lines := strings.Split(strings.TrimRight(string(data), "\n"), "\n")
	for i := 0; i < len(lines); i++ {
		out.WriteString(lines[i] + "\n")
		if lines[i] == "" || lines[i][0] == '#' {
			continue
		}
		who, quoted, _ := strings.Cut(lines[i], " ")
		fmt.Fprintf(&out, "\t%q\n", ask(t, servers[who], testkit.Unquote(t, quoted)))
		if i+1 < len(lines) && strings.HasPrefix(lines[i+1], "\t") {
			i++
		}
	}
	switch {
	case *rewrite:
		if err := os.WriteFile(hostileFile, []byte(out.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	case out.String() != string(data):
		t.Errorf("the servers answer otherwise than %s says; -rewrite shows what", hostileFile)
	}
}

// TestReader_RandomPackets_LikeRedis compares the replies to random invalid packets.
func TestReader_RandomPackets_LikeRedis(t *testing.T) {
	servers := startServers(t)
	random := seeds.Random(t)
	for range testkit.Size(100, 2000) {
		who := []string{"before", "after"}[random.IntN(2)]
		packet := randomPacket(random)
		if got, want := serve(strings.NewReader(packet), limitsOf(who)), ask(t, servers[who], packet); got != want {
			t.Fatalf("%s %q: answered %q, Redis answers %q", who, packet, got, want)
		}
	}
}

// tokens are the parts of random packets. There is no zero byte and no HTTP, where the difference
// is intended.
var tokens = []string{
	"*2\r\n$4\r\nECHO\r\n$1\r\na\r\n", "ECHO a\r\n", "ECHO \"a b\"\n", "*2\r\n", "*1\r\n", "$4\r\nECHO\r\n", "$1\r\na\r\n",
	"*", "$", "\r\n", "\r", "\n", "-1", "0", "1", "4", "01", "+1", " ", "\"", "'", "\\", "\\x4", "\\x41", "\\n", "\\'", "\v", "\t",
	"ECHO", "echo ", "a", "\xff", "10", "11", "9223372036854775807", "18446744073709551616", "*0\r\n", "*-1\r\n", "$0\r\n\r\n", "+OK\r\n",
}

func randomPacket(random *rand.Rand) string {
	var packet strings.Builder
	for range 1 + random.IntN(12) {
		packet.WriteString(tokens[random.IntN(len(tokens))])
	}
	return packet.String()
}

// otherError is an error of a command.
var otherError = regexp.MustCompile(`(?m)^-(NOAUTH|ERR unknown|ERR wrong)[^\r\n]*\r$`)

// ask sends a packet to Redis and returns all replies.
func ask(t *testing.T, address, packet string) string {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(testkit.Timeout))
	go func() {
		io.WriteString(c, packet)
		c.(*net.TCPConn).CloseWrite()
	}()
	// A server that closes a connection with unread bytes resets it.
	answer, _ := io.ReadAll(c)
	return otherError.ReplaceAllString(string(answer), "-ERR other\r")
}
