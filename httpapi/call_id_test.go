package httpapi_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/inmem"
	"github.com/quorate/quorate/kv"
)

// atLevel is an Executor in a cluster of some level.
type atLevel struct {
	*inmem.Executor
	level int
}

func (a *atLevel) ClusterLevel() int { return a.level }

func TestHandler_QuotedID(t *testing.T) {
	long := strings.Repeat("x", quorate.CallIDBytesMax)
	for _, test := range []struct {
		before, ready int // the level that the node knows
		header, want  string
	}{
		{2, 2, `"abc"`, "abc"},
		{2, 2, `"a\"b\\"`, `a"b\`},
		{2, 2, `"` + long + `"`, long},
		{2, 2, `"a"b"`, `"a"b"`},
		{2, 2, `"a\"`, `"a\"`},
		{2, 2, `""`, `""`},
		{1, 1, `"abc"`, `"abc"`},
		{1, 2, `"abc"`, "abc"},
	} {
		on := &atLevel{inmem.New(kv.Service), test.before}
		catchUp := func(context.Context) error {
			on.level = test.ready
			return nil
		}
		request := httptest.NewRequest(http.MethodPost, "/inc", strings.NewReader(`{"key":"k"}`))
		request.Header.Set("Idempotency-Key", test.header)
		httpapi.New(httpapi.Config{Executor: on, Ready: catchUp}).Handler().ServeHTTP(httptest.NewRecorder(), request)
		if len(on.Calls) != 1 || string(on.Calls[0].ID) != test.want {
			t.Errorf("%+v: the calls are %+v", test, on.Calls)
		}
	}
}
