//go:build unix

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// What the runtimes print for the two exceptions of a program. A traceback may quote code, but not with a colon.
var (
	refusedException = regexp.MustCompile(`Refused(?:Error|Exception): `)
	unknownException = regexp.MustCompile(`OutcomeUnknown(?:Error|Exception): ([0-9a-f-]{36})`)
)

func httpReply(status int, body string) string {
	return fmt.Sprintf("HTTP/1.1 %d %s\r\nContent-Length: %d\r\n\r\n%s", status, http.StatusText(status), len(body), body)
}

// retriedReplies returns the replies after which a program must send its call again.
func (p ticketClient) retriedReplies() []string {
	if p.redis {
		return []string{cutReply, "-UNKNOWN no answer\r\n", "-TRYAGAIN no leader\r\n", "-CLUSTERDOWN cut off\r\n"}
	}
	return []string{
		cutReply,
		httpReply(503, `{"code":"unavailable","outcome":"unknown"}`),
		httpReply(503, `{"code":"overloaded","outcome":"not_applied"}`),
		httpReply(500, `{"code":"internal","outcome":"unknown"}`),
		httpReply(400, `{"code":"invalid","outcome":"unknown"}`), // from a node of another release
		httpReply(502, "<html>Bad Gateway</html>"),
		httpReply(502, ""),
		httpReply(504, `{"message":"a gateway has timed out"}`),
	}
}

// refusals returns replies after which a program must not send its call again.
func (p ticketClient) refusals() []string {
	if p.redis {
		return []string{"-IDREUSED this call id belongs to another call\r\n"}
	}
	return []string{
		httpReply(422, `{"code":"id_reused","outcome":"not_applied"}`),
		httpReply(500, `{"code":"panicked","outcome":"not_applied"}`),
		httpReply(403, `{"code":"foreign_origin"}`),
	}
}

// startBehind runs the program with a long timeout, so that only the proxy makes an attempt fail.
func (p ticketClient) startBehind(t *testing.T, proxy *ticketProxy, edits ...edit) *taker {
	return p.start(t, proxy.addrs, append(edits, p.setSeconds("TIMEOUT", 2, 60))...)
}

// TestLanguages_Replies checks what each program of docs/build/languages.md does with each kind of reply. A proxy replaces the replies
// to calls that were applied, so a retry without the first id is certain to take another ticket.
func TestLanguages_Replies(t *testing.T) {
	c := startClusterOf(t, buildTickets(t), directly)
	for _, program := range ticketClients() {
		t.Run(program.name, func(t *testing.T) {
			t.Parallel()
			for _, test := range []struct {
				name string
				run  func(*testing.T, *cluster, ticketClient, *ticketProxy)
			}{
				{"retried", testRetried}, {"without an id", testWithoutID},
				{"refused", testRefused}, {"refused retry", testRefusedRetry},
				{"no reply until the deadline", testNoReply}, {"no node until the deadline", testNoNode},
			} {
				t.Run(test.name, func(t *testing.T) { test.run(t, c, program, startTicketProxy(t, program.addrs(c))) })
			}
		})
	}
}

func testRetried(t *testing.T, _ *cluster, program ticketClient, proxy *ticketProxy) {
	k := program.startBehind(t, proxy)
	for i, reply := range program.retriedReplies() {
		proxy.replace(reply, reply)
		k.mustTake(t, t.Name(), int64(i+1))
		if proxy.pending() > 0 {
			t.Fatalf("the program did not get %q", reply)
		}
	}
}

// testWithoutID shows that these tests notice a program that drops its id.
func testWithoutID(t *testing.T, _ *cluster, program ticketClient, proxy *ticketProxy) {
	proxy.replace(cutReply)
	program.startBehind(t, proxy, program.dropID).mustTake(t, t.Name(), 2)
}

func testRefused(t *testing.T, _ *cluster, program ticketClient, proxy *ticketProxy) {
	_, err := program.startBehind(t, proxy).take(strings.Repeat("q", 5000))
	wantRefused(t, err, "over the limit")
	for _, reply := range program.refusals() {
		proxy.replace(reply)
		_, err := program.startBehind(t, proxy).take(t.Name())
		wantRefused(t, err, "")
	}
}

func testRefusedRetry(t *testing.T, c *cluster, program ticketClient, proxy *ticketProxy) {
	proxy.replace(cutReply, program.refusals()[0])
	_, err := program.startBehind(t, proxy).take(t.Name())
	wantUnknown(t, c, err)
}

func testNoReply(t *testing.T, c *cluster, program ticketClient, proxy *ticketProxy) {
	proxy.replace(slices.Repeat([]string{cutReply}, 1000)...)
	_, err := program.startBehind(t, proxy, program.setSeconds("DEADLINE", 60, 1)).take(t.Name())
	wantUnknown(t, c, err)
}

func testNoNode(t *testing.T, c *cluster, program ticketClient, proxy *ticketProxy) {
	k := program.startBehind(t, proxy, program.setSeconds("DEADLINE", 60, 1))
	k.mustTake(t, t.Name()+" before", 1)
	proxy.close()
	_, err := k.take(t.Name())
	wantUnknown(t, c, err)
}

func wantRefused(t *testing.T, err error, reason string) {
	t.Helper()
	printed := fmt.Sprint(err)
	if !refusedException.MatchString(printed) || unknownException.MatchString(printed) || !strings.Contains(printed, reason) {
		t.Errorf("want a refusal that says %q, got %v", reason, err)
	}
}

// wantUnknown checks that the program has reported an id under which its call can be repeated.
func wantUnknown(t *testing.T, c *cluster, err error) {
	t.Helper()
	id := unknownException.FindStringSubmatch(fmt.Sprint(err))
	if id == nil {
		t.Fatalf("want an unknown outcome, got %v", err)
	}
	if got := takeInGo(t, c, t.Name(), "--id", id[1]); got != 1 {
		t.Errorf("the call under the reported id gets ticket %d, want 1", got)
	}
}

// TestLanguages_RedisPyRecipe calls an operation of examples/tickets with the recipe of docs/reference/redis.md, and loses a reply.
func TestLanguages_RedisPyRecipe(t *testing.T) {
	c := startClusterOf(t, buildTickets(t), directly)
	page, err := os.ReadFile("../docs/reference/redis.md")
	must(t, err)
	driver, err := os.ReadFile("testdata/retries/take.python")
	must(t, err)
	recipe := regexp.MustCompile("(?s)```python(\n.*?)```").FindSubmatch(page)
	if recipe == nil {
		t.Fatal("the page has no recipe for Python")
	}
	source := strings.Replace(string(driver), "SNIPPET", string(recipe[1]), 1)
	for name, python := range map[string]func(*testing.T) []string{"redis-py": currentRedisPy, "redis-py-debian": debianRedisPy} {
		t.Run(name, func(t *testing.T) {
			proxy := startTicketProxy(t, c.resp)
			proxy.replace(cutReply)
			startTaker(t, python(t), "take.py", source, proxy.addrs).mustTake(t, name, 1)
			if proxy.pending() > 0 {
				t.Error("no reply was lost")
			}
		})
	}
}
