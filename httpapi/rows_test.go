package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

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
