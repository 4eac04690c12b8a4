package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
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
	d := &download{store: s, ctx: ctx, cancel: cancel, request: request{verb: "read", key: s.prefix + name, right: "s3:GetObject"}}
	if err := s.do(ctx, &d.request, d.open); err != nil {
		cancel()
		return nil, err
	}
	return d, nil
}

// download reads one version of an object. If an answer breaks off or stalls, it requests the rest.
type download struct {
	store  *store
	ctx    context.Context
	cancel context.CancelFunc

	mu       sync.Mutex // guards the fields below, so that Close can interrupt Read
	request  request
	object   minio.ObjectInfo // as of the first byte; Size is -1 if the server does not tell
	body     io.ReadCloser    // continues at offset
	offset   int64
	advanced int64 // the offset at which the failures of the request were last reset
	err      error // ends the download
}

// open requests the object from the offset.
func (d *download) open(c *client) error {
	var options minio.GetObjectOptions
	if d.offset > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
	}
	body, object, header, err := c.GetObject(d.ctx, standIn, d.request.key, options)
	if status := minio.ToErrorResponse(err).StatusCode; d.offset > 0 && (status == http.StatusNotFound || status == http.StatusRequestedRangeNotSatisfiable) {
		return permanent{errors.New("the object was deleted or replaced during the download")}
	}
	if err != nil {
		return err
	}
	if d.offset == 0 {
		d.object = object
	}
	switch span := header.Get("Content-Range"); {
	case d.offset > 0 && d.object.ETag == "":
		err = permanent{errors.New("the download was interrupted and cannot resume because the server sends no ETag")}
	case object.ETag != d.object.ETag:
		err = permanent{errors.New("the object was replaced during the download")}
	case span == "": // the server ignores ranges
		_, err = io.CopyN(io.Discard, body, d.offset)
	case !strings.HasPrefix(span, fmt.Sprintf("bytes %d-", d.offset)):
		err = fmt.Errorf("the server sent %.100q instead of the bytes from %d", span, d.offset)
	}
	if err != nil {
		body.Close()
		return err
	}
	d.body = body
	return nil
}

// Size returns the size of the object, or -1 if the server does not tell.
func (d *download) Size() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.object.Size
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
	if d.offset == d.object.Size || cause == io.EOF && d.object.Size < 0 {
		return io.EOF
	}
	if d.offset-d.advanced >= progressBytes {
		d.advanced, d.request.failures, d.request.stalls = d.offset, 0, 0
	}
	if err := d.store.backOff(d.ctx, &d.request, cause); err != nil {
		return err
	}
	return d.store.do(d.ctx, &d.request, d.open)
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
	if d.object.Size >= 0 && d.object.Size-d.offset <= drainBytes {
		defer time.AfterFunc(drainLimit, d.cancel).Stop()
		_, _ = io.Copy(io.Discard, d.body) // an error only costs the connection
	}
	return d.body.Close()
}
