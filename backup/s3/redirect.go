package s3

import (
	"errors"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const maxRedirects = 10

// follow sends a request, and follows the redirects of a GET: a gateway may leave downloads to another server. Its
// errors do not repeat the target, whose query may hold a signature.
func (c *client) follow(first *http.Request) (*http.Response, error) {
	r := first
	for range maxRedirects + 1 {
		response, err := sendWatched(c.store.settings.transport, r, c.limit)
		if err != nil || r.Method != http.MethodGet || !c.isRedirect(response) {
			return response, err
		}
		_, _ = buffer(response) // an error only costs the connection
		target, err := r.URL.Parse(response.Header.Get("Location"))
		if err != nil || target.Scheme != "http" && target.Scheme != "https" {
			return nil, permanent{errors.New("the server redirects to a non-HTTP URL")}
		}
		r = first.Clone(c.ctx)
		r.URL, r.Host = target, target.Host
		for name := range r.Header {
			if name == "Authorization" || strings.HasPrefix(name, "X-Amz-") {
				delete(r.Header, name)
			}
		}
		// Only the endpoint gets credentials, and it would refuse a second signature.
		if target.Scheme == first.URL.Scheme && target.Host == first.URL.Host && !strings.Contains(target.RawQuery, "Signature=") {
			target.RawPath = s3utils.EncodePath(target.Path)
			r.Header.Set("X-Amz-Content-Sha256", first.Header.Get("X-Amz-Content-Sha256"))
			r = c.sign(r)
		}
	}
	return nil, permanent{errors.New("the server redirects more than 10 times")}
}

// isRedirect reports whether an answer names a URL to follow. If it names another region, the next attempt goes there.
func (c *client) isRedirect(response *http.Response) bool {
	region := response.Header.Get("X-Amz-Bucket-Region")
	moved := region != c.region && regionName.MatchString(region)
	return response.StatusCode/100 == 3 && response.Header.Get("Location") != "" && !moved
}
