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
