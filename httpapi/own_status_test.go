package httpapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/sample"
	leasepkg "github.com/quorate/quorate/lease"
)

// refuseCommand and refuseQuery fail with a code.
type (
	refuseCommand struct{ Code quorate.Code }
	refuseQuery   struct{ Code quorate.Code }
)

func (c refuseCommand) Apply(*quorate.Tx) (bool, error) {
	return false, quorate.Errorf(c.Code, "no").With(struct{ Who string }{"ann"})
}

func (q refuseQuery) Read(*quorate.View) (bool, error) { return false, quorate.Errorf(q.Code, "no") }

var refusing = quorate.Define("refusing", quorate.Write[refuseCommand]("DO", ""), quorate.Read[refuseQuery]("ASK", ""))

func TestRegisterStatus_AppliesEverywhere(t *testing.T) {
	httpapi.ForgetStatusesAfter(t)
	statuses := map[quorate.Code]int{"locked": 423, "rate_limited": 429, "over_quota": 429, "unpaid": 403, "odd": 422}
	for code, status := range statuses {
		httpapi.RegisterStatus(code, status)
		httpapi.RegisterStatus(code, status) // as a second package may
	}
	statuses["sold_out"] = 409
	route, own, schema := mustNew(t, refusing).Handler(), front(inmem.New(refusing), refuseCommand{}), schemaAt(t, refusing)
	for code, want := range statuses {
		body := fmt.Sprintf(`{"code":%q}`, code)
		once := func() *httptest.ResponseRecorder {
			response, request := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/do", strings.NewReader(body))
			request.Header.Set("Idempotency-Key", string(code))
			route.ServeHTTP(response, request)
			return response
		}
		written := httptest.NewRecorder()
		httpapi.WriteError(written, httptest.NewRequest(http.MethodGet, "/", nil), quorate.Errorf(code, "no"))
		for way, got := range map[string]*httptest.ResponseRecorder{
			"query": post(route, "/ask", body), "TXN": post(route, "/txn", `{"then":[{"do":`+body+`}]}`), "WriteError": written,
		} {
			if got.Code != want {
				t.Errorf("%s: %s is %d %s, want %d", way, code, got.Code, got.Body, want)
			}
		}
		wantBody := fmt.Sprintf(`{"error":"no","code":%q,"outcome":"not_applied","value":{"who":"ann"}}`, code) + "\n"
		for i, got := range []*httptest.ResponseRecorder{post(route, "/do", body), once(), once()} {
			if got.Code != want || got.Body.String() != wantBody {
				t.Errorf("command %d is %d %s, want %d %s", i, got.Code, got.Body, want, wantBody)
			}
		}
		if got := post(own, "/", body); got.Code != want || got.Body.String() != withoutOutcome(wantBody) {
			t.Errorf("WriteResult writes %d %s, want %d %s", got.Code, got.Body, want, withoutOutcome(wantBody))
		}
		schema(responseOf(t, refusing, "do", want))
		schema(responseOf(t, refusing, "ask", want))
		if line := fmt.Sprintf("- %d `%s`", want, code); strings.Contains(string(httpapi.OpenAPI(refusing)), line) != (want != 409) {
			t.Errorf("OpenAPI is wrong about %s", line)
		}
	}
}

// Some clients repeat any request after 429.
func TestRegisterStatus_NotForAnUnknownOutcome(t *testing.T) {
	httpapi.ForgetStatusesAfter(t)
	httpapi.RegisterStatus("busy", http.StatusTooManyRequests)
	response := httptest.NewRecorder()
	httpapi.WriteResult(response, nil, quorate.Errorf("busy", "%w", &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true}))
	if response.Code != http.StatusConflict || !strings.Contains(response.Body.String(), `"outcome":"unknown"`) {
		t.Errorf("got %d %s", response.Code, response.Body)
	}
}

func TestRegisterStatus_Refusals(t *testing.T) {
	httpapi.ForgetStatusesAfter(t)
	refused := func(code quorate.Code, status int, want string) {
		t.Helper()
		err := quorate.Errorf(code, "no")
		before := httpapi.StatusOf(err)
		_, got := sample.Panicking(func() bool { httpapi.RegisterStatus(code, status); return true })
		if !strings.Contains(fmt.Sprint(got), want) || httpapi.StatusOf(err) != before {
			t.Errorf("%q, %d: got %v and the status %d, want %q", code, status, got, httpapi.StatusOf(err), want)
		}
	}
	for _, status := range []int{0, 200, 302, 307, 401, 405, 407, 408, 421, 425, 499, 500, 503, 504} {
		refused("own", status, "use one of [400 402")
	}
	for _, code := range []quorate.Code{
		"", quorate.CodeConflict, quorate.CodeWrongType, quorate.CodeOverflow, quorate.CodeFailed, quorate.CodeOverloaded,
		quorate.CodeNotFound, "foreign_origin", "method_not_allowed", leasepkg.ErrHeld.Code, leasepkg.ErrEnded.Code,
	} {
		refused(code, http.StatusLocked, "a built-in code keeps its status")
	}
	httpapi.RegisterStatus("own", http.StatusGone)
	refused("own", http.StatusLocked, "already has the status 410")
}
