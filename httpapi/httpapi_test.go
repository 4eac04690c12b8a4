package httpapi_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// post sends a body to a handler and returns the answer.
func post(handler http.Handler, path, body string) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequest(http.MethodPost, path, strings.NewReader(body)))
	return response
}

// answering returns the handler of kv with an Executor that gives this reply to every call.
func answering(reply quorate.Reply) http.Handler {
	return httpapi.New(httpapi.Config{
		Service: kv.Service,
		Executor: inmem.Func(func(context.Context, []quorate.Call) []quorate.Reply {
			return []quorate.Reply{reply}
		}),
	}).Handler()
}

func TestStatusOf(t *testing.T) {
	for code, want := range map[quorate.Code]int{
		quorate.CodeInvalid:          400,
		quorate.CodeTooLarge:         413,
		quorate.CodeUnknownOperation: 404,
		quorate.CodeNotFound:         404,
		quorate.CodeForbidden:        403,
		quorate.CodeConflict:         409,
		quorate.CodeWrongType:        409,
		quorate.CodeOverflow:         409,
		quorate.CodeIDReused:         422,
		quorate.CodeUnavailable:      503,
		quorate.CodeOverloaded:       503,
		quorate.CodeTooStale:         503,
		quorate.CodeFailed:           409,
		quorate.CodePanicked:         500,
		quorate.CodeTooSlow:          500,
		quorate.CodeInternal:         500,
		"sold_out":                   409, // of a user's own command
	} {
		response := post(answering(quorate.Reply{Err: quorate.Errorf(code, "no")}), "/inc", `{"key":1}`)
		body := fmt.Sprintf(`{"error":"no","code":"%s","outcome":"not_applied"}`, code) + "\n"
		if response.Code != want || response.Body.String() != body {
			t.Errorf("%s is %d %s, want %d %s", code, response.Code, response.Body, want, body)
		}
		if status := httpapi.StatusOf(&quorate.Error{Code: code, OutcomeUnknown: true}); status != withoutID(want) {
			t.Errorf("%s with an unknown outcome is %d, want %d", code, status, withoutID(want))
		}
		if retry := response.Header().Get("Retry-After"); (retry == "1") != (code == quorate.CodeOverloaded) {
			t.Errorf("%s has Retry-After %q", code, retry)
		}
	}
}

func TestHandler_ErrorAnswers(t *testing.T) {
	sure := &quorate.Error{Code: quorate.CodeUnavailable, Message: "no leader"}
	unsure := &quorate.Error{Code: quorate.CodeUnavailable, Message: "time is up", OutcomeUnknown: true}
	there := &quorate.Error{Code: "sold_out", Message: "none left", Value: values.Int(3)}
	const fault = `{"error":"internal error; see the node's log","code":"internal"`
	for _, c := range []struct {
		name, path string
		err        error
		want       string
	}{
		{"a write without a leader", "/inc", sure, `{"error":"no leader","code":"unavailable","outcome":"not_applied"}`},
		{"a write that may have happened", "/inc", unsure, `{"error":"time is up","code":"unavailable","outcome":"unknown"}`},
		{"a read has no effect", "/get", unsure, `{"error":"time is up","code":"unavailable","outcome":"not_applied"}`},
		{"a wrapped error", "/inc", fmt.Errorf("forward: %w", unsure), `{"error":"time is up","code":"unavailable","outcome":"unknown"}`},
		{"a value beside a code of one's own", "/inc", there, `{"error":"none left","code":"sold_out","outcome":"not_applied","value":3}`},
		{"a code without a sentence", "/inc", &quorate.Error{Code: "sold_out"}, `{"error":"sold_out","code":"sold_out","outcome":"not_applied"}`},
		{"a sentence that is not UTF-8", "/get", quorate.Errorf(quorate.CodeNotFound, "no \xff"), `{"error":"no ` + "\uFFFD" + `","code":"not_found"}`},
		{"a foreign error of a write", "/inc", errors.New("secret path"), fault + `,"outcome":"unknown"}`},
		{"a foreign error of a read", "/get", errors.New("secret path"), fault + `}`},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := post(answering(quorate.Reply{Err: c.err}), c.path, `{"key":1}`).Body.String()
			if got != c.want+"\n" {
				t.Errorf("got  %swant %s", got, c.want)
			}
		})
	}
	if !unsure.OutcomeUnknown {
		t.Error("the error of the executor was changed")
	}
}

func TestHandler_ExecutorWithoutReply(t *testing.T) {
	var log bytes.Buffer
	api := httpapi.New(httpapi.Config{
		Service:  kv.Service,
		Executor: inmem.Func(func(context.Context, []quorate.Call) []quorate.Reply { return nil }),
		Log:      slog.New(slog.NewTextHandler(&log, nil)),
	}).Handler()
	response := post(api, "/inc", `{"key":1}`)
	if response.Code != 500 || !strings.Contains(response.Body.String(), `"outcome":"unknown"`) {
		t.Errorf("got %d %s", response.Code, response.Body)
	}
	if !strings.Contains(log.String(), "0 replies to one call") {
		t.Errorf("the log says %q", &log)
	}
}

func TestHandler_Panic(t *testing.T) {
	var log bytes.Buffer
	api := httpapi.New(httpapi.Config{
		Service:  kv.Service,
		Executor: inmem.Func(func(context.Context, []quorate.Call) []quorate.Reply { panic("secret") }),
		Log:      slog.New(slog.NewTextHandler(&log, nil)),
	}).Handler()
	response := post(api, "/inc", `{"key":1}`)
	const want = `{"error":"internal error; see the node's log","code":"internal","outcome":"unknown"}` + "\n"
	if response.Code != 500 || response.Body.String() != want {
		t.Errorf("got %d %s", response.Code, response.Body)
	}
	if !strings.Contains(log.String(), "secret") || !strings.Contains(log.String(), "httpapi_test.go") {
		t.Errorf("the log says %q", &log)
	}
}

func TestHandler_PanicAfterTheAnswerBegan(t *testing.T) {
	api := answering(quorate.Reply{Value: values.Int(1)})
	defer func() {
		if p := recover(); p != http.ErrAbortHandler {
			t.Errorf("recovered %v", p)
		}
	}()
	api.ServeHTTP(panicWriter{httptest.NewRecorder()}, httptest.NewRequest(http.MethodPost, "/inc", strings.NewReader(`{"key":1}`)))
	t.Error("the panic did not get through")
}

// panicWriter fails in the middle of an answer.
type panicWriter struct{ *httptest.ResponseRecorder }

func (panicWriter) Write([]byte) (int, error) { panic("in the middle") }

func TestHandler_HeadersAndParameters(t *testing.T) {
	var got quorate.Call
	var left time.Duration
	api := httpapi.New(httpapi.Config{
		Service: kv.Service,
		Executor: inmem.Func(func(ctx context.Context, calls []quorate.Call) []quorate.Reply {
			deadline, _ := ctx.Deadline()
			got, left = calls[0], time.Until(deadline)
			return []quorate.Reply{{Age: calls[0].StaleMax / 3}}
		}),
	}).Handler()
	for _, c := range []struct {
		path, timeout, id string
		want              quorate.Call
		left              time.Duration
		age               string
	}{
		{"/inc", "", "", quorate.Call{Name: "INC"}, 5 * time.Second, ""},
		{"/inc", "1ms", "", quorate.Call{Name: "INC"}, time.Millisecond, ""},
		{"/inc", "60s", "", quorate.Call{Name: "INC"}, time.Minute, ""},
		{"/v1/inc", "250", "a b", quorate.Call{Name: "INC", ID: "a b"}, 250 * time.Millisecond, ""},
		{"/get?stale=600ms", "", "", quorate.Call{Name: "GET", StaleMax: 600 * time.Millisecond}, 5 * time.Second, `,"age":"200ms"`},
		{"/get?stale=90d", "", "", quorate.Call{Name: "GET", StaleMax: 90 * 24 * time.Hour}, 5 * time.Second, `,"age":"720h0m0s"`},
		{"/get?stale=7776000000", "", "", quorate.Call{Name: "GET", StaleMax: 90 * 24 * time.Hour}, 5 * time.Second, `,"age":"720h0m0s"`},
		{"/get?stale=20", "", "", quorate.Call{Name: "GET", StaleMax: 20 * time.Millisecond}, 5 * time.Second, `,"age":"6.667ms"`},
		{"/get", "", "an id on a query", quorate.Call{Name: "GET"}, 5 * time.Second, ""},
	} {
		synctest.Test(t, func(t *testing.T) { // so that no time passes
			request := httptest.NewRequest(http.MethodPost, c.path, strings.NewReader(`{"key":7}`))
			if c.timeout != "" {
				request.Header.Set("Quorate-Timeout", c.timeout)
			}
			if c.id != "" {
				request.Header.Set("Idempotency-Key", c.id)
			}
			response := httptest.NewRecorder()
			api.ServeHTTP(response, request)
			want := `{"value":null,"revision":0` + c.age + "}\n"
			if response.Code != 200 || response.Body.String() != want {
				t.Errorf("%s: %d %s", c.path, response.Code, response.Body)
			}
			if got.Name != c.want.Name || got.ID != c.want.ID || got.StaleMax != c.want.StaleMax || left != c.left {
				t.Errorf("%+v: the call is %+v with %v left", c, got, left)
			}
			if len(bridge.Raw(&got).Args) != 1 || string(bridge.Raw(&got).Args[0]) != "7" {
				t.Errorf("%s: arguments %q", c.path, bridge.Raw(&got).Args)
			}
		})
	}
}

// An executor that authorizes calls sees their caller.
func TestHandler_CallerAndArguments(t *testing.T) {
	on := inmem.New(kv.Service)
	api := httpapi.New(httpapi.Config{Executor: on}).Handler()
	request := httptest.NewRequest(http.MethodPost, "/delete", strings.NewReader(`{"key":7}`))
	api.ServeHTTP(httptest.NewRecorder(), request.WithContext(quorate.WithCaller(t.Context(), "ann")))
	if len(on.Calls) != 1 || on.Calls[0].Caller != "ann" || on.Calls[0].Args() != (kv.Delete{Key: "7"}) {
		t.Errorf("the calls are %+v", on.Calls)
	}
}

func TestHandler_LargeBody(t *testing.T) {
	on := inmem.New(kv.Service)
	api := httpapi.New(httpapi.Config{Service: kv.Service, Executor: on}).Handler()
	huge := `{"key":1,"value":"` + strings.Repeat("x", 9<<20) + `"}`
	const want = `{"error":"the body is over the limit of 9437184 bytes` + core.SizeAdvice + `","code":"too_large","outcome":"not_applied"}` + "\n"

	unread := strings.NewReader(huge)
	request := httptest.NewRequest(http.MethodPost, "/put", unread)
	response := httptest.NewRecorder()
	api.ServeHTTP(response, request)
	if response.Code != 413 || response.Body.String() != want || unread.Len() != len(huge) {
		t.Errorf("announced: %d %s with %d of %d bytes left", response.Code, response.Body, unread.Len(), len(huge))
	}

	request = httptest.NewRequest(http.MethodPost, "/put", io.MultiReader(strings.NewReader(huge))) // of unknown length
	response = httptest.NewRecorder()
	api.ServeHTTP(response, request)
	if response.Code != 413 || response.Body.String() != want {
		t.Errorf("not announced: %d %s", response.Code, response.Body)
	}
	if len(on.Calls) > 0 {
		t.Error("a call reached the executor")
	}
}

func TestHandler_LargestArgumentsInBase64(t *testing.T) {
	testkit.Sequential(t)
	on := inmem.New(kv.Service)
	api := httpapi.New(httpapi.Config{Service: kv.Service, Executor: on}).Handler()
	value := bytes.Repeat([]byte{0xff}, quorate.ArgsBytesMax-1)
	put := `{"key":"k","value":{"base64":"` + base64.StdEncoding.EncodeToString(value) + `"}}`
	if response := post(api, "/put", put); response.Code != 200 {
		t.Fatalf("at the limit: %d %.200s", response.Code, response.Body)
	}
	put = strings.Replace(put, `"k"`, `"kk"`, 1)
	if response := post(api, "/put", put); response.Code != 413 {
		t.Fatalf("over the limit: %d %.200s", response.Code, response.Body)
	}
}

func TestHandler_InvalidJSON(t *testing.T) {
	on := inmem.New(kv.Service)
	api := httpapi.New(httpapi.Config{Service: kv.Service, Executor: on}).Handler()
	for body, want := range map[string]string{
		"{\"key\":\"\xff\",\"value\":1}":             "the text is not valid UTF-8; save it as UTF-8",
		"\xff\xfe{\x00}":                             "the UTF-16 text has a broken character",
		strings.Repeat("[", 100_000):                 "the body is not JSON: exceeded max depth",
		`{"key":` + strings.Repeat("[", 100_000):     "the body is not JSON: exceeded max depth",
		`{"` + strings.Repeat("k", 100_000) + `":1}`: "is missing",
		" \n\t ": "the body is empty",
	} {
		response := post(api, "/put", body)
		if response.Code != 400 || !strings.Contains(response.Body.String(), want) || response.Body.Len() > 400 {
			t.Errorf("%.20q: %d %.300s, want %q", body, response.Code, response.Body, want)
		}
	}
	if len(on.Calls) > 0 {
		t.Error("a call reached the executor")
	}
}

func TestHandler_TruncatedBody(t *testing.T) {
	on := inmem.New(kv.Service)
	api := httpapi.New(httpapi.Config{Service: kv.Service, Executor: on}).Handler()
	broken := io.MultiReader(strings.NewReader(`{"key":1}`), brokenReader{})
	response := httptest.NewRecorder()
	api.ServeHTTP(response, httptest.NewRequest(http.MethodPost, "/inc", broken))
	if response.Code != 400 || len(on.Calls) > 0 {
		t.Errorf("%d %s and %d calls", response.Code, response.Body, len(on.Calls))
	}
}

type brokenReader struct{}

func (brokenReader) Read([]byte) (int, error) { return 0, errors.New("connection reset") }

func TestHandler_SecurityHeaders(t *testing.T) {
	api := answering(quorate.Reply{})
	for _, path := range []string{"/inc", "/nowhere", "/livez"} {
		h := post(api, path, `{"key":1}`).Header()
		for name, want := range map[string]string{
			"X-Content-Type-Options": "nosniff", "Content-Type": "application/json", "Cache-Control": "no-store", "Server": "",
		} {
			if got := h.Get(name); got != want {
				t.Errorf("%s: %s is %q, want %q", path, name, got, want)
			}
		}
		if h.Get("Content-Length") == "" {
			t.Errorf("%s: the answer has no length", path)
		}
	}
}

func TestReadyz(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := httpapi.New(httpapi.Config{
			Service:  kv.Service,
			Executor: inmem.New(kv.Service),
			Ready: func(ctx context.Context) error {
				<-ctx.Done()
				return errors.New("no leader yet")
			},
		}).Handler()
		start := time.Now()
		response := httptest.NewRecorder()
		api.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/readyz", nil))
		const want = `{"error":"the node is not ready: no leader yet","code":"unavailable","outcome":"not_applied"}` + "\n"
		if response.Code != 503 || response.Body.String() != want {
			t.Errorf("got %d %s", response.Code, response.Body)
		}
		if took := time.Since(start); took > time.Second {
			t.Errorf("it took %v, longer than probes wait", took)
		}
		response = httptest.NewRecorder()
		api.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/livez", nil))
		if response.Code != 200 {
			t.Errorf("livez answers %d without a leader", response.Code)
		}
	})
}

func TestReadyz_Local(t *testing.T) {
	var local error
	api := httpapi.New(httpapi.Config{
		Executor:     inmem.New(kv.Service),
		Ready:        func(context.Context) error { return errors.New("no leader yet") },
		LocallyReady: func() error { return local },
	}).Handler()
	expect := func(code int, text string) {
		t.Helper()
		response := httptest.NewRecorder()
		api.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/readyz?local", nil))
		if response.Code != code || !strings.Contains(response.Body.String(), text) {
			t.Errorf("got %d %s, want %d with %s", response.Code, response.Body, code, text)
		}
	}
	expect(200, `{"ready":true}`)
	local = errors.New("the disk hangs")
	expect(503, "the node is not ready: the disk hangs")
}

func TestStatus_NotEncodable(t *testing.T) {
	config := httpapi.Config{
		Service:  kv.Service,
		Executor: inmem.New(kv.Service),
		Status:   func(context.Context) any { return []int{1} },
		ContentHash: func(context.Context) (string, uint64, error) {
			return "", 0, quorate.Errorf(quorate.CodeUnavailable, "the node is closed")
		},
	}
	get := func(path string) (int, string) {
		response := httptest.NewRecorder()
		httpapi.New(config).Handler().ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, nil))
		return response.Code, response.Body.String()
	}
	if code, body := get("/v1/status?content_hash=true"); code != 503 || !strings.Contains(body, "the node is closed") {
		t.Errorf("a hash that fails: %d %s", code, body)
	}
	config.ContentHash = func(context.Context) (string, uint64, error) { return "h", 1, nil }
	if code, body := get("/v1/status?content_hash=true"); code != 500 {
		t.Errorf("a status that is a list: %d %s", code, body)
	}
	config.Status = func(context.Context) any { return struct{}{} }
	if code, body := get("/v1/status?content_hash=true"); code != 200 || body != `{"content_hash":"h","content_index":1}`+"\n" {
		t.Errorf("an empty status: %d %s", code, body)
	}
	config.ContentHash = nil
	if code, body := get("/v1/status?content_hash=true"); code != 400 {
		t.Errorf("without a hash: %d %s", code, body)
	}
	config.Status = nil
	if code, body := get("/v1/status"); code != 404 || strings.Contains(body, "GET /v1/status,") {
		t.Errorf("without a status: %d %s", code, body)
	}
}

// Take hands out tickets, and may fail with its own error code.
type Take struct {
	Queue string
	Count *int64 `default:"1"`
}

func (t Take) Apply(tx *quorate.Tx) (map[string]int64, error) {
	if t.Queue == "closed" {
		return nil, quorate.Errorf("sold_out", "no tickets for %s", t.Queue)
	}
	if t.Queue == "broken" {
		panic("a secret of the state")
	}
	return map[string]int64{"next": *t.Count, "revision": int64(tx.Revision())}, nil
}

type Ping struct{}

func (Ping) Read(*quorate.View) (struct{}, error) { return struct{}{}, nil }

func TestHandler_AnyService(t *testing.T) {
	tickets := quorate.Define("tickets", quorate.Write[Take]("NEXT.TICKET", ""), quorate.Read[Ping]("STATUS", ""))
	api := httpapi.New(httpapi.Config{
		Service: tickets, Executor: inmem.New(tickets),
		Status: func(context.Context) any { return struct{}{} },
	}).Handler()
	for _, c := range []struct {
		path, body string
		code       int
		want       string
	}{
		{"/next.ticket", `{"queue":"a"}`, 200, `{"value":{"next":1,"revision":1},"revision":1}`},
		{"/v1/next.ticket", `{"queue":"a","count":2}`, 200, `{"value":{"next":2,"revision":2},"revision":2}`},
		{"/v1/NEXT.TICKET", `{"queue":"closed"}`, 409, `{"error":"no tickets for closed","code":"sold_out","outcome":"not_applied"}`},
		{"/next.ticket", `{"queue":"broken"}`, 500, `{"error":"operation NEXT.TICKET panicked","code":"panicked","outcome":"not_applied"}`},
		{"/next.ticket", `{}`, 400, `{"error":"field \"queue\" is missing: NEXT.TICKET takes queue (string), count (integer, optional)","code":"invalid","field":"queue","outcome":"not_applied"}`},
		{"/v1/status", `{}`, 200, `{"value":null,"revision":4}`},
		{"/status", ``, 400, `{"error":"the body is empty: send a JSON object","code":"invalid"}`},
		{"/status", `{"a":1}`, 400, `{"error":"field \"a\" is not known: STATUS takes no fields","code":"invalid","field":"a"}`},
	} {
		response := post(api, c.path, c.body)
		if response.Code != c.code || response.Body.String() != c.want+"\n" {
			t.Errorf("%s %s\n got %d %swant %d %s", c.path, c.body, response.Code, response.Body, c.code, c.want)
		}
	}
}

// wide is as many query types as one likes.
type wide[A any] struct{}

func (wide[A]) Read(*quorate.View) (bool, error) { return true, nil }

func TestHandler_UnknownRoute(t *testing.T) {
	service := quorate.Define("wide",
		quorate.Read[wide[[0]int]]("A0", ""), quorate.Read[wide[[1]int]]("A1", ""), quorate.Read[wide[[2]int]]("A2", ""),
		quorate.Read[wide[[3]int]]("A3", ""), quorate.Read[wide[[4]int]]("A4", ""), quorate.Read[wide[[5]int]]("A5", ""),
		quorate.Read[wide[[6]int]]("A6", ""), quorate.Read[wide[[7]int]]("A7", ""), quorate.Read[wide[[8]int]]("A8", ""),
		quorate.Read[wide[[9]int]]("A9", ""), quorate.Read[wide[[10]int]]("A10", ""), quorate.Read[wide[[11]int]]("A11", ""),
		quorate.Read[wide[[12]int]]("A12", ""), quorate.Read[wide[[13]int]]("A13", ""), quorate.Read[wide[[14]int]]("A14", ""),
		quorate.Read[wide[[15]int]]("A15", ""), quorate.Read[wide[[16]int]]("A16", ""), quorate.Read[wide[[17]int]]("A17", ""),
		quorate.Read[wide[[18]int]]("A18", ""), quorate.Read[wide[[19]int]]("A19", ""), quorate.Read[wide[[20]int]]("A20", ""),
		quorate.Read[wide[[21]int]]("A21", ""), quorate.Read[wide[[22]int]]("A22", ""), quorate.Read[wide[[23]int]]("A23", ""),
		quorate.Read[wide[[24]int]]("A24", ""), quorate.Read[wide[[25]int]]("A25", ""), quorate.Read[wide[[26]int]]("A26", ""),
		quorate.Read[wide[[27]int]]("A27", ""), quorate.Read[wide[[28]int]]("A28", ""), quorate.Read[wide[[29]int]]("A29", ""),
		quorate.Read[wide[[30]int]]("A30", ""), quorate.Read[wide[[31]int]]("A31", ""), quorate.Read[wide[[32]int]]("A32", ""),
	)
	api := httpapi.New(httpapi.Config{Service: service, Executor: inmem.New(service)}).Handler()
	sentence := post(api, "/nowhere", "").Body.String()
	if !strings.Contains(sentence, "/a31, and more, POST /v1/{NAME}") {
		t.Errorf("the sentence is %s", sentence)
	}
	if status := post(api, "/v1/a%2Fa0", "").Code; status != http.StatusNotFound {
		t.Errorf("a name with an encoded slash: status %d, want 404", status)
	}
}

func TestHandler_ConcurrentRequests(t *testing.T) {
	api := httpapi.New(httpapi.Config{Service: kv.Service, Executor: inmem.New(kv.Service)}).Handler()
	const clients, calls = 8, 200
	var wg sync.WaitGroup
	for client := range clients {
		wg.Go(func() {
			for n := range calls {
				body := fmt.Sprintf(`{"key":"own-%d"}`, client)
				want := fmt.Sprintf(`{"value":%d,`, n+1)
				if got := post(api, "/inc", body).Body.String(); !strings.HasPrefix(got, want) {
					t.Errorf("client %d, call %d: %s", client, n, got)
					return
				}
				post(api, "/inc", `{"key":"shared"}`)
			}
		})
	}
	wg.Wait()
	var answer struct{ Value int }
	if err := json.Unmarshal(post(api, "/get", `{"key":"shared"}`).Body.Bytes(), &answer); err != nil || answer.Value != clients*calls {
		t.Errorf("shared is %d (%v), want %d", answer.Value, err, clients*calls)
	}
}

func BenchmarkPut(b *testing.B) {
	api := answering(quorate.Reply{Value: values.Int(2), Revision: 17})
	body := strings.NewReader(`{"key":"0123456789abcdef","value":2}`)
	request := httptest.NewRequest(http.MethodPost, "/put", body)
	closer := io.NopCloser(body)
	writer := discard{make(http.Header)}
	b.ReportAllocs()
	for b.Loop() {
		_, _ = body.Seek(0, io.SeekStart)
		request.Body = closer
		api.ServeHTTP(writer, request)
	}
}

// discard is a ResponseWriter that discards everything.
type discard struct{ header http.Header }

func (d discard) Header() http.Header         { return d.header }
func (d discard) Write(b []byte) (int, error) { return len(b), nil }
func (d discard) WriteHeader(int)             {}
