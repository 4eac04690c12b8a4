package cli

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestLimitProfiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var served atomic.Int64
		handler := limitProfiles(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			served.Add(1)
			<-r.Context().Done()
		}))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		foreign, w := httptest.NewRequestWithContext(ctx, "GET", "/debug/pprof/heap", nil), httptest.NewRecorder()
		foreign.Header.Set("Sec-Fetch-Site", "cross-site")
		handler(w, foreign)
		for range 3 * profilesMax {
			go handler(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/debug/pprof/heap", nil))
		}
		synctest.Wait()
		if w.Code != http.StatusForbidden || served.Load() != profilesMax {
			t.Errorf("a foreign page gets %d, and %d requests run at a time", w.Code, served.Load())
		}
	})
}
