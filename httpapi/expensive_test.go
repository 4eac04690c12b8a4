package httpapi_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/kv"
)

// reading returns a handler whose expensive routes call read.
func reading(read func(context.Context) error) http.Handler {
	return httpapi.New(httpapi.Config{
		Executor:    inmem.New(kv.Service),
		Status:      func(context.Context) any { return struct{}{} },
		ContentHash: func(ctx context.Context) (string, uint64, error) { return "", 0, read(ctx) },
		Backup:      func(ctx context.Context, _ io.Writer) error { return read(ctx) },
		View:        func(ctx context.Context, _ func(*quorate.View) error, _ ...quorate.Option) error { return read(ctx) },
	}).Handler()
}

func TestExpensiveGET_FromAnotherSite(t *testing.T) {
	handler := reading(func(context.Context) error { return nil })
	for headers, refused := range map[string]bool{
		"":                               false,
		"Sec-Fetch-Site: none":           false,
		"Origin: http://10.0.0.1:7300":   false,
		"Referer: http://10.0.0.1:7300/": false,
		"Sec-Fetch-Site: same-origin, Referer: https://proxy.example/": false,
		"Sec-Fetch-Site: cross-site":                                   true,
		"Sec-Fetch-Site: cross-site, Sec-Fetch-Mode: navigate":         true,
		"Sec-Fetch-Site: same-site":                                    true,
		"Origin: http://10.0.0.1:8080":                                 true,
		"Origin: null":                                                 true,
		"Referer: http://other.example/page":                           true,
	} {
		for _, request := range []string{
			"GET /v1/status?content_hash=true", "HEAD /v1/status?content_hash=1", "GET /v1/backup", "HEAD /v1/backup", "GET /v1/tables/kv",
			"GET /watch?follow=false", "GET /v1/WATCH?follow=false", "GET /v1/status",
		} {
			method, path, _ := strings.Cut(request, " ")
			r, w := httptest.NewRequest(method, "http://10.0.0.1:7300"+path, nil), httptest.NewRecorder()
			for header := range strings.SplitSeq(headers, ", ") {
				if name, value, ok := strings.Cut(header, ": "); ok {
					r.Header.Set(name, value)
				}
			}
			handler.ServeHTTP(w, r)
			if (w.Code == http.StatusForbidden) != (refused && path != "/v1/status") {
				t.Errorf("%s with %q: %d %s", request, headers, w.Code, w.Body)
			}
			w = httptest.NewRecorder()
			w.Header().Set("Access-Control-Allow-Origin", "*")
			handler.ServeHTTP(w, r)
			if w.Code == http.StatusForbidden {
				t.Errorf("%s with %q is refused behind a handler that allows the page", request, headers)
			}
		}
	}
}

func TestExpensiveGET_FewAtATime(t *testing.T) {
	for path, limit := range map[string]int64{"/v1/status?content_hash=true": 2, "/v1/tables/kv": 8} {
		synctest.Test(t, func(t *testing.T) {
			var running atomic.Int64
			handler := reading(func(ctx context.Context) error {
				running.Add(1)
				defer running.Add(-1)
				<-ctx.Done()
				return ctx.Err()
			})
			for range 2 { // the first callers must return their slots
				ctx, leave := context.WithCancel(t.Context())
				for range 20 {
					go handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", path, nil))
				}
				synctest.Wait()
				before := running.Load()
				leave()
				synctest.Wait()
				if before != limit || running.Load() != 0 {
					t.Errorf("%s: %d run at a time, and %d after their callers have gone", path, before, running.Load())
				}
			}
		})
	}
}

// The time limit of a request applies to the wait for a slot, and not to the hash.
func TestContentHash_OfALargeState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		handler := reading(func(ctx context.Context) error {
			time.Sleep(time.Hour)
			return ctx.Err()
		})
		codes := make(chan int)
		for range 3 {
			go func() {
				w := httptest.NewRecorder()
				handler.ServeHTTP(w, httptest.NewRequest("GET", "/v1/status?content_hash=true", nil))
				codes <- w.Code
			}()
		}
		if got := [3]int{<-codes, <-codes, <-codes}; got != [3]int{http.StatusServiceUnavailable, http.StatusOK, http.StatusOK} {
			t.Errorf("the statuses are %v", got)
		}
	})
}
