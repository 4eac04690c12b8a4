package s3

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

const (
	// standIn is the name of the bucket and of the server that minio-go is told. It would refuse an endpoint with a
	// path, and send the requests for a region that it does not know to us-east-1.
	standIn = "bucket.invalid"
	// maxAnswerBytes bounds each answer but a download. A page of 1,000 escaped keys of 1 KiB has about 3.5 MiB.
	maxAnswerBytes = 8 << 20
)

var listingElement = regexp.MustCompile(`<(\w+:)?List(Bucket|Objects)`)

// client makes one attempt at a request. minio-go writes the request and reads the answer. The client is its
// transport, and adds the address, the context and the stall limit.
type client struct {
	*minio.Core
	store  *store
	ctx    context.Context
	limit  time.Duration
	keys   credentials.Value
	region string
	// header is added to the request, and If-None-Match if createOnly is set.
	header     http.Header
	createOnly bool

	err  error     // of the transport; minio-go would reword it around standIn
	date time.Time // of the answer, by the clock of the server if it tells
}

// attempt calls send once.
func (s *store) attempt(ctx context.Context, limit time.Duration, send func(*client) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	keys, err := s.credentials.get(ctx, limit)
	if err != nil {
		return fmt.Errorf("get credentials: %w", err)
	}
	s.mu.Lock()
	c := &client{store: s, ctx: ctx, limit: limit, keys: keys, region: s.region}
	s.mu.Unlock()
	c.Core, err = minio.NewCore(standIn, &minio.Options{
		Creds:        credentials.NewStaticV4(keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken),
		Region:       c.region,
		BucketLookup: minio.BucketLookupPath,
		Transport:    c,
		MaxRetries:   1, // its retries would not repeat an answer that breaks off, nor count stalls
	})
	if err != nil {
		return permanent{err}
	}
	err = send(c)
	return cmp.Or(c.err, err)
}

// RoundTrip implements http.RoundTripper.
func (c *client) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := c.exchange(c.address(r))
	c.err = err
	return response, err
}

// address returns a request for the stand-in as a signed request for the bucket.
func (c *client) address(r *http.Request) *http.Request {
	u := c.store.settings.bucketURL(c.store.bucket, c.region)
	u.Path += strings.TrimPrefix(r.URL.Path, "/"+standIn)
	u.RawPath = s3utils.EncodePath(u.Path)
	u.RawQuery = r.URL.RawQuery
	r = r.Clone(c.ctx)
	r.URL, r.Host = &u, u.Host
	r.Header.Set("Accept-Encoding", "identity") // offsets and sizes are those of the object
	maps.Copy(r.Header, c.header)
	if c.createOnly {
		r.Header.Set("If-None-Match", "*")
	}
	return c.sign(r)
}

func (c *client) sign(r *http.Request) *http.Request {
	return signer.SignV4(*r, c.keys.AccessKeyID, c.keys.SecretAccessKey, c.keys.SessionToken, c.region)
}

// exchange sends a request. Unless the answer is a download, it is read to its end, which frees the connection.
func (c *client) exchange(r *http.Request) (*http.Response, error) {
	response, err := c.follow(r)
	if err != nil {
		return nil, err
	}
	c.date, err = http.ParseTime(response.Header.Get("Date"))
	if err != nil {
		c.date = time.Now()
	}
	ok := response.StatusCode == http.StatusOK || response.StatusCode == http.StatusPartialContent
	if ok && r.Method == http.MethodGet && r.URL.RawQuery == "" {
		// minio-go fails without Last-Modified, and with an Expires that is not a date. A download needs neither.
		response.Header.Set("Last-Modified", c.date.UTC().Format(http.TimeFormat))
		response.Header.Del("Expires")
		return response, nil
	}
	body, err := buffer(response)
	if err != nil {
		return nil, err
	}
	// minio-go takes any XML or HTML for an empty listing, and so for a location without backups.
	if ok && r.URL.Query().Has("list-type") && !listingElement.Match(body) {
		return nil, fmt.Errorf("the answer is not a listing; check the endpoint: %.100q", body)
	}
	return response, nil
}

// buffer reads and closes the body of a response, and replaces it with a copy.
func buffer(response *http.Response) ([]byte, error) {
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes+1))
	if len(body) > maxAnswerBytes {
		return nil, permanent{errors.New("the answer is larger than 8 MiB; check the endpoint")}
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return body, err
}
