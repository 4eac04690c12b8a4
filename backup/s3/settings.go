package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/quorate/quorate/internal/text/textfile"
)

const (
	// maxConns bounds the sockets to one host. A node has a backup, a log segment and a heartbeat in flight.
	maxConns = 32
	// maxIdleConns is how many of them are kept for later requests.
	maxIdleConns = 4
)

// settings are what Config, the variables and the profile say, in this order.
type settings struct {
	region    string
	endpoint  *url.URL          // nil for Amazon S3
	style     string            // "virtual" or "path", if the profile says where the name of the bucket belongs
	sts       string            // the endpoint that gives out roles; empty for that of Amazon
	keys      credentials.Value // of Config
	transport http.RoundTripper

	encryption http.Header // nil for the bucket's default
}

var regionName = regexp.MustCompile(`^[\w-]+$`)

func loadSettings(config Config) (*settings, error) {
	files, err := readSharedFiles()
	if err != nil {
		return nil, err
	}
	profile := files.profile(profileName())
	endpointOf := func(service string) string {
		return cmp.Or(
			os.Getenv("AWS_ENDPOINT_URL_"+strings.ToUpper(service)),
			os.Getenv("AWS_ENDPOINT_URL"),
			files["services "+profile["services"]][service+".endpoint_url"],
			profile["endpoint_url"],
		)
	}
	s := &settings{
		region:    cmp.Or(config.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), profile["region"], "us-east-1"),
		style:     profile["s3.addressing_style"],
		sts:       endpointOf("sts"),
		keys:      credentials.Value{AccessKeyID: config.AccessKeyID, SecretAccessKey: config.SecretAccessKey, SessionToken: config.SessionToken},
		transport: config.Transport,
	}
	if s.keys != (credentials.Value{}) && !isComplete(s.keys) {
		return nil, errors.New("set both Config.AccessKeyID and Config.SecretAccessKey, or no credentials")
	}
	s.encryption, err = encryptionHeaders(config)
	if err != nil {
		return nil, err
	}
	if endpoint := cmp.Or(config.Endpoint, endpointOf("s3")); endpoint != "" {
		s.endpoint, err = parseEndpoint(endpoint)
	} else {
		err = checkRegion(s.region)
	}
	if err == nil && s.transport == nil {
		s.transport, err = newTransport(cmp.Or(os.Getenv("AWS_CA_BUNDLE"), profile["ca_bundle"]))
	}
	return s, err
}

// checkRegion refuses a region that would lead to a host outside Amazon.
func checkRegion(region string) error {
	if !regionName.MatchString(region) {
		return fmt.Errorf("%.100q is not the name of a region, such as eu-central-1", region)
	}
	return nil
}

// resolveSTS returns the URL that gives out roles. It is checked late, since most sources of credentials do not need it.
func resolveSTS(endpoint, region string) (string, error) {
	if endpoint == "" {
		return "https://" + amazonHost("sts", region), checkRegion(region)
	}
	u, err := parseEndpoint(endpoint)
	if err != nil {
		return "", err
	}
	return u.String(), nil
}

// parseEndpoint accepts [SCHEME://]HOST[:PORT][/PATH]. Its error does not repeat the text, which may hold a password.
func parseEndpoint(text string) (*url.URL, error) {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.RawQuery != "" {
		return nil, errors.New("the endpoint (AWS_ENDPOINT_URL) must be a URL such as https://s3.example.com:9000")
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.TrimRight(u.Path, "/")}, nil
}

func amazonHost(service, region string) string {
	domain := "amazonaws.com"
	switch {
	case strings.HasPrefix(region, "cn-"):
		domain = "amazonaws.com.cn"
	case strings.HasPrefix(region, "eusc-"):
		domain = "amazonaws.eu"
	}
	return service + "." + region + "." + domain
}

// bucketURL returns the URL to which a slash and a key are appended.
func (s *settings) bucketURL(bucket, region string) url.URL {
	u := url.URL{Scheme: "https", Host: amazonHost("s3", region)}
	if s.endpoint != nil {
		u = *s.endpoint
	}
	// A wildcard certificate does not cover a name with a dot.
	fitsHost := s3utils.CheckValidBucketNameStrict(bucket) == nil && !strings.Contains(bucket, ".")
	if s.style == "virtual" || s.style != "path" && s.endpoint == nil && fitsHost {
		u.Host = bucket + "." + u.Host
	} else {
		u.Path += "/" + bucket
	}
	return u
}

// newTransport returns a transport that also trusts the certificates in the file caBundle. It speaks HTTP/1.1, so
// that the end of a stalled request closes its connection.
func newTransport(caBundle string) (*http.Transport, error) {
	transport := &http.Transport{
		Proxy: proxyFor,
		// A dial outlives the request that started it.
		DialContext:         (&net.Dialer{Timeout: lastStallLimit}).DialContext,
		TLSHandshakeTimeout: lastStallLimit,
		IdleConnTimeout:     lastStallLimit,
		MaxConnsPerHost:     maxConns,
		MaxIdleConnsPerHost: maxIdleConns,
	}
	if caBundle == "" {
		return transport, nil
	}
	pem, err := textfile.ReadBytes(caBundle, textfile.PEMBytesMax)
	if err != nil {
		return nil, fmt.Errorf("read AWS_CA_BUNDLE: %w", err)
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM(textfile.PEM(pem)) {
		return nil, fmt.Errorf("read AWS_CA_BUNDLE: %s has no certificate in PEM; %s", caBundle, textfile.PEMAdvice)
	}
	transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	return transport, nil
}

type directKey struct{}

// withoutProxy marks the requests for the credentials of this machine: a proxy would get those of its own machine.
func withoutProxy(ctx context.Context) context.Context {
	return context.WithValue(ctx, directKey{}, true)
}

// proxyFor follows HTTPS_PROXY, HTTP_PROXY and NO_PROXY.
func proxyFor(r *http.Request) (*url.URL, error) {
	if r.Context().Value(directKey{}) != nil {
		return nil, nil
	}
	return http.ProxyFromEnvironment(r)
}
