package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/base/backoff"
)

const (
	// progressBytes is how much a download must advance to get a new set of attempts. With less, a server that stalls
	// after a few bytes of each answer would hold it indefinitely.
	progressBytes = 64 << 10
	// Close reads a rest of up to drainBytes for up to drainLimit, since that keeps the connection.
	drainBytes = 256 << 10
	drainLimit = 200 * time.Millisecond
)

// Get implements backup.Store.
func (s *store) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	d := &download{ctx: ctx, cancel: cancel, request: request{store: s, verb: "read", key: s.prefix + name, right: "s3:GetObject"}}
	if err := d.open(); err != nil {
		defer cancel()
		return nil, d.request.explain(ctx, err)
	}
	return d, nil
}

// download reads one version of an object. If an answer breaks off or stalls, it requests the rest.
type download struct {
	ctx    context.Context
	cancel context.CancelFunc

	mu       sync.Mutex // guards the fields below, so that Close can interrupt Read
	request  request
	etag     string        // as of the first byte
	size     int64         // as of the first byte; -1 if the server does not tell
	body     io.ReadCloser // continues at offset
	offset   int64
	advanced int64 // the offset at which the attempts of the request were last reset
	err      error // ends the download
}

// open requests the object from the offset.
func (d *download) open() error {
	input := &awss3.GetObjectInput{Bucket: &d.request.store.bucket, Key: &d.request.key}
	if d.offset > 0 {
		input.Range = new(fmt.Sprintf("bytes=%d-", d.offset))
	}
	object, err := d.request.store.client.GetObject(d.ctx, input, d.request.send)
	if status := answerOf(err).status; d.offset > 0 && (status == http.StatusNotFound || status == http.StatusRequestedRangeNotSatisfiable) {
		return errors.New("the object was deleted or replaced during the download")
	}
	if err != nil {
		return err
	}
	if d.offset == 0 {
		d.etag, d.size = aws.ToString(object.ETag), *cmp.Or(object.ContentLength, new(int64(-1)))
	}
	switch span := aws.ToString(object.ContentRange); {
	case d.offset > 0 && d.etag == "":
		err = permanent{errors.New("the download was interrupted and cannot resume because the server sends no ETag")}
	case aws.ToString(object.ETag) != d.etag:
		err = permanent{errors.New("the object was replaced during the download")}
	case span == "": // the server ignores ranges
		_, err = io.CopyN(io.Discard, object.Body, d.offset)
	case !strings.HasPrefix(span, fmt.Sprintf("bytes %d-", d.offset)):
		err = fmt.Errorf("the server sent %.100q instead of the bytes from %d", span, d.offset)
	}
	if err != nil {
		object.Body.Close()
		return d.reopen(err)
	}
	d.body = object.Body
	return nil
}

// reopen requests the rest after an answer has failed, unless the attempts are used up. The SDK retries only until it
// has the headers of an answer.
func (d *download) reopen(cause error) error {
	cause = d.request.countStall(cause)
	if _, final := errors.AsType[permanent](cause); final || d.request.attempts >= maxAttempts {
		return cause
	}
	if !backoff.Sleep(d.ctx, backoff.Schedule{Min: firstBackoff, Max: maxBackoff}.After(d.request.attempts)) {
		return cause
	}
	return d.open()
}

// Size returns the size of the object, or -1 if the server does not tell.
func (d *download) Size() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.size
}

// Read implements io.Reader.
func (d *download) Read(p []byte) (n int, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for n == 0 && len(p) > 0 && d.err == nil {
		n, err = d.body.Read(p)
		d.offset += int64(n)
		if err != nil {
			d.body.Close()
			d.err = d.resume(err)
		}
	}
	if n > 0 {
		return n, nil
	}
	return 0, d.err
}

// resume continues after the end of an answer, or returns io.EOF if that was the end of the object.
func (d *download) resume(cause error) error {
	if d.offset == d.size || cause == io.EOF && d.size < 0 {
		return io.EOF
	}
	if d.offset-d.advanced >= progressBytes {
		d.advanced, d.request.attempts, d.request.stalls = d.offset, 1, 0
	}
	return d.request.explain(d.ctx, d.reopen(cause))
}

// Close implements io.Closer.
func (d *download) Close() error {
	defer d.cancel()
	if !d.mu.TryLock() {
		d.cancel()
		d.mu.Lock()
	}
	defer d.mu.Unlock()
	if d.err != nil {
		return nil
	}
	d.err = fs.ErrClosed
	if d.size >= 0 && d.size-d.offset <= drainBytes {
		defer time.AfterFunc(drainLimit, d.cancel).Stop()
		_, _ = io.Copy(io.Discard, d.body) // an error only costs the connection
	}
	return d.body.Close()
}
