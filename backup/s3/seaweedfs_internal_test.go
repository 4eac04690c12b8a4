//go:build long

package s3

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"runtime"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/procs"
)

func TestSeaweedFS(t *testing.T) {
	endpoint := procs.StartSeaweedFS(t)
	large := content(firstPartBytes + 1)
	open := func(t *testing.T, location, key, secret string) backup.Store {
		return onLoopback(t, location, Config{Endpoint: endpoint, Region: "eu-central-1", AccessKeyID: key, SecretAccessKey: secret})
	}

	t.Run("contract", func(t *testing.T) {
		checkContract(t, open(t, "s3://backups", "full", "secret"))
		checkContract(t, open(t, "s3://backups/env=prod/a b+ü", "full", "secret"))
	})

	t.Run("parts", func(t *testing.T) {
		s, data := open(t, "s3://backups/parts", "full", "secret"), content(12*firstPartBytes+1)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		must(t, put(t.Context(), s, "a", data))
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 4*firstPartBytes {
			t.Errorf("an upload of 192 MiB allocated %d MiB", allocated>>20)
		}
		file, err := s.Get(t.Context(), "a")
		must(t, err)
		defer file.Close()
		_, err = io.CopyN(io.Discard, file, firstPartBytes+3)
		must(t, err)
		file.(*download).body.Close() // the answer breaks off
		if rest, err := io.ReadAll(file); err != nil || string(rest) != string(data[firstPartBytes+3:]) {
			t.Errorf("the %d bytes after the break are wrong: %v", len(rest), err)
		}
	})

	t.Run("unfinished uploads", func(t *testing.T) {
		s := open(t, "s3://backups/env=test", "full", "secret").(*store)
		uploads := func() []minio.ObjectMultipartInfo {
			var page minio.ListMultipartUploadsResult
			must(t, s.do(t.Context(), &request{}, func(c *client) (err error) {
				page, err = c.ListMultipartUploads(t.Context(), standIn, s.prefix, "", "", "/", 0)
				return err
			}))
			return page.Uploads
		}
		failure := errors.New("the backup failed")
		err := s.Put(t.Context(), backupName, func(w io.Writer) error {
			w.Write(large)
			must(t, put(t.Context(), open(t, s.String(), "full", "secret"), "heartbeat", nil)) // another node sweeps
			running := uploads()
			if len(running) != 1 || running[0].Key != s.prefix+backupName {
				t.Fatalf("the uploads are %+v", running)
			}
			if !s.isAbandoned(t.Context(), running[0], time.Now().Add(2*abandonedAfter)) {
				t.Errorf("%+v is never abandoned", running[0])
			}
			return failure
		})
		if left := uploads(); !errors.Is(err, failure) || len(left) > 0 {
			t.Errorf("%v; the uploads are %+v", err, left)
		}
	})

	t.Run("long listing", func(t *testing.T) {
		s := open(t, "s3://backups/many", "full", "secret")
		for _, name := range []string{"a", "kv-0500/below", "z"} {
			must(t, put(t.Context(), s, name, nil))
		}
		for i := range 2100 {
			must(t, put(t.Context(), s, fmt.Sprintf("kv-%04d.qlog", i), []byte("x")))
		}
		for prefix, want := range map[string]int{"": 2102, "kv-": 2100, "kv-1": 1000, "kv-history-": 0} {
			objects, err := s.List(t.Context(), prefix)
			distinct := map[string]bool{}
			for _, object := range objects {
				distinct[object.Name] = true
			}
			if err != nil || len(objects) != want || len(distinct) != want {
				t.Errorf("prefix %q: %d objects with %d names, %v; want %d", prefix, len(objects), len(distinct), err, want)
			}
		}
	})

	t.Run("refusals", func(t *testing.T) {
		blind := open(t, "s3://backups/blind", "blind", "secret")
		must(t, put(t.Context(), blind, "a", large))
		_, err := blind.Get(t.Context(), "a")
		wantError(t, err, "AccessDenied", "s3:GetObject")
		wantError(t, put(t.Context(), open(t, "s3://backups", "full", "wrong"), "a", nil), "SignatureDoesNotMatch")
		_, err = open(t, "s3://missing", "full", "secret").List(t.Context(), "")
		wantError(t, err, "NoSuchBucket")
		if errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%v is a missing file", err)
		}
	})
}
