package httpapi_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/values"
)

// front is an API of a program's own: it runs one command for each request. The arguments begin
// as given.
func front[C quorate.Command[R], R any](on quorate.Executor, given C) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		command := given
		if err := httpapi.ReadArgs(r, &command); err != nil {
			httpapi.WriteResult(w, nil, err)
			return
		}
		result, err := quorate.Do(r.Context(), on, command)
		httpapi.WriteResult(w, result, err)
	})
}

func TestFront_AnswersLikeTheBuiltInRoute(t *testing.T) {
	testkit.Long(t)
	route, own := mustNew(t, forms).Handler(), front(inmem.New(forms), Forms{})
	bodies := []string{`{}`, `{"text":"t"`, `[]`, `null`, `7`, " ", "\xff", `{"text":"a","text":"b"}`, formsWith("text", `"\ud800"`)}
	for name := range fitting {
		for _, candidate := range append([]string{""}, candidates...) {
			bodies = append(bodies, formsWith(name, candidate))
		}
	}
	for _, body := range bodies {
		want, got := post(route, "/forms", body), post(own, "/", body)
		text, _, done := strings.Cut(withoutOutcome(want.Body.String()), `,"revision":`)
		if done {
			text += "}\n"
		}
		text = strings.ReplaceAll(text, ": FORMS takes ", ": the object takes ") // only a route has a name
		if got.Code != want.Code || got.Body.String() != text {
			t.Errorf("%s\n got %d %.300s\nwant %d %.300s", body, got.Code, got.Body, want.Code, text)
		}
		if kind := got.Header().Get("Content-Type"); kind != "application/json" {
			t.Errorf("%s: the answer is of type %q", body, kind)
		}
	}
}

func TestReadArgs_EmptyBody(t *testing.T) {
	for _, body := range []io.Reader{nil, http.NoBody, strings.NewReader(""), io.MultiReader(), strings.NewReader(`{}`)} {
		var target struct {
			Count *int `default:"1"`
		}
		if err := httpapi.ReadArgs(httptest.NewRequest(http.MethodPost, "/", body), &target); err != nil || *target.Count != 1 {
			t.Errorf("%v: got %+v, %v", body, target, err)
		}
	}
	request := httptest.NewRequest(http.MethodPost, "/", nil)
	request.Body = nil
	var take Take
	if err := httpapi.ReadArgs(request, &take); quorate.CodeOf(err) != quorate.CodeInvalid || !strings.Contains(err.Error(), `"queue" is missing`) {
		t.Errorf("without a queue: %v", err)
	}
}

// The body would replace a field that is set to false, so setting fields first must fail for every body.
func TestReadArgs_RefusesFieldsThatAreSet(t *testing.T) {
	type sign struct {
		User   string `default:""`
		Admin  bool   `default:"false"`
		Secret string `json:"-"`
	}
	read := func(target *sign, body string) error {
		return httpapi.ReadArgs(httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body)), target)
	}
	for _, body := range []string{``, `{}`, `{"user":"ann"}`, `{"user":"bob"}`, `{"admin":true}`} {
		target := sign{User: "ann"}
		if err := read(&target, body); httpapi.StatusOf(err) != 500 || !strings.Contains(err.Error(), "after ReadArgs") || target != (sign{User: "ann"}) {
			t.Errorf("%s: got %+v, %v", body, target, err)
		}
	}
	hidden := sign{Secret: "s"}
	if err := read(&hidden, `{"user":"bob"}`); err != nil || hidden != (sign{User: "bob", Secret: "s"}) {
		t.Errorf("with a hidden field: got %+v, %v", hidden, err)
	}
}

// A program may call Apply itself.
func TestReadArgs_SetsDefaults(t *testing.T) {
	var take Take
	if err := httpapi.ReadArgs(httptest.NewRequest(http.MethodPost, "/", strings.NewReader(`{"queue":"a"}`)), &take); err != nil || *take.Count != 1 {
		t.Errorf("got %+v, %v", take, err)
	}
}

func TestReadArgs_InvalidBody(t *testing.T) {
	route, own := mustNew(t, forms).Handler(), front(inmem.New(forms), Forms{})
	huge := `{"text":"` + strings.Repeat("x", 9<<20) + `"}`
	for name, request := range map[string]func() *http.Request{
		"too large": func() *http.Request { return httptest.NewRequest(http.MethodPost, "/forms", strings.NewReader(huge)) },
		"too large, of unknown length": func() *http.Request {
			return httptest.NewRequest(http.MethodPost, "/forms", io.MultiReader(strings.NewReader(huge)))
		},
		"compressed": func() *http.Request {
			r := httptest.NewRequest(http.MethodPost, "/forms", strings.NewReader("{}"))
			r.Header.Set("Content-Encoding", "gzip")
			return r
		},
		"broken off": func() *http.Request {
			return httptest.NewRequest(http.MethodPost, "/forms", io.MultiReader(strings.NewReader(`{"text":`), brokenReader{}))
		},
	} {
		want, got := httptest.NewRecorder(), httptest.NewRecorder()
		route.ServeHTTP(want, request())
		own.ServeHTTP(got, request())
		if got.Code < 400 || got.Code != want.Code || got.Body.String() != withoutOutcome(want.Body.String()) {
			t.Errorf("%s:\n got %d %swant %d %s", name, got.Code, got.Body, want.Code, want.Body)
		}
	}
}

type masked map[string]any

func (masked) MarshalText() ([]byte, error) { return []byte("***"), nil }

// withoutOutcome returns the body of a built-in route's error as WriteResult writes it.
func withoutOutcome(body string) string {
	return strings.Replace(body, `,"outcome":"not_applied"`, "", 1)
}

// The handler may have written before the error, so neither the body nor the status may say that a retry is safe.
func TestWriteResult_NeverDeniesAnEffect(t *testing.T) {
	for _, code := range []quorate.Code{
		quorate.CodeInvalid, quorate.CodeNotFound, quorate.CodeConflict, quorate.CodeTooSlow, quorate.CodePanicked, "own",
		quorate.CodeUnavailable, quorate.CodeOverloaded, quorate.CodeTooStale,
	} {
		err := fmt.Errorf("line 2: %w", quorate.Errorf(code, "no"))
		result := ask(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { httpapi.WriteResult(w, nil, err) }), "POST /")
		writeError := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { httpapi.WriteError(w, r, err) })
		for _, w := range []*httptest.ResponseRecorder{result, ask(writeError, "POST /"), ask(writeError, "DELETE /")} {
			if strings.Contains(w.Body.String(), "not_applied") || w.Code == 503 || w.Header().Get("Retry-After") != "" {
				t.Errorf("%s: got %d %v %s", code, w.Code, w.Header(), w.Body)
			}
		}
		if w := ask(writeError, "GET /"); w.Code != httpapi.StatusOf(err) || strings.Contains(w.Body.String(), "outcome") {
			t.Errorf("%s: a GET gets %d %s", code, w.Code, w.Body)
		}
	}
}

func TestWriteResult(t *testing.T) {
	overloaded := quorate.Errorf(quorate.CodeOverloaded, "later")
	lost := &quorate.Error{Code: quorate.CodeUnavailable, Message: "time is up", OutcomeUnknown: true}
	for _, c := range []struct {
		result any
		err    error
		code   int
		want   string
	}{
		{nil, nil, 200, `{"value":null}`},
		{int64(7), nil, 200, `{"value":7}`},
		{values.Bytes("\xff"), nil, 200, `{"value":{"base64":"/w=="}}`},
		{struct{ MaxAge int }{3}, nil, 200, `{"value":{"max_age":3}}`},
		{map[string]any{"b": nil, "a": []any{1, "x", 0.5, &struct{ MaxAge int }{3}}}, nil, 200, `{"value":{"a":[1,"x",0.5,{"max_age":3}],"b":null}}`},
		{[]map[string]any{{"in": map[string]any{"ttl": time.Second}}, nil}, nil, 200, `{"value":[{"in":{"ttl":"1s"}},{}]}`},
		{map[string][][]byte{"a": {[]byte("x")}, "b": nil}, nil, 200, `{"value":{"a":["x"],"b":[]}}`},
		{[]any{masked{"pin": 1234}}, nil, 200, `{"value":["***"]}`},
		{int64(7), overloaded, 504, `{"error":"later","code":"overloaded","outcome":"unknown"}`},
		{nil, fmt.Errorf("order: %w", lost), 504, `{"error":"time is up","code":"unavailable","outcome":"unknown"}`},
		{nil, &quorate.Error{Code: "sold_out", Value: values.Int(3)}, 409, `{"error":"sold_out","code":"sold_out","value":3}`},
	} {
		response := httptest.NewRecorder()
		httpapi.WriteResult(response, c.result, c.err)
		if response.Code != c.code || response.Body.String() != c.want+"\n" {
			t.Errorf("%v, %v:\n got %d %swant %d %s", c.result, c.err, response.Code, response.Body, c.code, c.want)
		}
		if retry := response.Header().Get("Retry-After"); retry != "" {
			t.Errorf("%v: Retry-After is %q", c.err, retry)
		}
	}
}

func TestWriteResult_HidesAnErrorWithoutACode(t *testing.T) {
	const want = `{"error":"internal error; see the node's log","code":"internal","outcome":"unknown"}` + "\n"
	was := slog.Default()
	defer slog.SetDefault(was)
	endless := map[string]any{}
	endless["self"] = endless
	for name, c := range map[string]struct {
		result any
		err    error
	}{
		"secret path":      {nil, errors.New("secret path")},
		"cannot be stored": {make(chan int), nil}, // a result that no API can show
		"levels deep":      {endless, nil},
		"pass a type that": {struct{ Data any }{1}, nil},
	} {
		var log bytes.Buffer
		slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
		response := httptest.NewRecorder()
		httpapi.WriteResult(response, c.result, c.err)
		if response.Code != 500 || response.Body.String() != want || !strings.Contains(log.String(), name) {
			t.Errorf("%s: %d %sand the log says %q", name, response.Code, response.Body, &log)
		}
	}
	if status := httpapi.StatusOf(errors.New("secret path")); status != 500 {
		t.Errorf("its status is %d", status)
	}
	if status := httpapi.StatusOf(&quorate.Error{Message: "an error without a code"}); status != 409 {
		t.Errorf("without a code the status is %d", status)
	}
}
