package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
)

// The quotes of an id do not count for its limit.
func TestHandler_QuotedID(t *testing.T) {
	long := strings.Repeat("x", quorate.CallIDBytesMax)
	for header, want := range map[string]string{`"abc"`: `"abc"`, `"` + long + `"`: long} {
		on := inmem.New(kv.Service)
		request := httptest.NewRequest(http.MethodPost, "/inc", strings.NewReader(`{"key":"k"}`))
		request.Header.Set("Idempotency-Key", header)
		httpapi.New(httpapi.Config{Executor: on}).Handler().ServeHTTP(httptest.NewRecorder(), request)
		if len(on.Calls) != 1 || string(on.Calls[0].ID) != want {
			t.Errorf("%s: the calls are %+v", header, on.Calls)
		}
	}
}

func TestCallID(t *testing.T) {
	id := func(key, caller string, scope ...string) quorate.CallID {
		request := httptest.NewRequest(http.MethodPost, "/", nil)
		if key != "" {
			request.Header.Set("Idempotency-Key", key)
		}
		return httpapi.CallID(request, caller, scope...)
	}
	// A retry may reach an instance of another release, so the ids never change.
	if got, want := id("1", "acme", "ann"), quorate.CallID("372238449ce6d9f32f8fb49832d13d78c466b1e88942428743f252938e061c1a"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := id("", "ann"); got != "" {
		t.Errorf("a request without a key has the id %s", got)
	}
	if quoted, plain := id(`"a\"b"`, "ann"), id(`a"b`, "ann"); quoted != plain {
		t.Errorf("a key has the id %s with quotes, and %s without", quoted, plain)
	}
	seen := make(map[quorate.CallID]bool)
	for i, got := range []quorate.CallID{
		id("c", "ab"), id("bc", "a"), id("c", "a", "b"), id("c", "b", "a"), id("c", `a" "b`), id("c", "a", "b", ""), id("c", ""),
		id(strings.Repeat("k", 1000), "a"),
	} {
		if seen[got] || got == "" || len(got) > quorate.CallIDBytesMax {
			t.Errorf("request %d has the id %q, which is invalid or taken", i, got)
		}
		seen[got] = true
	}
}

func TestCallID_InvalidHeader_GetsTheErrorOfTheBuiltInRoute(t *testing.T) {
	for _, keys := range [][]string{{""}, {"a", "b"}} {
		on := quoratetest.NewLocal(t, kv.Service)
		request := httptest.NewRequest(http.MethodPost, "/inc", strings.NewReader(`{"key":"k"}`))
		request.Header["Idempotency-Key"] = keys
		want := httptest.NewRecorder()
		httpapi.New(httpapi.Config{Executor: on}).Handler().ServeHTTP(want, request)

		id := httpapi.CallID(request, "ann")
		_, errDo := quorate.Do(t.Context(), on, kv.Inc{Key: "k"}, quorate.Once(id))
		_, errUpdate := quorate.UpdateOnce(t.Context(), on, id, func(*quorate.Tx) (bool, error) { return true, nil })
		for _, err := range []error{errDo, errUpdate} {
			got := httptest.NewRecorder()
			httpapi.WriteResult(got, nil, err)
			if got.Code != 400 || got.Body.String() != withoutOutcome(want.Body.String()) {
				t.Errorf("%q:\n got %d %swant %d %s", keys, got.Code, got.Body, want.Code, want.Body)
			}
		}
	}
}
