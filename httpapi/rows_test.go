package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/rows"
)

func TestRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := quoratetest.NewCluster(t, kv.Service, 1).Leader().Node()
		handler := httpapi.New(httpapi.Config{Executor: n, Rows: rows.New(n, nil)}).Handler()
		const key = `{"table":"kv","key":"a"`
		for _, c := range []struct{ route, body, want string }{
			{"put", key + `,"row":{"value":1}}`, `{"previous":null}`},
			{"put", key + `,"row":{"value":1}}`, `{"previous":null}`}, // a retry
			{"put", key + `}`, `"outcome":"not_applied"`},
			{"delete", key + `,"dry_run":true}`, `"code":"invalid"`},
			{"delete?dry_run=true", key + `}`, `"code":"invalid"`},
			{"delete", `{"table":"kv"}`, `"code":"invalid"`},
			{"restore", key + `,"row":{"value":2}}`, `"conflicts":1`},
			{"restore?overwrite=no", key + `,"row":{"value":2}}`, `"code":"invalid"`},
			{"get", key + `}`, `"value":1`},
			{"restore?overwrite=true", key + `,"row":{"value":2}}`, `"restored":1`},
			{"delete", key + `}`, `"value":2`},
			{"get", key + `}`, `"code":"not_found"`},
		} {
			request, response := httptest.NewRequest(http.MethodPost, "/v1/rows/"+c.route, strings.NewReader(c.body)), httptest.NewRecorder()
			request.Header.Set("Idempotency-Key", "same")
			handler.ServeHTTP(response, request)
			if !strings.Contains(response.Body.String(), c.want) {
				t.Errorf("%s %s: %s, want %s", c.route, c.body, response.Body, c.want)
			}
		}
	})
}

// smallNode is a node with the least memory.
type smallNode struct{ quorate.Executor }

func (smallNode) MemoryBytes() int64 { return 32 << 20 }

func TestRows_RestoreThatCanNeverFit_IsTooLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := quoratetest.NewCluster(t, kv.Service, 1).Leader().Node()
		handler := httpapi.New(httpapi.Config{Executor: smallNode{n}, Rows: rows.New(n, nil)}).Handler()
		for _, declared := range []int64{rows.RestoreBytesMax + 1, 9 << 20, -1} {
			request, response := httptest.NewRequest(http.MethodPost, "/v1/rows/restore", strings.NewReader(strings.Repeat(" ", 9<<20))), httptest.NewRecorder()
			request.ContentLength = declared
			handler.ServeHTTP(response, request)
			if !strings.Contains(response.Body.String(), `"code":"too_large"`) {
				t.Errorf("a length of %d: %s", declared, response.Body)
			}
		}
	})
}
