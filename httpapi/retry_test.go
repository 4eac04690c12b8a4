package httpapi_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/kv"
)

// ask sends a request such as "POST /inc {}" with headers such as "Accept: */*".
func ask(handler http.Handler, request string, headers ...string) *httptest.ResponseRecorder {
	words := append(strings.SplitN(request, " ", 3), "")
	r, w := httptest.NewRequest(words[0], words[1], strings.NewReader(words[2])), httptest.NewRecorder()
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
	handler.ServeHTTP(w, r)
	return w
}

// ofKV gives an executor the service kv.
type ofKV struct{ quorate.Executor }

func (ofKV) Service() *quorate.Service { return kv.Service }

// failing returns the routes of a node on which everything fails with an error, or panics if it is nil.
func failing(err error) http.Handler {
	fail := func(context.Context) error {
		if err == nil {
			panic("a bug")
		}
		return err
	}
	change := func(ctx context.Context, _ string) error { return fail(ctx) }
	return httpapi.New(httpapi.Config{
		Executor:     ofKV{inmem.Func(func(ctx context.Context, _ []quorate.Call) []quorate.Reply { return []quorate.Reply{{Err: fail(ctx)}} })},
		RemoveMember: change, MakeLeader: change, FinishUpgrade: fail, UpgradeStatus: func(context.Context) any { return nil },
	}).Handler()
}

// withoutID returns the status of an unknown outcome without an id, given the one with an id.
func withoutID(status int) int {
	if status == 503 {
		return 504
	}
	return status
}

// Stock clients repeat a request after 503 or 429, or with Retry-After.
func TestUnknownOutcome_IsNotRetriedWithoutAnID(t *testing.T) {
	const id = "Idempotency-Key: a"
	unknown := func(code quorate.Code) error { return &quorate.Error{Code: code, OutcomeUnknown: true} }
	for err, safe := range map[error]int{
		unknown(quorate.CodeUnavailable): 503, unknown(quorate.CodeOverloaded): 503, unknown(quorate.CodeTooLarge): 413,
		unknown(quorate.CodeInternal): 500, errors.New("no code"): 500, nil: 500,
	} {
		api, unsafe := failing(err), withoutID(safe)
		for _, c := range []struct {
			request, header string
			want            int
		}{
			{`POST /inc {"key":1}`, "", unsafe},
			{`POST /v1/Mput {"pairs":[1,1]}`, "", unsafe},
			{`POST /txn {"then":[{"inc":{"key":1}}]}`, "", unsafe},
			{`POST /v1/members/remove {"member":"n1"}`, id, unsafe}, // it ignores the id
			{`POST /v1/members/make-leader {"member":"n1"}`, "", unsafe},
			{`POST /v1/upgrade/finish`, "", unsafe},
			{`POST /inc {"key":1}`, id, safe},
			{`POST /get {"key":1}`, "", safe},
		} {
			w := ask(api, c.request, c.header)
			if w.Code != c.want || c.want == 504 && (w.Header().Get("Retry-After") != "" || !strings.Contains(w.Body.String(), `"outcome":"unknown"`)) {
				t.Errorf("%v, %s, %s: got %d %v %swant %d", err, c.request, c.header, w.Code, w.Header(), w.Body, c.want)
			}
		}
	}
}

// An EventSource gives up at any status but 200.
func TestEventSource_GetsTemporaryErrorsAsEvents(t *testing.T) {
	const events = "Accept: text/event-stream"
	for _, c := range []struct {
		code    quorate.Code
		headers []string
		status  int
	}{
		{quorate.CodeUnavailable, []string{events}, 200},
		{quorate.CodeOverloaded, []string{events}, 200},
		{quorate.CodeUnavailable, []string{"Accept: text/html", "Accept: */*, Text/Event-Stream ; q=0.5"}, 200},
		{quorate.CodeUnavailable, []string{events + ";q=0.0, */*"}, 503},
		{quorate.CodeUnavailable, []string{events + "s"}, 503},
		{quorate.CodeUnavailable, nil, 503},
		{quorate.CodeForbidden, []string{events}, 403},
	} {
		err := quorate.Errorf(c.code, "no")
		own := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { httpapi.WriteError(w, r, err) })
		synctest.Test(t, func(t *testing.T) {
			for _, handler := range []http.Handler{failing(err), own} {
				began := time.Now()
				w := ask(handler, "GET /v1/WATCH", append(c.headers, "Last-Event-ID: 7")...)
				want := "id: 7\nretry: 1000\nevent: error\ndata: " + `{"error":"no","code":"` + string(c.code) + "\"}\n\n"
				if w.Code != c.status || w.Code == 200 && (w.Body.String() != want || w.Header().Get("Content-Type") != "text/event-stream") {
					t.Errorf("%s, %q: got %d %v %s", c.code, c.headers, w.Code, w.Header(), w.Body)
				}
				if took := time.Since(began); c.code == quorate.CodeUnavailable && took > 3*time.Second {
					t.Errorf("%q: the answer took %v", c.headers, took)
				}
			}
		})
	}
}
