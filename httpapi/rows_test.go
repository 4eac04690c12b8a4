package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/rows"
)

// checkJSON checks the status of a response, and that its body has some fields with exactly the given values.
func checkJSON(t *testing.T, request string, response *httptest.ResponseRecorder, status int, fields string) {
	t.Helper()
	var got, want any
	if err := json.Unmarshal([]byte(fields), &want); err != nil {
		t.Fatal(err)
	}
	err := json.Unmarshal(response.Body.Bytes(), &got)
	if err != nil || response.Code != status || !hasFields(got, want) {
		t.Errorf("%s: got %d %s, want %d with %s", request, response.Code, response.Body, status, fields)
	}
}

// hasFields reports whether two decoded JSON values are equal, except that the objects in got may have more fields.
func hasFields(got, want any) bool {
	wanted, isObject := want.(map[string]any)
	if !isObject {
		return reflect.DeepEqual(got, want)
	}
	object, _ := got.(map[string]any)
	for name, value := range wanted {
		if field, found := object[name]; !found || !hasFields(field, value) {
			return false
		}
	}
	return true
}

func TestRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := quoratetest.NewCluster(t, kv.Service, 1).Leader().Node()
		handler := httpapi.New(httpapi.Config{Executor: n, Rows: rows.New(n, nil)}).Handler()
		const key = `{"table":"kv","key":"a"`
		const invalid = `{"code":"invalid","outcome":"not_applied"}`
		row := func(value int) string { return fmt.Sprintf(`%s,"row":{"value":%d}}`, key, value) }
		for _, c := range []struct {
			route, body string
			status      int
			fields      string
		}{
			{"put", row(1), 200, `{"previous":null}`},
			{"put", row(1), 200, `{"previous":null}`}, // a retry
			{"put", key + `}`, 400, invalid},
			{"delete", key + `,"dry_run":true}`, 400, invalid},
			{"delete?dry_run=true", key + `}`, 400, invalid},
			{"delete", `{"table":"kv"}`, 400, invalid},
			{"restore", row(2), 200, `{"restored":0,"conflicts":1}`},
			{"restore?overwrite=no", row(2), 400, invalid},
			{"get", key + `}`, 200, row(1)},
			{"restore?overwrite=true", row(2), 200, `{"restored":1,"conflicts":0}`},
			{"delete", key + `}`, 200, `{"previous":` + row(2) + `}`},
			{"get", key + `}`, 404, `{"code":"not_found"}`},
		} {
			request, response := httptest.NewRequest(http.MethodPost, "/v1/rows/"+c.route, strings.NewReader(c.body)), httptest.NewRecorder()
			request.Header.Set("Idempotency-Key", "same")
			handler.ServeHTTP(response, request)
			checkJSON(t, c.route+" "+c.body, response, c.status, c.fields)
		}
	})
}

// smallNode is a node with the least memory.
type smallNode struct{ quorate.Executor }

func (smallNode) MemoryBytes() int64 { return 32 << 20 }

func TestRows_RestoreLargerThanTheMemoryOfItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := quoratetest.NewCluster(t, kv.Service, 1).Leader().Node()
		handler := httpapi.New(httpapi.Config{Executor: smallNode{n}, Rows: rows.New(n, nil)}).Handler()
		body := strings.Repeat(" ", 9<<20) + `{"table":"kv","key":"a","row":{"value":1}}`
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest(http.MethodPost, "/v1/rows/restore", strings.NewReader(body)))
		checkJSON(t, "9 MiB", response, 200, `{"restored":1}`)
	})
}
