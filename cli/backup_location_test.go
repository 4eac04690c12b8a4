package cli_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

// A name in S3 is a prefix if it has regular backups, and otherwise an object.
func TestRestore_ObjectOfAnyName(t *testing.T) {
	testkit.Long(t)
	const rows = `{"table":"kv","key":"color","stored_row":"AQMDBQVoZWxsbw=="}` + "\n"
	objects := map[string]string{"/b/state.bak": rows, "/unlisted/state": rows, "/b/folder": ""}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		object, found := objects[r.URL.Path]
		switch {
		case r.URL.Path == "/b", r.URL.Path == "/b/":
			io.WriteString(w, "<ListBucketResult/>")
		case r.URL.Path == "/unlisted", r.URL.Path == "/unlisted/", r.URL.Path == "/b/secret":
			w.WriteHeader(http.StatusForbidden)
		case found:
			http.ServeContent(w, r, "", time.Now(), strings.NewReader(object))
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer server.Close()
	t.Setenv("AWS_ENDPOINT_URL", server.URL)
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	for words, want := range map[string]string{
		"s3://b/state.bak":           "stored 1 rows",
		"s3://unlisted/state":        "stored 1 rows",
		"s3://b/state.bak --until 5": "no regular backups",
		"s3://b/state.bak/":          "no regular backups",
		"s3://b/folder":              "no regular backups",
		"s3://b/missing":             "no regular backups",
		"s3://b":                     "no regular backups",
		"s3://b/missing.qbk":         "NotFound",
		"s3://b/secret":              "s3:GetObject",
		"s3://unlisted/missing":      "s3:ListBucket",
	} {
		got := run(t, "", append([]string{"restore", "--data-dir", t.TempDir()}, strings.Fields(words)...)...)
		if !strings.Contains(got.out+got.log, want) || (got.exit == 0) != strings.HasPrefix(want, "stored") {
			t.Errorf("%s: %+v; want %q", words, got, want)
		}
	}
}
