//go:build long

package s3

import (
	"runtime"
	"testing"
)

func TestNewBucket(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("backups in S3 are not possible on Windows")
	}
	for place, want := range map[string]string{"b": "k", "b/": "k", "b/daily/kv/": "daily/kv/k"} {
		if b, err := newBucket(place); err != nil || b.name != "b" || b.key("k") != want {
			t.Errorf("%q: %+v, %v", place, b, err)
		}
	}
	for _, place := range []string{"", "/daily", "b/my cluster", "b/a+b", "b/ü"} {
		if _, err := newBucket(place); err == nil {
			t.Errorf("%q is accepted", place)
		}
	}
}
