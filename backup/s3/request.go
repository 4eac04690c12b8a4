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

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/encoding/httpbinding"
)

const (
	// An attempt ends after firstStallLimit without progress. Later attempts have lastStallLimit, and the second stall
	// ends the request: a server that has stopped answering is reported after 45 s.
	firstStallLimit = 15 * time.Second
	lastStallLimit  = 30 * time.Second
	maxRedirects    = 10
	// maxAnswerBytes bounds each answer but a download. A page of 1,000 escaped keys of 1 KiB has about 3.5 MiB.
	maxAnswerBytes = 8 << 20
)

var (
	listingElement = regexp.MustCompile(`<(\w+:)?List(Bucket|Objects)`)
	resultElement  = regexp.MustCompile(`<(\w+:)?(Bucket|ETag|Error)[\s>/]`)
	regionElement  = regexp.MustCompile(`<Region>\s*([\w-]+)\s*</Region>`)
)

// request is one operation of the SDK, over all of its attempts. It is the HTTP client of that operation.
type request struct {
	store     *store
	verb, key string        // for the error
	right     string        // the action that a policy must allow
	advice    string        // for a denial that may have another cause than the right
	extra     time.Duration // is added to the stall limits

	attempts, stalls int
}

// send is the option that makes an operation of the SDK use r.
func (r *request) send(o *awss3.Options) { o.HTTPClient = r }

// Do implements awss3.HTTPClient. It makes one attempt.
func (r *request) Do(first *http.Request) (*http.Response, error) {
	r.attempts++
	first.Header.Set("Accept-Encoding", "identity") // offsets and sizes are those of the object
	response, err := r.follow(first)
	return response, r.countStall(err)
}

// countStall returns err, and makes it permanent if it is the second stall.
func (r *request) countStall(err error) error {
	if _, ok := errors.AsType[stallError](err); !ok {
		return err
	}
	// What has silenced this connection, such as a firewall that lost its state, has silenced the idle ones too.
	(&http.Client{Transport: r.store.transport}).CloseIdleConnections()
	r.stalls++
	if r.stalls < 2 {
		return err
	}
	return permanent{err}
}

// follow sends a request, and follows the redirects of a GET: a gateway may leave downloads to another server. Unless
// the answer is a download, it is read to its end, so that the SDK retries an answer that breaks off.
func (r *request) follow(first *http.Request) (*http.Response, error) {
	limit, next := firstStallLimit, first
	if r.stalls > 0 {
		limit = lastStallLimit
	}
	for range maxRedirects + 1 {
		response, err := sendWatched(r.store.transport, next, limit+r.extra)
		if err != nil {
			return nil, err
		}
		isGet, ok := first.Method == http.MethodGet, response.StatusCode/100 == 2
		if isGet && ok && first.URL.RawQuery == "" {
			response.Header.Del("Last-Modified") // the SDK fails if it is malformed, and a download does not need it
			return response, nil
		}
		body, err := buffer(response)
		switch {
		case err != nil:
			return nil, err
		case ok && first.URL.Query().Has("list-type") && !listingElement.Match(body):
			// The SDK takes any XML or HTML for an empty listing, and so for a location without backups.
			return nil, fmt.Errorf("the answer is not a listing; check the endpoint: %.100q", body)
		case ok && first.Method == http.MethodPost && first.URL.Query().Has("uploadId") && !resultElement.Match(body):
			// A server sends the status 200 before it joins the parts. The SDK takes an answer that ends there for a success.
			return nil, errors.New("the server did not confirm the upload")
		case r.store.adoptRegion(first, response, body):
			return nil, fmt.Errorf("the bucket is in the region %s", *r.store.region.Load())
		case !isGet || response.StatusCode/100 != 3 || response.Header.Get("Location") == "":
			return response, nil
		}
		next, err = r.store.redirect(first, next, response.Header.Get("Location"))
		if err != nil {
			return nil, err
		}
	}
	return nil, permanent{errors.New("the server redirects more than 10 times")}
}

// adoptRegion reports whether an answer refuses a request and names another region. Later attempts then go there.
func (s *store) adoptRegion(r *http.Request, response *http.Response, body []byte) bool {
	region := response.Header.Get("X-Amz-Bucket-Region")
	if match := regionElement.FindSubmatch(body); match != nil {
		region = cmp.Or(region, string(match[1]))
	}
	misdirected := response.StatusCode/100 == 3 || response.StatusCode == http.StatusBadRequest
	if !misdirected || !regionName.MatchString(region) || strings.Contains(r.Header.Get("Authorization"), "/"+region+"/s3/") {
		return false
	}
	s.region.Store(&region)
	return true
}

// redirect returns the request that follows last. Its errors do not repeat the location, whose query may hold a signature.
func (s *store) redirect(first, last *http.Request, location string) (*http.Request, error) {
	target, err := last.URL.Parse(location)
	if err != nil || target.Scheme != "http" && target.Scheme != "https" {
		return nil, permanent{errors.New("the server redirects to a non-HTTP URL")}
	}
	r := first.Clone(first.Context())
	r.URL, r.Host = target, target.Host
	maps.DeleteFunc(r.Header, func(name string, _ []string) bool {
		return name == "Authorization" || strings.HasPrefix(name, "X-Amz-")
	})
	// Only the endpoint gets credentials, and it would refuse a second signature.
	if target.Scheme != first.URL.Scheme || target.Host != first.URL.Host || strings.Contains(target.RawQuery, "Signature=") {
		return r, nil
	}
	return r, s.sign(r.Context(), r, first.Header.Get("X-Amz-Content-Sha256"))
}

func (s *store) sign(ctx context.Context, r *http.Request, bodyHash string) error {
	keys, err := s.credentials.Retrieve(ctx)
	if err != nil {
		return err
	}
	r.URL.RawPath = httpbinding.EscapePath(r.URL.Path, false)
	r.Header.Set("X-Amz-Content-Sha256", bodyHash)
	r.Header.Del("Accept-Encoding") // see signPortably
	defer r.Header.Set("Accept-Encoding", "identity")
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	return signer.SignHTTP(ctx, keys, r, bodyHash, "s3", *s.region.Load(), time.Now())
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
