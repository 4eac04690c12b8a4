package httpapi_test

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/kv"
)

func TestUpgrade_Routes(t *testing.T) {
	level, attempts := 1, 0
	handler := httpapi.New(httpapi.Config{
		Executor:      inmem.New(kv.Service),
		UpgradeStatus: func(context.Context) any { return map[string]int{"level": level} },
		FinishUpgrade: func(context.Context) error {
			if attempts++; attempts == 1 {
				return quorate.Errorf(quorate.CodeUnavailable, "n3 is silent")
			}
			level = 2
			return nil
		},
	}).Handler()
	for _, tt := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{"GET", "finish", "", 405, "use POST"},
		{"POST", "finish?dry_run=true", "", 400, "no query parameters"},
		{"POST", "finish", `{"level":1}`, 400, "body is empty or {}"},
		{"POST", "finish", "", 503, `"outcome":"not_applied"`},
		{"GET", "status", "", 200, `{"level":1}`},
		{"POST", "finish", "{}", 200, `{"level":2}`},
	} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(tt.method, "/v1/upgrade/"+tt.path, strings.NewReader(tt.body)))
		if w.Code != tt.status || !strings.Contains(w.Body.String(), tt.want) {
			t.Errorf("%s %s %s: %d %s, want %d and %s", tt.method, tt.path, tt.body, w.Code, w.Body, tt.status, tt.want)
		}
	}
}
