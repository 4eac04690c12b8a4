package httpapi_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/quoratetest"
)

// This file runs one table of requests against the built-in routes and against declared ones, and compares the answers.

var stock = quorate.NewTable[string, int64]("stock")

// Restock adds to the stock of an item. Some items make it misbehave.
type Restock struct {
	Item   string
	Amount *int64 `default:"1"`
	Note   string `default:""`
	Tags   []string
	Secret string `json:"-" quorate:"store"`
}

func (r Restock) Validate() error {
	if r.Item == "" {
		return errors.New("the item is empty")
	}
	return nil
}

func (r Restock) Apply(tx *quorate.Tx) (int64, error) {
	switch r.Item {
	case "blocked":
		return 0, quorate.Blocked(quorate.Errorf("closed", "the shop is closed"))
	case "panic":
		panic("a bug")
	}
	amount, _ := stock.Get(tx, r.Item)
	stock.Put(tx, r.Item, amount+*r.Amount)
	return amount + *r.Amount, nil
}

// Inspect returns the stock of an item, with padding.
type Inspect struct {
	Item    string
	Padding int `default:"0"`
}

type inspection struct {
	Amount                 int64
	Caller, Trace, Padding string
	Secret                 string `json:"-" quorate:"store"`
}

func (i Inspect) Read(view *quorate.View) (inspection, error) {
	amount, ok := stock.Get(view, i.Item)
	if !ok {
		return inspection{}, quorate.Blocked(quorate.Errorf(quorate.CodeNotFound, "no such item"))
	}
	return inspection{amount, view.Caller(), quorate.TraceParentOf(view.Context()), strings.Repeat("p", i.Padding), "s"}, nil
}

var warehouse = quorate.Define("warehouse", stock,
	quorate.Write[Restock]("RESTOCK", ""), quorate.Read[Inspect]("INSPECT", ""), quorate.Watch(stock, "STOCK", ""))

// comparedRequest is a row of the table. The rows run in order, on one state.
type comparedRequest struct {
	// request and headers are as for ask.
	request string
	headers []string
	status  int
	// covers names the constants that the row tests. It tests its headers too.
	covers string
	// unsized sends the body without its length.
	unsized bool
}

func comparedRequests() []comparedRequest {
	const restock, inspect = `POST /restock {"item":"a"}`, `POST /inspect {"item":"a"}`
	h := func(headers ...string) []string { return headers }
	padded := func(bytes int) string { return restock + strings.Repeat(" ", bytes) }
	return []comparedRequest{
		{request: restock, status: 200, covers: "timeoutDefault"},
		{request: inspect, status: 200},
		{request: `POST /restock {"item":"a","amount":0,"note":"","tags":[]}`, status: 200},
		{request: `POST /restock {"item":"a","amount":null}`, status: 200},
		{request: `POST /inspect {"item":"b"}`, status: 404},
		{request: `POST /restock {"item":"blocked"}`, status: 409},
		{request: `POST /restock {"item":"panic"}`, status: 500},

		{request: `POST /restock {"item":""}`, status: 400},
		{request: `POST /restock`, status: 400},
		{request: `POST /restock {}`, status: 400},
		{request: `POST /restock []`, status: 400},
		{request: `POST /restock {"item":`, status: 400},
		{request: `POST /restock {"item":1}`, status: 400},
		{request: `POST /restock {"Item":"a"}`, status: 400},
		{request: `POST /restock {"item":"a","item":"b"}`, status: 400},
		{request: `POST /restock {"item":"a","secret":"s"}`, status: 400},
		{request: `POST /restock {"item":"a","tags":["x",2]}`, status: 400},
		{request: "POST /restock {\"item\":\"\xff\"}", status: 400},
		{request: `POST /restock?item=b {"item":"a"}`, status: 400},
		{request: `POST /restock?%zz {"item":"a"}`, status: 400},

		{request: restock, headers: h("Idempotency-Key: 1"), status: 200, covers: "idHeader"},
		{request: restock, headers: h("Idempotency-Key: 1"), status: 200},
		{request: restock, headers: h(`Idempotency-Key: "1"`), status: 200},
		{request: `POST /restock {"item":"b"}`, headers: h("Idempotency-Key: 1"), status: 422},
		{request: `POST /restock {"item":""}`, headers: h("Idempotency-Key: 1"), status: 400},
		{request: `POST /restock {"article":"a"}`, headers: h("Idempotency-Key: 1"), status: 200},
		{request: `POST /restock {"item":"a","more":1}`, headers: h("Idempotency-Key: 1"), status: 400},
		{request: `POST /restock {"item":"a","more":1}`, headers: h("Idempotency-Key: 2"), status: 400},
		{request: `POST /restock {`, headers: h("Idempotency-Key: 1"), status: 400},
		{request: restock, headers: h("Idempotency-Key: "), status: 400},
		{request: restock, headers: h("Idempotency-Key: 3", "Idempotency-Key: 3"), status: 400},
		{request: restock, headers: h("Idempotency-Key: " + strings.Repeat("k", 97)), status: 400},
		{request: restock, headers: h(`Idempotency-Key: "` + strings.Repeat("k", 96) + `"`), status: 200},
		{request: inspect, headers: h("Idempotency-Key: 1"), status: 200},

		{request: restock, headers: h("Quorate-Timeout: 60s"), status: 200, covers: "timeoutHeader"},
		{request: restock, headers: h("Quorate-Timeout: 900"), status: 200},
		{request: restock, headers: h("Quorate-Timeout: 61s"), status: 400, covers: "timeoutMax"},
		{request: restock, headers: h("Quorate-Timeout: 0"), status: 400, covers: "timeoutMin"},
		{request: `POST /restock {"item":"blocked"}`, headers: h("Quorate-Wait: 3m"), status: 409, covers: "waitHeader"},
		{request: `POST /inspect {"item":"c"}`, headers: h("Quorate-Wait: 2000", "Quorate-Timeout: 2s"), status: 404},
		{request: restock, headers: h("Quorate-Wait: 21m"), status: 400},
		{request: restock, headers: h("Quorate-Wait: soon"), status: 400},
		{request: `POST /inspect?stale=1h {"item":"a"}`, status: 200, covers: "staleParameter"},
		{request: `POST /inspect?stale=0 {"item":"a"}`, status: 400},
		{request: `POST /restock?stale=1h {"item":"a"}`, status: 400},
		{request: inspect, headers: h("Traceparent: 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"), status: 200},
		{request: inspect, headers: h("Traceparent: nonsense"), status: 200},
		{request: restock, headers: h("Quorate-Cluster: other"), status: 421, covers: "ClusterHeader"},

		{request: restock, headers: h("Content-Encoding: gzip"), status: 400},
		{request: `POST /restock {"item":"é"}`, headers: h("Content-Type: text/plain; charset=latin1"), status: 400},
		{request: "POST /restock \ufeff" + `{"item":"a"}`, status: 200},
		{request: padded(100 << 10), status: 200, covers: "bodyBytesSmall"},
		{request: padded(100 << 10), headers: h("Expect: 100-continue"), unsized: true, status: 200},
		{request: padded(9 << 20), status: 413, covers: "bodyBytesMax discardBytesMax"},
		{request: padded(9 << 20), unsized: true, status: 413},
		{request: padded(9 << 20), headers: h("Idempotency-Key: 1"), status: 413},
		{request: `POST /restock {"item":"a","note":"` + strings.Repeat("n", 1<<20) + `"}`, status: 413},
		{request: `POST /inspect {"item":"a","padding":200000}`, status: 200},

		{request: restock, headers: h("Sec-Fetch-Site: cross-site", "Content-Type: application/json"), status: 403},
		{request: restock, headers: h("Origin: https://other.example", "Content-Type: application/json"), status: 403},
		{request: restock, headers: h("Sec-Fetch-Site: same-origin", "Content-Type: text/plain"), status: 400},
		{request: restock, headers: h("Sec-Fetch-Site: same-origin", "Content-Type: application/json"), status: 200},

		{request: "GET /stock?follow=false", status: 200},
		{request: "GET /stock?follow=false&prefix=z", status: 200},
		{request: "GET /stock?follow=false&after=now", status: 200},
		{request: "GET /stock?follow=false", headers: h("Accept: text/event-stream"), status: 200},
		{request: "GET /stock?follow=false", headers: h("Last-Event-ID: x"), status: 400, covers: "lastEventID"},
		{request: "GET /stock?after=x", status: 400},
		{request: "GET /stock?other=1", status: 400},
		{request: "GET /stock?follow=false", headers: h("Sec-Fetch-Site: cross-site"), status: 403},
	}
}

// notCompared has the headers and limits of the package that the table lacks, with the reason.
var notCompared = map[string]string{
	"sharedKeyBytesMin": "TestHandle_WithoutCaller_TakesOnlyLongKeys",

	"Authorization":    "an application has its own login",
	"WWW-Authenticate": "an application has its own login",

	"receiveTimeout": "TestHandle_SetsItsOwnDeadlines", "responseTimeout": "TestHandle_SetsItsOwnDeadlines",
	"progressBytes": "TestHandle_SetsItsOwnDeadlines", "lastWriteMax": "it needs a connection and a stop",

	"headerTimeout": "of the port", "idleTimeout": "of the port", "headerBytesMax": "of the port",

	"anyDepthMax": "of another route", "hashesMax": "of another route", "pagesMax": "of another route", "verificationsMax": "of another route",
	"routesNamedMax": "of another route", "readyTimeout": "of another route", "pageRowsMax": "of another route", "pageBytesMax": "of another route",
	"listsMax": "of another route", "listBytesMax": "of another route", "lastWordsTimeout": "of another route",
}

// A new header or limit must get a row in the table, or a reason in notCompared.
func TestComparedRequests_CoverEachHeaderAndLimit(t *testing.T) {
	covered := make(map[string]bool)
	for _, row := range comparedRequests() {
		for name := range strings.FieldsSeq(row.covers) {
			covered[name] = true
		}
		for _, header := range row.headers {
			name, _, _ := strings.Cut(header, ":")
			covered[name] = true
		}
	}
	headers := `(?:\br\.Header|\bh)(?:\.Get\(|\.Values\(|\[)(?:\w+\.)?"?([\w-]+)|\bsingle\(\S+, "?([\w-]+Header|[A-Z][\w-]+)`
	limits := `(?m)^(?:const |\t)(\w+(?:Max|Min|Timeout|Default|Small|Bytes|Header|Parameter)) += `
	pattern, found := regexp.MustCompile(headers+"|"+limits), 0
	files, _ := filepath.Glob("*.go") // the pattern is valid
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range pattern.FindAllStringSubmatch(string(source), -1) {
			name := strings.Join(match[1:], "")
			if strings.HasSuffix(file, "_test.go") || name == "name" { // the parameter of single
				continue
			}
			if found++; !covered[name] && notCompared[name] == "" {
				t.Errorf("%s has %s: add a row to comparedRequests", file, name)
			}
		}
	}
	if found < 20 {
		t.Errorf("found only %d headers and limits: the pattern is outdated", found)
	}
}

// settingsRecorder notes the first call of a request that is not only the lookup of a retry.
type settingsRecorder struct {
	quorate.Executor
	first *string
}

func (s settingsRecorder) Unwrap() quorate.Executor { return s.Executor }

func (s settingsRecorder) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	deadline, _ := ctx.Deadline()
	if call, raw := calls[0], bridge.Raw(&calls[0]); *s.first == "" && raw.Refusal == nil && (call.Name == "RESTOCK" || call.Name == "INSPECT") {
		*s.first = fmt.Sprintf("%s %.40q, id %t, stale %v, wait %v, deadline %v", call.Name, raw.Args, call.ID != "", call.StaleMax, raw.Wait, time.Until(deadline))
	}
	return s.Executor.Execute(ctx, calls)
}

// varying matches the parts of an answer that depend on the moment.
var varying = regexp.MustCompile(`"age":"[^"]*"|"revision":\d+|id: \d+`)

// answersOf returns the answer to each row of the table, with what the Executor got.
func answersOf(t *testing.T, newHandler func(quorate.Executor) http.Handler) (answers []string) {
	synctest.Test(t, func(t *testing.T) {
		var settings string
		handler := newHandler(settingsRecorder{quoratetest.NewCluster(t, warehouse, 1).Leader().Node(), &settings})
		for _, row := range comparedRequests() {
			settings = ""
			began := time.Now()
			w := ask(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if row.unsized {
					r.ContentLength, r.Body = -1, io.NopCloser(io.MultiReader(r.Body))
				}
				handler.ServeHTTP(w, r)
			}), row.request, row.headers...)
			if w.Code != row.status {
				t.Errorf("%.80s %.120q: got %d %.200s, want %d", row.request, row.headers, w.Code, w.Body, row.status)
			}
			answers = append(answers, fmt.Sprintf("%d after %v; %s\n%s\n%s", w.Code, time.Since(began).Round(time.Second), settings, headersOf(w),
				varying.ReplaceAllStringFunc(w.Body.String(), func(part string) string { return part[:3] })))
		}
	})
	return answers
}

func headersOf(w *httptest.ResponseRecorder) (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(w.Header())) {
		if name != "Content-Length" { // of varying parts
			lines = append(lines, name+": "+w.Header().Get(name))
		}
	}
	return lines
}

func TestHandle_AnswersLikeTheBuiltInRoute(t *testing.T) {
	want := answersOf(t, func(on quorate.Executor) http.Handler {
		builtIn := httpapi.New(httpapi.Config{Executor: on}).Handler()
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			builtIn.ServeHTTP(w, r.WithContext(quorate.WithCaller(r.Context(), "ann")))
		})
	})
	got := answersOf(t, func(on quorate.Executor) http.Handler {
		mux := http.NewServeMux()
		routes := httpapi.NewRoutes(mux, on)
		httpapi.Handle(routes, "POST /restock", asAnn[Restock])
		httpapi.Handle(routes, "POST /inspect", asAnn[Inspect])
		httpapi.HandleWatch(routes, "GET /stock", stock, 0, nil)
		return mux
	})
	for i, row := range comparedRequests() {
		if got[i] != want[i] {
			t.Errorf("%.80s %.120q\ndeclared: %.600s\nbuilt in: %.600s", row.request, row.headers, got[i], want[i])
		}
	}
}

func asAnn[Op any](*http.Request, *Op) (string, error) { return "ann", nil }
