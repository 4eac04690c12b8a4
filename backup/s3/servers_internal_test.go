//go:build long

package s3

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"runtime"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestServer_SeaweedFS(t *testing.T) {
	endpoint := procs.StartSeaweedFS(t)
	checkServer(t, Config{Endpoint: endpoint, Region: "eu-central-1", AccessKeyID: "full", SecretAccessKey: "secret"})

	large := content(firstPartBytes + 1)
	open := func(t *testing.T, location, key, secret string) backup.Store {
		return onLoopback(t, location, Config{Endpoint: endpoint, Region: "eu-central-1", AccessKeyID: key, SecretAccessKey: secret})
	}

	t.Run("memory", func(t *testing.T) {
		s, data := open(t, "s3://backups/parts", "full", "secret"), content(12*firstPartBytes+1)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		must(t, put(t.Context(), s, "a", data))
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 4*firstPartBytes {
			t.Errorf("an upload of 192 MiB allocated %d MiB", allocated>>20)
		}
		checkResumed(t, s, "a", data)
	})

	t.Run("unfinished uploads", func(t *testing.T) {
		s := open(t, "s3://backups/env=test", "full", "secret").(*store)
		uploads := func() []types.MultipartUpload {
			page, err := s.client.ListMultipartUploads(t.Context(), &awss3.ListMultipartUploadsInput{Bucket: &s.bucket, Prefix: &s.prefix, Delimiter: new("/")}, (&request{store: s}).send)
			must(t, err)
			return page.Uploads
		}
		failure := errors.New("the backup failed")
		err := s.Put(t.Context(), backupName, func(w io.Writer) error {
			w.Write(large)
			must(t, put(t.Context(), open(t, s.String(), "full", "secret"), "heartbeat", nil)) // another node sweeps
			running := uploads()
			if len(running) != 1 || *running[0].Key != s.prefix+backupName {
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

func TestServer_MinIO(t *testing.T) {
	if !testkit.Soaking() {
		t.Skip("it needs MinIO: run .ci/run s3")
	}
	// The region is wrong, so each store has to learn the right one.
	config := Config{Endpoint: "http://" + testkit.FreeAddr(t), AccessKeyID: "full", SecretAccessKey: "long secret"}
	dir := t.TempDir()
	server := procs.New(t, testkit.Program(t, "minio"), "server", "--quiet", "--address", config.Endpoint[len("http://"):], t.TempDir())
	server.Env = []string{
		"HOME=" + dir, "MINIO_ROOT_USER=full", "MINIO_ROOT_PASSWORD=long secret", "MINIO_SITE_REGION=eu-central-1",
		"MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CI_CD=on", // it must not look for updates, and may share its disk
	}
	server.MustStart()
	s := onLoopback(t, "s3://backups", config).(*store)
	for bucket, locked := range map[string]bool{"backups": false, "locked": true} {
		testkit.WaitFor(t, "the bucket is created", func() error {
			_, err := s.client.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &bucket, ObjectLockEnabledForBucket: &locked}, (&request{store: s}).send)
			return err
		})
	}
	checkServer(t, config)

	t.Run("Object Lock", func(t *testing.T) {
		retention := &types.DefaultRetention{Mode: types.ObjectLockRetentionModeCompliance, Days: new(int32(1))}
		_, err := s.client.PutObjectLockConfiguration(t.Context(), &awss3.PutObjectLockConfigurationInput{
			Bucket:                  new("locked"),
			ObjectLockConfiguration: &types.ObjectLockConfiguration{ObjectLockEnabled: types.ObjectLockEnabledEnabled, Rule: &types.ObjectLockRule{DefaultRetention: retention}},
		}, (&request{store: s}).send)
		must(t, err)
		checkTransfers(t, onLoopback(t, "s3://locked", config))
	})
}

// checkServer checks the bucket "backups" of a real server, without and with TLS: the SDK sends checksums differently then.
func checkServer(t *testing.T, plain Config) {
	target, err := url.Parse(plain.Endpoint)
	must(t, err)
	gateway := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(target))
	defer gateway.Close()
	secure := plain
	secure.Endpoint, secure.Transport = gateway.URL, gateway.Client().Transport
	for name, config := range map[string]Config{"http": plain, "https": secure} {
		open := func(t *testing.T, prefix string) backup.Store {
			return onLoopback(t, "s3://backups/"+name+prefix, config)
		}
		t.Run(name+"/contract", func(t *testing.T) { checkContract(t, open(t, "/env=prod/a b+ü")) })
		t.Run(name+"/transfers", func(t *testing.T) { checkTransfers(t, open(t, "/transfers")) })
		t.Run(name+"/default checksums", func(t *testing.T) { checkDefaultChecksums(t, open(t, "/defaults").(*store)) })
	}
	t.Run("contract without a prefix", func(t *testing.T) { checkContract(t, onLoopback(t, "s3://backups", plain)) })
}

// checkTransfers uploads a part of over 16 MiB, as a large backup does. With the SDK's default checksums, MinIO refuses
// such a part over TLS.
func checkTransfers(t *testing.T, s backup.Store) {
	s.(*store).firstPart = firstPartBytes + 1<<20
	for name, data := range map[string][]byte{"small": content(1 << 20), "parts": content(firstPartBytes + 2<<20)} {
		must(t, put(t.Context(), s, name, data))
		checkResumed(t, s, name, data)
		must(t, s.Delete(t.Context(), name))
	}
}

// checkResumed reads a file, and breaks off the first answer.
func checkResumed(t *testing.T, s backup.Store, name string, data []byte) {
	t.Helper()
	file, err := s.Get(t.Context(), name)
	must(t, err)
	defer file.Close()
	head := make([]byte, len(data)/2)
	_, err = io.ReadFull(file, head)
	must(t, err)
	file.(*download).body.Close()
	if rest, err := io.ReadAll(file); err != nil || !bytes.Equal(append(head, rest...), data) {
		t.Errorf("%s is wrong, with %d bytes after the break: %v", name, len(rest), err)
	}
}

// checkDefaultChecksums uploads with the SDK's default checksums, as a tool does that copies backups into the bucket. The
// store must read such objects, whole and resumed.
func checkDefaultChecksums(t *testing.T, s *store) {
	ctx := t.Context()
	_, err := s.List(ctx, "") // it learns the region
	must(t, err)
	tool := awss3.New(awss3.Options{
		BaseEndpoint: s.client.Options().BaseEndpoint, UsePathStyle: true, Region: *s.region.Load(),
		Credentials: s.credentials, HTTPClient: &http.Client{Transport: s.transport},
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenSupported,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenSupported,
	})
	data := content(6 << 20)
	check := func(t *testing.T, name string) {
		key := s.prefix + name
		checkResumed(t, s, name, data)
		for span, want := range map[*string][]byte{nil: data, new("bytes=1000-"): data[1000:]} {
			object, err := tool.GetObject(ctx, &awss3.GetObjectInput{Bucket: &s.bucket, Key: &key, Range: span})
			must(t, err)
			got, err := io.ReadAll(object.Body)
			object.Body.Close()
			if err != nil || !bytes.Equal(got, want) {
				t.Errorf("range %q: %d bytes, %v", aws.ToString(span), len(got), err)
			}
		}
		_, err := tool.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: &s.bucket, Key: &key})
		must(t, err)
	}
	t.Run("small", func(t *testing.T) {
		_, err := tool.PutObject(ctx, &awss3.PutObjectInput{Bucket: &s.bucket, Key: new(s.prefix + "small"), Body: bytes.NewReader(data)})
		must(t, err)
		check(t, "small")
	})
	t.Run("parts", func(t *testing.T) {
		key := s.prefix + "parts"
		begun, err := tool.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{Bucket: &s.bucket, Key: &key})
		must(t, err)
		var parts []types.CompletedPart
		for _, chunk := range [][]byte{data[:5<<20], data[5<<20:]} {
			number := int32(len(parts) + 1)
			part, err := tool.UploadPart(ctx, &awss3.UploadPartInput{Bucket: &s.bucket, Key: &key, UploadId: begun.UploadId, PartNumber: &number, Body: bytes.NewReader(chunk)})
			must(t, err)
			parts = append(parts, types.CompletedPart{PartNumber: &number, ETag: part.ETag})
		}
		_, err = tool.CompleteMultipartUpload(ctx, &awss3.CompleteMultipartUploadInput{Bucket: &s.bucket, Key: &key, UploadId: begun.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}})
		must(t, err)
		check(t, "parts")
	})
}
