//go:build long

package s3

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"testing"
	"time"

	"github.com/quorate/quorate/backup"
)

// operations make a request of each kind. The mock has the file "a".
var operations = map[string]func(context.Context, backup.Store) error{
	"get":    func(ctx context.Context, s backup.Store) error { return expect(ctx, s, "a", content(1000)) },
	"put":    func(ctx context.Context, s backup.Store) error { return put(ctx, s, "a", content(1000)) },
	"delete": func(ctx context.Context, s backup.Store) error { return s.Delete(ctx, "a") },
	"list": func(ctx context.Context, s backup.Store) error {
		_, err := s.List(ctx, "")
		return err
	},
}

type fault struct {
	text    string // of the error
	handler http.HandlerFunc
}

var passingFaults = map[string]fault{
	"slow down": {"SlowDown: as the server says (status 503)", refuse(503, "SlowDown")},
	"timeout":   {"RequestTimeout", refuse(400, "RequestTimeout")},
	"rate":      {"status 429", refuse(429, "TooMany")},
	"gateway":   {"Bad Gateway (status 502)", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(502) }},
	"closed":    {"EOF", hangUp},
	"no answer": {"no progress for 30s", hang},
	"stalled error": {"no progress for 30s", func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(403)
		w.(http.Flusher).Flush()
		hang(w, r)
	}},
}

// eachOperation runs a test for each operation, with a deadline that none of them may need.
func eachOperation(t *testing.T, test func(t *testing.T, m *mock, kind string, operation func() error)) {
	for kind, operation := range operations {
		t.Run(kind, func(t *testing.T) {
			withMock(t, func(t *testing.T, m *mock) {
				m.objects["p/a"] = content(1000)
				s := m.store()
				test(t, m, kind, func() error {
					ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
					defer cancel()
					return operation(ctx, s)
				})
			})
		})
	}
}

func TestStore_OvercomesAPassingFault(t *testing.T) {
	for name, fault := range passingFaults {
		t.Run(name, func(t *testing.T) {
			eachOperation(t, func(t *testing.T, m *mock, kind string, operation func() error) {
				m.fail(kind, 1, fault.handler)
				if err := operation(); err != nil {
					t.Errorf("one fault ended the request: %v", err)
				}
			})
		})
	}
}

func TestStore_ReportsALastingFault(t *testing.T) {
	for name, fault := range passingFaults {
		t.Run(name, func(t *testing.T) {
			eachOperation(t, func(t *testing.T, m *mock, kind string, operation func() error) {
				m.fail(kind, always, fault.handler)
				start := time.Now()
				err := operation()
				if took := time.Since(start); took > 50*time.Second || m.count(kind) > maxAttempts {
					t.Fatalf("the fault was reported after %v and %d attempts", took, m.count(kind))
				}
				wantError(t, err, "s3://bkt/p/", fault.text)
				if _, open := m.conns(); open > 1 || errors.Is(err, io.EOF) {
					t.Errorf("%d connections are open after %v", open, err)
				}
			})
		})
	}
}

func TestStore_RefusalsNameTheRightAndKeepOneSocket(t *testing.T) {
	rights := map[string]string{"get": "s3:GetObject", "put": "s3:PutObject", "delete": "s3:DeleteObject", "list": "s3:ListBucket"}
	eachOperation(t, func(t *testing.T, m *mock, kind string, operation func() error) {
		m.fail(kind, always, refuse(403, "AccessDenied"))
		for range 5 {
			err := operation()
			wantError(t, err, "AccessDenied: as the server says (status 403)", rights[kind])
			if !errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
				t.Fatalf("%v is of the wrong kind", err)
			}
		}
		requests := 5
		if kind == "put" {
			requests *= 2 // without and with If-None-Match
		}
		if dials, _ := m.conns(); dials != 1 || m.count(kind) != requests {
			t.Errorf("5 refusals took %d connections and %d requests", dials, m.count(kind))
		}
	})
}

func TestStore_NetworkIsCut(t *testing.T) {
	eachOperation(t, func(t *testing.T, m *mock, _ string, operation func() error) {
		m.network.Cut("node", "server")
		wantError(t, operation(), "no progress")
		m.network.Heal("node", "server")
		must(t, operation())
	})
}

func TestStore_EndsWithItsContext(t *testing.T) {
	for kind, operation := range operations {
		for _, handler := range []http.HandlerFunc{hang, refuse(503, "SlowDown")} {
			withMock(t, func(t *testing.T, m *mock) {
				m.fail(kind, always, handler)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				start := time.Now()
				if err := operation(ctx, m.store()); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) > 1500*time.Millisecond {
					t.Errorf("%s: %v after %v", kind, err, time.Since(start))
				}
			})
		}
	}
}

// Some servers name the region only in the body.
func TestStore_FollowsTheRegionInAnError(t *testing.T) {
	eachOperation(t, func(t *testing.T, m *mock, kind string, operation func() error) {
		m.fail(kind, 1, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusBadRequest)
			io.WriteString(w, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>garage</Region></Error>")
		})
		must(t, operation())
		if _, region := signedBy(m.last()); region != "garage" {
			t.Errorf("signed for %s", region)
		}
	})
}

func TestStore_FollowsTheBucketToItsRegion(t *testing.T) {
	for status, code := range map[int]string{301: "PermanentRedirect", 307: "TemporaryRedirect", 400: "AuthorizationHeaderMalformed"} {
		eachOperation(t, func(t *testing.T, m *mock, kind string, operation func() error) {
			m.fail(kind, 1, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("X-Amz-Bucket-Region", "eu-west-3")
				w.Header().Set("Location", "http://other/")
				refuse(status, code)(w, r)
			})
			must(t, operation())
			if _, region := signedBy(m.last()); region != "eu-west-3" || m.last().Host != "bkt.s3.eu-west-3.amazonaws.com" {
				t.Errorf("signed for %s at %s", region, m.last().Host)
			}
		})
	}
}
