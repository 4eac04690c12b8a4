package httpapi_test

import (
	"context"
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
	"github.com/quorate/quorate/internal/test/routetable"
	"github.com/quorate/quorate/quoratetest"
)

// This file runs one table of requests against the built-in routes and against declared ones, and compares the answers.

// The other tests use the service of the table too.
type (
	Restock = routetable.Restock
	Inspect = routetable.Inspect
)

var stock, warehouse = routetable.Stock, routetable.Warehouse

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
	for _, row := range routetable.Rows() {
		for name := range strings.FieldsSeq(row.Covers) {
			covered[name] = true
		}
		for _, header := range row.Headers {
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
				t.Errorf("%s has %s: add a row to routetable.Rows", file, name)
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
		for _, row := range routetable.Rows() {
			settings = ""
			began := time.Now()
			w := ask(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if row.Unsized {
					r.ContentLength, r.Body = -1, io.NopCloser(io.MultiReader(r.Body))
				}
				handler.ServeHTTP(w, r)
			}), row.Request, row.Headers...)
			if w.Code != row.Status {
				t.Errorf("%.80s %.120q: got %d %.200s, want %d", row.Request, row.Headers, w.Code, w.Body, row.Status)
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
	for i, row := range routetable.Rows() {
		if got[i] != want[i] {
			t.Errorf("%.80s %.120q\ndeclared: %.600s\nbuilt in: %.600s", row.Request, row.Headers, got[i], want[i])
		}
	}
}

func asAnn[Op any](*http.Request, *Op) (string, error) { return "ann", nil }
