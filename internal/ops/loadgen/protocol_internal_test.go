package loadgen

import (
	"bufio"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
)

// described returns an error with its code and outcome.
func described(err error) string {
	if e, ok := errors.AsType[*quorate.Error](err); ok {
		return string(e.Code) + " " + retry.Outcome(e.OutcomeUnknown) + ": " + e.Message
	} else if err != nil {
		return err.Error()
	}
	return ""
}

func TestSkipReply(t *testing.T) {
	large := strings.Repeat("x", 12288)
	for text, want := range map[string]string{
		"+OK\r\n":                              "",
		":17\r\n":                              "",
		"$-1\r\n":                              "",
		"$0\r\n\r\n":                           "",
		"$3\r\na\nb\r\n":                       "",
		"$12288\r\n" + large + "\r\n":          "",
		"*-1\r\n":                              "",
		"*0\r\n":                               "",
		"*3\r\n:1\r\n*1\r\n$-1\r\n$1\r\na\r\n": "",
		"*2\r\n-ERR an element\r\n:1\r\n":      "",
		"-ERR no such thing\r\n":               "failed not_applied: ERR no such thing",
		"-WRONGTYPE no\r\n":                    "failed not_applied: WRONGTYPE no",
		"-TRYAGAIN no leader\r\n":              "unavailable not_applied: TRYAGAIN no leader",
		"-CLUSTERDOWN cut off\r\n":             "unavailable not_applied: CLUSTERDOWN cut off",
		"-STALE 3s old\r\n":                    "too_stale not_applied: STALE 3s old",
		"-UNKNOWN lost\r\n":                    "unavailable unknown: UNKNOWN lost",
	} {
		r := bufio.NewReader(strings.NewReader(text + "+NEXT\r\n"))
		if got := described(skipReply(r)); got != want {
			t.Errorf("%.40q is %q, want %q", text, got, want)
		}
		if rest, err := io.ReadAll(r); err != nil || string(rest) != "+NEXT\r\n" {
			t.Errorf("after %.40q comes %q: %v", text, rest, err)
		}
	}
}

func TestSkipReply_Invalid(t *testing.T) {
	for text, want := range map[string]error{
		"":                       io.EOF,
		"+OK":                    io.EOF,
		"\r\n":                   errNotRESP,
		"HTTP/1.1 200 OK\r\n":    errNotRESP,
		"*1\r\n%1\r\n":           errNotRESP,
		"*x\r\n":                 errNotRESP,
		"*2\r\n:1\r\n":           io.EOF,
		"$x\r\n":                 errNotRESP,
		"$4\r\nab":               io.EOF,
		strings.Repeat("x", 5e3): bufio.ErrBufferFull,
	} {
		if err := skipReply(bufio.NewReader(strings.NewReader(text))); !errors.Is(err, want) {
			t.Errorf("%.40q is %v, want %v", text, err, want)
		}
	}
}

// serve returns a connection on which a server says a text and hangs up.
func serve(t *testing.T, text string) net.Conn {
	t.Helper()
	client, server := net.Pipe()
	t.Cleanup(func() { client.Close() })
	go func() {
		io.WriteString(server, text)
		server.Close()
	}()
	return client
}

func TestHTTP_Replies(t *testing.T) {
	refused := `{"error":"full","code":"overloaded","outcome":"not_applied"}`
	for _, c := range []struct {
		text string
		want string
		last bool
	}{
		{"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc", "", false},
		{"HTTP/1.1 200 OK\r\ncontent-length:0\r\nConnection: close\r\n\r\n", "", true},
		{"HTTP/1.1 503 x\r\nContent-Length: 60\r\n\r\n" + refused, "overloaded not_applied: full", false},
		{"HTTP/1.1 503 x\r\nContent-Length: 54\r\n\r\n" + strings.Replace(refused, "not_applied", "maybe", 1), "overloaded unknown: full", false},
		{"HTTP/1.1 404 x\r\nContent-Length: 4\r\n\r\nwhat", "status 404: what", false},
	} {
		read := httpProtocol{}.replies(serve(t, c.text+"HTTP/1.1 204 next\r\nContent-Length: 1\r\n\r\n!"))
		last, err := read()
		if got := described(err); got != c.want || last != c.last {
			t.Errorf("%q is %q, last %v, want %q", c.text, got, last, c.want)
		}
		if _, err := read(); described(err) != "status 204: !" {
			t.Errorf("after %q comes %v", c.text, err)
		}
	}
}

func TestHTTP_Replies_Invalid(t *testing.T) {
	for text, want := range map[string]error{
		"":                        io.EOF,
		"HTTP/1.1 200 OK\r\n":     io.EOF,
		"+OK\r\n":                 errNotHTTP,
		"HTTP/1.1 abc OK\r\n\r\n": errNotHTTP,
		"HTTP/1.1 200 OK\r\n\r\n": errNotHTTP,
		"HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n":                  errNotHTTP,
		"HTTP/1.1 200 OK\r\nContent-Length: 99999999\r\n\r\n":            errNotHTTP,
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n": errNotHTTP,
		"HTTP/1.1 200 OK\r\nA: " + strings.Repeat("x", 5e3):              bufio.ErrBufferFull,
		"HTTP/1.1 500 OK\r\nContent-Length: 4\r\n\r\nab":                 io.ErrUnexpectedEOF,
	} {
		if _, err := (httpProtocol{}).replies(serve(t, text))(); !errors.Is(err, want) {
			t.Errorf("%.40q is %v, want %v", text, err, want)
		}
	}
}
