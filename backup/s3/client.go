package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	endpoints "github.com/aws/smithy-go/endpoints"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// This package adds what the SDK leaves out. The SDK alone:
//
//   - does not measure the progress of an upload, or retry a download that has begun;
//   - reports a bucket in another region as an error, and follows only some redirects;
//   - takes a login page for an empty listing, and an answer that ends after its status for a completed upload;
//   - ignores AWS_ENDPOINT_URL when it assumes a role, and would send the token to Amazon;
//   - ignores the setting addressing_style.
//
// The need for If-None-Match is detected, but encryption is configured: a guessed AES256 would override the bucket's KMS key.

const (
	// maxConns bounds the sockets to one host. A node has a backup, a log segment and a heartbeat in flight.
	maxConns = 32
	// maxIdleConns is how many of them are kept for later requests.
	maxIdleConns = 4
)

// regionName matches the regions that cannot lead to a host outside Amazon.
var regionName = regexp.MustCompile(`^[\w-]+$`)

// configure makes the SDK's client from config and the environment.
func (s *store) configure(config Config) error {
	chain := &credentialChain{store: s}
	var source aws.CredentialsProvider = chain
	if config.AccessKeyID != "" && config.SecretAccessKey != "" {
		source = credentials.NewStaticCredentialsProvider(config.AccessKeyID, config.SecretAccessKey, config.SessionToken)
	} else if config.AccessKeyID+config.SecretAccessKey+config.SessionToken != "" {
		return errors.New("set both Config.AccessKeyID and Config.SecretAccessKey, or no credentials")
	}
	s.credentials = aws.NewCredentialsCache(source)
	settings, err := loadSettings(context.Background(), awsconfig.WithRegion(config.Region), awsconfig.WithCredentialsProvider(s.credentials))
	if err != nil {
		return err
	}
	s.firstRegion, chain.endpoint = settings.Region, settings.BaseEndpoint
	s.region.Store(&s.firstRegion)
	s.transport = config.Transport
	if s.transport == nil {
		s.transport = newTransport(&tls.Config{RootCAs: settings.roots})
	}
	s.client = awss3.NewFromConfig(settings.Config, func(o *awss3.Options) {
		o.BaseEndpoint, err = parseEndpoint(cmp.Or(config.Endpoint, aws.ToString(o.BaseEndpoint)))
		o.UsePathStyle = settings.style == "path" || settings.style != "virtual" && o.BaseEndpoint != nil
		o.EndpointResolverV2 = regionResolver{s}
		if o.BaseEndpoint != nil {
			// The SDK refuses a region that is no host name, such as dc_1. It only checks this one, and signs for regionResolver's.
			o.Region = "us-east-1"
		}
		o.Retryer, o.RetryMaxAttempts = s.newRetryer(), maxAttempts
		// By default the SDK sends a CRC, and over TLS it then sends a part as one chunk, which MinIO refuses above
		// 16 MiB. Uploads have an MD5 instead.
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
		o.ContinueHeaderThresholdBytes = -1
		o.DisableS3ExpressSessionAuth = new(true) // the request for a session would bypass the transport
		o.APIOptions = append(o.APIOptions, signPortably)
	})
	if err == nil && s.client.Options().BaseEndpoint == nil && !regionName.MatchString(s.firstRegion) {
		return fmt.Errorf("%.100q is not the name of a region, such as eu-central-1", s.firstRegion)
	}
	return err
}

// regionResolver addresses each attempt to the region that the server has named last.
type regionResolver struct{ store *store }

// ResolveEndpoint implements awss3.EndpointResolverV2.
func (r regionResolver) ResolveEndpoint(ctx context.Context, p awss3.EndpointParameters) (endpoints.Endpoint, error) {
	p.Region = r.store.region.Load()
	return awss3.NewDefaultEndpointResolverV2().ResolveEndpoint(ctx, p)
}

// signPortably makes the SDK sign as the AWS command line does. The signature covers the body over TLS too, which a
// bucket's policy may require. It does not cover Accept-Encoding, which Google and some proxies rewrite, and the query
// has no x-id, which only the SDK sends.
func signPortably(stack *middleware.Stack) error {
	hash := &v4.ComputePayloadSHA256{}
	_, err := stack.Finalize.Swap(hash.ID(), hash)
	trim := func(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (middleware.FinalizeOutput, middleware.Metadata, error) {
		r := in.Request.(*smithyhttp.Request)
		r.Header.Del("Accept-Encoding")
		query := r.URL.Query()
		query.Del("x-id")
		r.URL.RawQuery = query.Encode()
		return next.HandleFinalize(ctx, in)
	}
	return cmp.Or(err, stack.Finalize.Insert(middleware.FinalizeMiddlewareFunc("Trim", trim), "Signing", middleware.Before))
}

// newTransport returns a transport that speaks HTTP/1.1, so that the end of a stalled request closes its connection.
func newTransport(config *tls.Config) *http.Transport {
	return &http.Transport{
		Proxy: proxyFor,
		// A dial outlives the request that started it.
		DialContext:         (&net.Dialer{Timeout: lastStallLimit}).DialContext,
		TLSClientConfig:     config,
		TLSHandshakeTimeout: lastStallLimit,
		IdleConnTimeout:     lastStallLimit,
		MaxConnsPerHost:     maxConns,
		MaxIdleConnsPerHost: maxIdleConns,
	}
}

// proxyFor follows HTTPS_PROXY, HTTP_PROXY and NO_PROXY.
func proxyFor(r *http.Request) (*url.URL, error) {
	if r.Context().Value(directKey{}) == true {
		return nil, nil
	}
	return http.ProxyFromEnvironment(r)
}
