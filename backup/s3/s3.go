// Package s3 keeps backups in S3, or in a server that speaks its protocol.
package s3

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/rhnvrm/simples3"

	"github.com/quorate/quorate/backup"
)

const (
	s3Scheme = "s3://"
	// partBytes is the size of the parts of an upload. S3 allows 10,000, which is 80 GB.
	partBytes = 8 << 20
	// partAttempts is how often a part is sent if that fails.
	partAttempts = 3
	// s3Timeout is how long S3 may take to answer, and abortTimeout how long to abort an upload.
	s3Timeout    = 30 * time.Second
	abortTimeout = 5 * time.Second
)

// bucket is a prefix in a bucket of S3, or of a server that speaks its protocol. The standard variables
// have the credentials and the server: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN,
// AWS_REGION and AWS_ENDPOINT_URL. Without a key, those of the role of the machine are used.
type bucket struct{ name, prefix string }

// signable matches names that the library signs correctly. On Windows it signs none: it takes keys for
// paths of files.
var signable = regexp.MustCompile(`^[a-zA-Z0-9/._~-]*$`)

// Open returns the store at a location of the form s3://BUCKET/PREFIX.
func Open(location string) (backup.Store, error) {
	b, err := newBucket(strings.TrimPrefix(location, s3Scheme))
	if err != nil {
		return nil, err
	}
	return b, nil
}

// String implements backup.Store.
func (b *bucket) String() string { return s3Scheme + path.Join(b.name, b.prefix) }

// newBucket returns the bucket at a place of the form BUCKET/PREFIX.
func newBucket(place string) (*bucket, error) {
	name, prefix, _ := strings.Cut(place, "/")
	switch {
	case name == "":
		return nil, errors.New("name a bucket, as in s3://backups/quorate")
	case strings.Contains(place, "@"): // the error must not repeat a key
		return nil, errors.New("the name in S3 cannot have an @: give a key with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case !signable.MatchString(place):
		return nil, fmt.Errorf("%.100q: the name in S3 can only have letters, digits and the characters / . - _ ~", place)
	case runtime.GOOS == "windows":
		return nil, errors.New("backups in S3 are not possible on Windows: use a directory")
	}
	return &bucket{name, strings.Trim(prefix, "/")}, nil
}

// connect returns a client whose calls end with ctx.
func (b *bucket) connect(ctx context.Context) (s3 *simples3.S3, err error) {
	region, key := cmp.Or(os.Getenv("AWS_REGION"), "us-east-1"), os.Getenv("AWS_ACCESS_KEY_ID")
	if key == "" {
		if s3, err = simples3.NewUsingIAM(region); err != nil {
			return nil, fmt.Errorf("AWS_ACCESS_KEY_ID is not set, and this machine has no role: %w", err)
		}
	} else {
		s3 = simples3.New(region, key, os.Getenv("AWS_SECRET_ACCESS_KEY")).SetToken(os.Getenv("AWS_SESSION_TOKEN"))
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, ResponseHeaderTimeout: s3Timeout, DisableKeepAlives: true}
	return s3.SetEndpoint(os.Getenv("AWS_ENDPOINT_URL")).SetClient(&http.Client{Transport: contextTransport{ctx, transport}}), nil
}

func (b *bucket) key(name string) string { return path.Join(b.prefix, name) }

// Put implements backup.Store.
func (b *bucket) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	s3, err := b.connect(ctx)
	if err != nil {
		return err
	}
	begun, err := s3.InitiateMultipartUpload(simples3.InitiateMultipartUploadInput{Bucket: b.name, ObjectKey: b.key(name), ContentType: "application/octet-stream"})
	if err != nil {
		return fmt.Errorf("begin an upload to S3: %w", err)
	}
	u := &upload{s3: s3, bucket: b.name, key: b.key(name), id: begun.UploadID}
	buffer := bufio.NewWriterSize(u, partBytes)
	if err = write(buffer); err == nil {
		err = buffer.Flush()
	}
	if err == nil {
		_, err = s3.CompleteMultipartUpload(simples3.CompleteMultipartUploadInput{Bucket: u.bucket, ObjectKey: u.key, UploadID: u.id, Parts: u.parts})
	}
	if err != nil {
		// The parts would cost money forever. The node may be stopping.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		if s3, connectErr := b.connect(ctx); connectErr == nil {
			err = errors.Join(err, s3.AbortMultipartUpload(simples3.AbortMultipartUploadInput{Bucket: u.bucket, ObjectKey: u.key, UploadID: u.id}))
		}
	}
	return err
}

// Get implements backup.Store.
func (b *bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	s3, err := b.connect(ctx)
	if err != nil {
		return nil, err
	}
	object, err := s3.FileDownload(simples3.DownloadInput{Bucket: b.name, ObjectKey: b.key(name)})
	if err != nil {
		return nil, fmt.Errorf("read %s%s/%s: %w", s3Scheme, b.name, b.key(name), err)
	}
	return object, nil
}

// List implements backup.Store.
func (b *bucket) List(ctx context.Context, begin string) (found []backup.Object, err error) {
	s3, err := b.connect(ctx)
	if err != nil {
		return nil, err
	}
	prefix := b.key("") + "/"
	if b.prefix == "" {
		prefix = ""
	}
	objects, finish := s3.ListAll(simples3.ListInput{Bucket: b.name, Prefix: prefix + begin})
	for object := range objects {
		found = append(found, backup.Object{Name: strings.TrimPrefix(object.Key, prefix), Size: object.Size})
	}
	return found, finish()
}

// Delete implements backup.Store.
func (b *bucket) Delete(ctx context.Context, name string) error {
	s3, err := b.connect(ctx)
	if err != nil {
		return err
	}
	return s3.FileDelete(simples3.DeleteInput{Bucket: b.name, ObjectKey: b.key(name)})
}

// upload is an upload in parts. Each Write is one.
type upload struct {
	s3              *simples3.S3
	bucket, key, id string
	parts           []simples3.CompletedPart
}

// Write implements io.Writer.
func (u *upload) Write(p []byte) (int, error) {
	number := len(u.parts) + 1
	for attempt := 1; ; attempt++ {
		part, err := u.s3.UploadPart(simples3.UploadPartInput{
			Bucket: u.bucket, ObjectKey: u.key, UploadID: u.id, PartNumber: number, Body: bytes.NewReader(p), Size: int64(len(p)),
		})
		if err == nil {
			u.parts = append(u.parts, simples3.CompletedPart{PartNumber: number, ETag: part.ETag})
			return len(p), nil
		}
		if attempt == partAttempts {
			return 0, fmt.Errorf("upload part %d to S3: %w", number, err)
		}
		time.Sleep(time.Second)
	}
}

// contextTransport ends all requests with a context, which the library does not take.
type contextTransport struct {
	ctx context.Context
	http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (c contextTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return c.RoundTripper.RoundTrip(r.WithContext(c.ctx))
}
