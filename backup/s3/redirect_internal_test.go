//go:build long

package s3

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

func redirect(status int, target string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", target)
		w.WriteHeader(status)
	}
}

func TestGet_FollowsARedirectWithoutCredentials(t *testing.T) {
	data := content(1000)
	for target, status := range map[string]int{
		"https://other/a": 302, "https://gateway:9000/a": 307, "https://cdn.gateway/a": 303, "http://gateway/a": 308, "/a?X-Amz-Signature=1": 301,
	} {
		withMock(t, func(t *testing.T, m *mock) {
			setenv(t, "AWS_SESSION_TOKEN=sesame", "AWS_ENDPOINT_URL=https://gateway")
			m.fail("get", always, redirect(status, target))
			// For the mock, a request without a signature is one for credentials.
			m.fail("credentials", always, func(w http.ResponseWriter, r *http.Request) {
				if headers := fmt.Sprint(r.Header); strings.Contains(headers, "sesame") || strings.Contains(headers, "Credential") {
					t.Errorf("%s got %s", target, headers)
				}
				w.Header().Set("ETag", `"1"`)
				w.Header().Set("Expires", "0") // and there is no Last-Modified
				http.ServeContent(&cutWriter{w, 600}, r, "", time.Time{}, bytes.NewReader(data))
			})
			must(t, expect(t.Context(), m.store(), "a", data))
			if span := m.last().Header.Get("Range"); span != "bytes=600-" {
				t.Errorf("%s: the download resumed with %q", target, span)
			}
		})
	}
}

func TestGet_SignsARedirectWithinTheEndpoint(t *testing.T) {
	withMock(t, func(t *testing.T, m *mock) {
		m.objects["p/b=c"] = content(1000)
		m.fail("get", 1, redirect(307, "b=c"))
		must(t, expect(t.Context(), m.store(), "a", content(1000)))
		if dials, _ := m.conns(); dials != 1 {
			t.Errorf("%d connections", dials)
		}
	})
}

func TestStore_RefusesRedirects(t *testing.T) {
	for _, c := range []struct {
		kind, target, want string
		requests           int
	}{
		{"get", "/p/a?sesame", "more than 10 times", 11},
		{"get", "http://other:port/?sesame", "non-HTTP URL", 1},
		{"list", "ftp://other/?sesame", "non-HTTP URL", 1},
		{"put", "http://other/?sesame", "status 307", 1},
		{"delete", "http://other/?sesame", "status 307", 1},
	} {
		withMock(t, func(t *testing.T, m *mock) {
			m.fail(c.kind, always, redirect(307, c.target))
			err := operations[c.kind](t.Context(), m.store())
			wantError(t, err, c.want)
			if strings.Contains(err.Error(), "sesame") || m.count(c.kind) != c.requests {
				t.Errorf("%v, after %d requests", err, m.count(c.kind))
			}
		})
	}
}
