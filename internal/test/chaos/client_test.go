//go:build long

package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

// outcome is what a client knows about its call.
type outcome int

const (
	acknowledged outcome = iota
	// refused means that the state does not allow the command or query. It changed nothing, and the
	// reply has the current value.
	refused
	// notApplied means that no node executed the call.
	notApplied
	unknown
)

// answered reports whether the reply depends on the state.
func (o outcome) answered() bool { return o == acknowledged || o == refused }

// answer is the body of a response.
type answer struct {
	Value    json.RawMessage `json:"value"`
	Revision uint64          `json:"revision"`
	Error    string          `json:"error"`
	Code     string          `json:"code"`
	Outcome  string          `json:"outcome"`
}

// String formats the answer for messages.
func (a answer) String() string {
	return fmt.Sprintf("{value %s, revision %d, error %q, code %s, outcome %s}", a.Value, a.Revision, a.Error, a.Code, a.Outcome)
}

// same reports whether two answers to the same call are equal, as all answers to one id must be.
func (a answer) same(b answer) bool {
	return a.Revision == b.Revision && a.Code == b.Code && bytes.Equal(a.Value, b.Value)
}

// integer returns the value of an answer. found is false if it is null.
func (a answer) integer() (value int64, found bool, err error) {
	text := string(bytes.TrimSpace(a.Value))
	if text == "" || text == "null" {
		return 0, false, nil
	}
	value, err = strconv.ParseInt(text, 10, 64)
	return value, true, err
}

// call is one POST.
type call struct {
	path, body string
	id         string        // empty for none
	timeout    time.Duration // as sent to the node; 0 for its default
	wait       time.Duration // 0 for a call that does not wait
}

// newClient returns an HTTP client for one of many concurrent callers.
func newClient(timeout time.Duration) *http.Client {
	return &http.Client{
		Timeout:   timeout,
		Transport: &http.Transport{MaxIdleConnsPerHost: 4, DialContext: (&net.Dialer{Timeout: time.Second}).DialContext},
	}
}

// post sends one call and returns its outcome. It is safe for concurrent use, unless a node is being added.
func (c *cluster) post(ctx context.Context, client *http.Client, node int, call call) (answer, outcome) {
	return c.postTo(ctx, client, c.nodes[node].config.HTTP, call)
}

// postTo is post for a node's HTTP address. It is also safe while a node is being added.
func (c *cluster) postTo(ctx context.Context, client *http.Client, addr string, call call) (answer, outcome) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+call.path, strings.NewReader(call.body))
	if err != nil {
		c.t.Error(err)
		return answer{}, notApplied
	}
	if call.id != "" {
		req.Header.Set("Idempotency-Key", call.id)
		// net/http would retry a request with this header, and the error of the second dial would
		// not tell whether the first attempt was sent.
		req.GetBody = nil
	}
	if call.timeout > 0 {
		req.Header.Set("Quorate-Timeout", call.timeout.String())
	}
	if call.wait > 0 {
		req.Header.Set("Quorate-Wait", call.wait.String())
	}
	resp, err := client.Do(req)
	if err != nil {
		// The call was not sent.
		if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
			return answer{}, notApplied
		}
		return answer{}, unknown
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	var a answer
	if err != nil || json.Unmarshal(data, &a) != nil {
		return a, unknown
	}
	return a, outcomeOf(resp.StatusCode, a)
}

// outcomeOf returns the outcome that a response states.
func outcomeOf(code int, a answer) outcome {
	switch code {
	case http.StatusOK:
		return acknowledged
	case http.StatusNotFound, http.StatusConflict, http.StatusUnprocessableEntity:
		return refused
	}
	if a.Outcome == "not_applied" {
		return notApplied
	}
	return unknown
}

// ask sends a call from the goroutine of the test.
func (c *cluster) ask(node int, call call) (answer, outcome) {
	return c.post(context.Background(), c.http, node, call)
}

// keyBody returns the body of a call whose only argument is a key.
func keyBody(key string) string { return `{"key":` + strconv.Quote(key) + `}` }

// get reads an integer through a node. It returns 0 if the key does not exist.
func (c *cluster) get(node int, key string) (int64, error) {
	a, out := c.ask(node, call{path: "/get", body: keyBody(key)})
	switch {
	case out == acknowledged:
		value, _, err := a.integer()
		return value, err
	case a.Code == "not_found":
		return 0, nil
	}
	return 0, fmt.Errorf("get %s: %s", key, a.Error)
}

// postUntilAnswered is post for a call that may be repeated. Even without a fault, a busy machine
// can cause an election.
func (c *cluster) postUntilAnswered(client *http.Client, node int, call call) (answer, outcome) {
	for end := time.Now().Add(testkit.Timeout); ; time.Sleep(10 * time.Millisecond) {
		a, out := c.post(context.Background(), client, node, call)
		if out == acknowledged || time.Now().After(end) {
			return a, out
		}
	}
}
