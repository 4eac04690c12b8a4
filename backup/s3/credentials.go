package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

const (
	// rereadEvery is how long credentials without an expiry are used. Another program may rotate them in a file.
	rereadEvery = 5 * time.Minute
	// instanceLimit is how long the metadata service may take. Outside EC2, its address often does not answer.
	instanceLimit = 5 * time.Second
	// tokenLimit is the SDK's own limit for the token of the metadata service. The answer may never reach a container, and
	// the SDK then asks without a token.
	tokenLimit = 500 * time.Millisecond
	// sessionName names the session of a role, unless the settings do. Policies and audit trails may rely on it.
	sessionName   = "quorate"
	noCredentials = "none are set: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or give this machine or pod a role"
)

// credentialChain provides the credentials of the SDK's default chain. It builds the chain for each renewal, because a
// chain reads the profile only once.
type credentialChain struct {
	store    *store
	endpoint *string         // of all services; the SDK makes its client for STS before it has read this setting
	last     aws.Credentials // needs no lock: aws.CredentialsCache makes one call at a time
}

// Retrieve implements aws.CredentialsProvider. Its credentials claim to expire halfway through their remaining time, so
// that they can stay in use while a renewal fails.
func (c *credentialChain) Retrieve(context.Context) (aws.Credentials, error) {
	keys, err := c.fetch()
	switch {
	case err == nil:
		c.last = keys
	case c.last.CanExpire && !c.last.Expired():
		keys = c.last
	default:
		return keys, permanent{errors.New("get credentials: " + oneLine(err.Error()))}
	}
	wait := rereadEvery
	if keys.CanExpire {
		wait = time.Until(keys.Expires) / 2
	}
	keys.CanExpire, keys.Expires = true, time.Now().Add(wait)
	return keys, nil
}

func (c *credentialChain) fetch() (keys aws.Credentials, err error) {
	if os.Getenv("AWS_ACCESS_KEY_ID") != "" && os.Getenv("AWS_SECRET_ACCESS_KEY") == "" { // the SDK would take the next identity
		return keys, errors.New("set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	var endpointErr error
	withEndpoint := func(client *sts.Client) *sts.Client {
		return sts.New(client.Options(), func(o *sts.Options) {
			o.BaseEndpoint, endpointErr = parseEndpoint(aws.ToString(cmp.Or(o.BaseEndpoint, c.endpoint)))
		})
	}
	settings, err := loadSettings(context.Background(),
		awsconfig.WithRegion(c.store.firstRegion),
		awsconfig.WithAPIOptions([]func(*middleware.Stack) error{c.useTransport}),
		awsconfig.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, sessionName)
			if client, ok := o.Client.(*sts.Client); ok {
				o.Client = withEndpoint(client)
			}
		}),
		awsconfig.WithWebIdentityRoleCredentialOptions(func(o *stscreds.WebIdentityRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, sessionName)
			if client, ok := o.Client.(*sts.Client); ok {
				o.Client = withEndpoint(client)
			}
		}))
	if err := cmp.Or(err, endpointErr); err != nil {
		return keys, err
	}
	limit, isLastSource := lastStallLimit, aws.IsCredentialsProvider(settings.Credentials, (*ec2rolecreds.Provider)(nil))
	if isLastSource {
		limit = instanceLimit
	}
	ctx, cancel := context.WithTimeoutCause(context.Background(), limit, stallError(limit))
	defer cancel()
	keys, err = settings.Credentials.Retrieve(ctx)
	switch {
	case err == nil && !keys.HasKeys():
		return keys, errors.New("the source returned no access key or no secret key")
	case err == nil:
		return keys, nil
	case isLastSource:
		return keys, fmt.Errorf("%s (%w)", noCredentials, cmp.Or(context.Cause(ctx), err))
	case strings.Contains(err.Error(), "parse failed of process output"): // the SDK repeats the output, with its secrets
		return keys, errors.New("credential_process did not print credentials as JSON")
	}
	return keys, cmp.Or(context.Cause(ctx), err)
}

// useTransport sends a request for credentials through the transport of the store. It is a middleware, since the SDK
// refuses a foreign HTTP client when a CA bundle is set.
func (c *credentialChain) useTransport(stack *middleware.Stack) error {
	// These operations ask the agent of the container or the metadata service. A proxy would get its own machine's role.
	isLocal := stack.ID() == "GetCredentials" || stack.ID() == "GetMetadata" || stack.ID() == "getToken"
	limit := firstStallLimit
	if stack.ID() == "getToken" {
		limit = tokenLimit
	}
	handler := smithyhttp.NewClientHandlerWithOptions(smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		response, err := sendWatched(c.store.transport, r.WithContext(context.WithValue(r.Context(), directKey{}, isLocal)), limit)
		if err == nil {
			_, err = buffer(response)
		}
		return response, err
	}))
	send := func(ctx context.Context, in middleware.DeserializeInput, _ middleware.DeserializeHandler) (middleware.DeserializeOutput, middleware.Metadata, error) {
		response, metadata, err := handler.Handle(ctx, in.Request)
		return middleware.DeserializeOutput{RawResponse: response}, metadata, err
	}
	return stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("Send", send), middleware.After)
}

// directKey is the key of a context value that is true if a request must not go through a proxy.
type directKey struct{}
