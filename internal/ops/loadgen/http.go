package loadgen

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
)

// httpProtocol is HTTP/1.1, as far as the HTTP API needs it. With net/http, a call takes 2.3 to 3
// times the CPU time, and the measured rate falls to 72 % for put and 44 % for get.
type httpProtocol struct {
	*Load
	// heads are the requests up to the login.
	heads map[*task]string
	// login is the header with the password, if there is one. It is replaced after each refused login.
	login *atomic.Pointer[string]
}

func newHTTPProtocol(l *Load) httpProtocol {
	p := httpProtocol{l, make(map[*task]string), new(atomic.Pointer[string])}
	// A node that gives up a call in time says why, so it gets less time than the client has.
	timeout := min(max(l.Timeout*9/10, time.Millisecond), time.Minute)
	p.readLogin()
	for _, t := range l.mix {
		path := "/" + strings.ToLower(t.operation.Name())
		if l.Stale > 0 && !t.operation.Writes() {
			path += "?stale=" + url.QueryEscape(l.Stale.String())
		}
		p.heads[t] = fmt.Sprintf("POST %s HTTP/1.1\r\nContent-Type: application/json\r\nQuorate-Timeout: %v\r\n", path, timeout)
	}
	return p
}

// readLogin gives later requests the current password.
func (p httpProtocol) readLogin() {
	login := ""
	if user, password := p.Login(); user+password != "" {
		login = "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password)) + "\r\n"
	}
	p.login.Store(&login)
}

// httpBodyMax bounds the body of a reply.
const httpBodyMax = 4 << 20

// probe implements protocol.
func (p httpProtocol) probe(ctx context.Context, addr string) (cluster string, err error) {
	conn, err := p.dial(ctx, addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_, err = fmt.Fprintf(conn, "GET /livez HTTP/1.1\r\nHost: %s\r\n\r\n", addr)
	status := 0
	if err == nil {
		status, _, _, err = readHead(bufio.NewReader(conn))
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return "", quorate.Errorf(quorate.CodeUnavailable, "%s accepts the connection and does not answer", addr)
	case err != nil:
		return "", quorate.Errorf(quorate.CodeFailed, "%s does not speak HTTP: give the address of a node's HTTP port, by default 7300", addr)
	case status != 200:
		return "", quorate.Errorf(quorate.CodeFailed, "%s speaks HTTP, but is not a node", addr)
	}
	return p.identify(ctx, conn, addr), nil
}

// identify implements protocol.
func (p httpProtocol) identify(ctx context.Context, conn net.Conn, addr string) (cluster string) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_, _ = fmt.Fprintf(conn, "GET /v1/status HTTP/1.1\r\nQuorate-Timeout: 100ms\r\n%sHost: %s\r\n\r\n", *p.login.Load(), addr) // the read fails too
	r := bufio.NewReader(conn)
	code, length, _, _ := readHead(r) // after an error, the length is 0
	if code == 401 {
		p.readLogin()
	}
	var status struct{ Cluster string }
	body, _ := io.ReadAll(io.LimitReader(r, int64(length))) // a part is not valid JSON
	_ = json.Unmarshal(body, &status)                       // a server without a status names no cluster
	return status.Cluster
}

// dial implements protocol.
func (p httpProtocol) dial(ctx context.Context, addr string) (net.Conn, error) {
	return p.Dial(ctx, addr)
}

// appendCall implements protocol.
func (p httpProtocol) appendCall(dst []byte, addr string, t *task, n uint64) []byte {
	dst = append(append(dst, p.heads[t]...), *p.login.Load()...)
	dst = append(append(dst, "Host: "...), addr...)
	dst = strconv.AppendInt(append(dst, "\r\nContent-Length: "...), int64(t.body.size(n)), 10)
	return t.body.append(append(dst, "\r\n\r\n"...), n)
}

// replies implements protocol.
func (p httpProtocol) replies(conn net.Conn) func() (last bool, err error) {
	r := bufio.NewReader(conn)
	return func() (last bool, err error) {
		status, length, last, err := readHead(r)
		if err != nil {
			return last, err
		}
		if status == 200 {
			_, err = r.Discard(length)
			return last, err
		}
		if status == 401 {
			p.readLogin()
		}
		body := make([]byte, length)
		if _, err := io.ReadFull(r, body); err != nil {
			return last, err
		}
		return last, httpError(status, body)
	}
}

// errNotHTTP is the error of a reply that is not from a node.
var errNotHTTP = errors.New("this is not the reply of a node over HTTP")

// readHead reads the status line and the headers of a reply.
func readHead(r *bufio.Reader) (status, length int, last bool, err error) {
	line, err := readLine(r)
	if err != nil {
		return 0, 0, false, err
	}
	if !bytes.HasPrefix(line, []byte("HTTP/1.")) || len(line) < len("HTTP/1.1 200") {
		return 0, 0, false, errNotHTTP
	}
	if status, err = strconv.Atoi(string(line[9:12])); err != nil {
		return 0, 0, false, errNotHTTP
	}
	length = -1
	for {
		if line, err = readLine(r); err != nil {
			return 0, 0, false, err
		}
		if len(line) == 0 {
			break
		}
		name, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimSpace(value)
		if bytes.EqualFold(name, []byte("Content-Length")) {
			if length, err = strconv.Atoi(string(value)); err != nil {
				return 0, 0, false, errNotHTTP
			}
		} else if bytes.EqualFold(name, []byte("Connection")) {
			last = bytes.EqualFold(value, []byte("close"))
		}
	}
	if length < 0 || length > httpBodyMax {
		return 0, 0, false, errNotHTTP
	}
	return status, length, last, nil
}

// readLine reads a line without its end.
func readLine(r *bufio.Reader) ([]byte, error) {
	line, err := r.ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(line[:len(line)-1], []byte("\r")), nil
}

// httpError returns the error in the body of a reply.
func httpError(status int, body []byte) error {
	var problem struct {
		Message string       `json:"error"`
		Code    quorate.Code `json:"code"`
		Outcome string       `json:"outcome"`
	}
	if err := json.Unmarshal(body, &problem); err != nil || problem.Code == "" {
		return fmt.Errorf("status %d: %.200s", status, bytes.TrimSpace(body))
	}
	return &quorate.Error{Code: problem.Code, Message: problem.Message, OutcomeUnknown: problem.Outcome != retry.Outcome(false)}
}
