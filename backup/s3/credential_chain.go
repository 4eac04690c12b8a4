package s3

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/quorate/quorate/internal/text/textfile"
)

const (
	// instanceLimit is how long the metadata service may take. Outside EC2, its address often does not answer.
	instanceLimit = 5 * time.Second
	sessionName   = "quorate"
	noCredentials = "none are set: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or give this machine or pod a role"
)

// fetchCredentials asks the first source that is configured, in the order of AWS's SDK for Go. If that source fails,
// no later one is asked: it would be another identity. minio-go has a chain too, but it hides errors and ends with
// anonymous requests.
func (s *settings) fetchCredentials(ctx context.Context) (credentials.Value, error) {
	if isComplete(s.keys) {
		return s.keys, nil
	}
	if os.Getenv("AWS_ACCESS_KEY_ID") != "" {
		return fromVariables()
	}
	files, err := readSharedFiles()
	if err != nil {
		return credentials.Value{}, permanent{err}
	}
	c := chain{settings: s, files: files}
	name := profileName()
	switch {
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		return c.fromWebIdentity(ctx, files.profile(name))
	case hasCredentials(files.profile(name)), files.profile(name) == nil && name != "default":
		return c.fromProfile(ctx, name, nil)
	case inContainer():
		return c.fromContainer(ctx)
	}
	return c.fromInstance(ctx)
}

func fromVariables() (credentials.Value, error) {
	keys := credentials.Value{
		AccessKeyID:     os.Getenv("AWS_ACCESS_KEY_ID"),
		SecretAccessKey: os.Getenv("AWS_SECRET_ACCESS_KEY"),
		SessionToken:    os.Getenv("AWS_SESSION_TOKEN"),
	}
	if !isComplete(keys) {
		return misconfigured("set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	return keys, nil
}

func misconfigured(format string, args ...any) (credentials.Value, error) {
	return credentials.Value{}, permanent{fmt.Errorf(format, args...)}
}

func hasCredentials(profile map[string]string) bool {
	return cmp.Or(profile["aws_access_key_id"], profile["role_arn"], profile["credential_process"],
		profile["sso_session"], profile["sso_start_url"]) != ""
}

func inContainer() bool {
	return cmp.Or(os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"), os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")) != ""
}

// chain has the sources of credentials that need the shared files or the network.
type chain struct {
	settings *settings
	files    sharedFiles
}

// fromProfile returns the credentials of a profile. via are the profiles that led to it by source_profile.
func (c chain) fromProfile(ctx context.Context, name string, via []string) (credentials.Value, error) {
	profile := c.files.profile(name)
	keys := credentials.Value{
		AccessKeyID:     profile["aws_access_key_id"],
		SecretAccessKey: profile["aws_secret_access_key"],
		SessionToken:    profile["aws_session_token"],
	}
	switch {
	case profile == nil:
		return misconfigured("the shared config and credentials files have no profile %q", name)
	case isComplete(keys) && (len(via) > 0 || profile["role_arn"] == ""):
		return keys, nil
	case slices.Contains(via, name):
		return misconfigured("source_profile leads back to profile %q", name)
	case profile["role_arn"] != "" && profile["web_identity_token_file"] != "":
		return c.fromWebIdentity(ctx, profile)
	case profile["role_arn"] != "":
		return c.assumeRole(ctx, name, via)
	case profile["sso_session"] != "" || profile["sso_start_url"] != "":
		return c.retrieve(ctx, "single sign-on", &credentials.FileAWSCredentials{Profile: name})
	case profile["credential_process"] != "":
		return fromProcess(ctx, profile["credential_process"])
	}
	return misconfigured("profile %q needs both aws_access_key_id and aws_secret_access_key", name)
}

// assumeRole returns the credentials of the role of a profile.
func (c chain) assumeRole(ctx context.Context, name string, via []string) (source credentials.Value, err error) {
	profile := c.files.profile(name)
	switch from := profile["credential_source"]; {
	case profile["mfa_serial"] != "":
		return misconfigured("profile %q needs an MFA code: set the variables that `aws configure export-credentials --format env` prints", name)
	case profile["source_profile"] != "":
		source, err = c.fromProfile(ctx, profile["source_profile"], append(via, name))
	case from == "Environment":
		source, err = fromVariables()
	case from == "EcsContainer" && inContainer():
		source, err = c.fromContainer(ctx)
	case from == "Ec2InstanceMetadata" && inContainer(): // minio-go would take the role of the container
		return misconfigured("profile %q needs the role of the instance: unset AWS_CONTAINER_CREDENTIALS_RELATIVE_URI and _FULL_URI", name)
	case from == "Ec2InstanceMetadata":
		source, err = c.fromInstance(ctx)
	default:
		return misconfigured("profile %q has a role_arn, but no source_profile, web_identity_token_file or usable credential_source", name)
	}
	if err != nil {
		return credentials.Value{}, err
	}
	endpoint, err := resolveSTS(c.settings.sts, c.settings.region)
	if err != nil {
		return misconfigured("assume role: %w", err)
	}
	seconds, _ := strconv.Atoi(profile["duration_seconds"]) // minio-go asks for an hour at least
	return c.retrieve(ctx, "assume role "+profile["role_arn"], &credentials.STSAssumeRole{
		STSEndpoint: endpoint,
		Options: credentials.STSAssumeRoleOptions{
			AccessKey:       source.AccessKeyID,
			SecretKey:       source.SecretAccessKey,
			SessionToken:    source.SessionToken,
			Location:        c.settings.region,
			DurationSeconds: seconds,
			RoleARN:         profile["role_arn"],
			RoleSessionName: cmp.Or(profile["role_session_name"], sessionName),
			ExternalID:      profile["external_id"],
		},
	})
}

// The next three sources are one type in minio-go. It reads the variables of each source itself, in this order.

func (c chain) fromWebIdentity(ctx context.Context, profile map[string]string) (credentials.Value, error) {
	endpoint, err := resolveSTS(c.settings.sts, c.settings.region)
	if err != nil {
		return misconfigured("web identity: %w", err)
	}
	if err := checkTokenSize(cmp.Or(os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"), profile["web_identity_token_file"])); err != nil {
		return misconfigured("web identity: %w", err)
	}
	provider := &credentials.IAM{Endpoint: endpoint}
	provider.EKSIdentity.TokenFile = profile["web_identity_token_file"]
	provider.EKSIdentity.RoleARN = profile["role_arn"]
	provider.EKSIdentity.RoleSessionName = cmp.Or(profile["role_session_name"], sessionName)
	return c.retrieve(ctx, "web identity", provider)
}

func (c chain) fromContainer(ctx context.Context) (credentials.Value, error) {
	if err := checkTokenSize(os.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")); err != nil {
		return misconfigured("role of the container: %w", err)
	}
	provider := &credentials.IAM{}
	if os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") == "" {
		provider.Endpoint = os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")
		if !mayGetToken(provider.Endpoint) { // minio-go would send a token from a file to any host
			return misconfigured("AWS_CONTAINER_CREDENTIALS_FULL_URI must be https, or have a loopback address or the address of the ECS or EKS agent")
		}
	}
	return c.retrieve(withoutProxy(ctx), "role of the container", provider)
}

// checkTokenSize refuses a token file over the limit. minio-go reads the file itself, whatever its size, and reports
// all other errors. So a pipe, which can be read only once, is not checked.
func checkTokenSize(file string) error {
	if info, err := os.Stat(file); err != nil || info.Mode()&os.ModeNamedPipe != 0 {
		return nil
	}
	if _, err := textfile.ReadBytes(file, textfile.SettingsBytesMax); errors.Is(err, textfile.ErrTooLarge) {
		return err
	}
	return nil
}

// mayGetToken reports whether the token of a container may be sent to a URL, by the rule of AWS.
func mayGetToken(endpoint string) bool {
	u, err := url.Parse(endpoint)
	if err != nil {
		return false
	}
	return u.Scheme == "https" || net.ParseIP(u.Hostname()).IsLoopback() ||
		slices.Contains([]string{"localhost", "169.254.170.2", "169.254.170.23", "fd00:ec2::23"}, u.Hostname())
}

func (c chain) fromInstance(ctx context.Context) (credentials.Value, error) {
	if strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		return misconfigured("%s (AWS_EC2_METADATA_DISABLED is true)", noCredentials)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, instanceLimit, stallError(instanceLimit))
	defer cancel()
	endpoint := cmp.Or(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), c.files.profile(profileName())["ec2_metadata_service_endpoint"])
	keys, err := c.retrieve(withoutProxy(ctx), "role of the instance", &credentials.IAM{Endpoint: strings.TrimRight(endpoint, "/")})
	if _, unreachable := errors.AsType[*url.Error](err); unreachable || err != nil && ctx.Err() != nil {
		return misconfigured("%s (%w)", noCredentials, err)
	}
	if err != nil { // the service exists, and may only be busy
		return keys, fmt.Errorf("%s (%w)", noCredentials, err)
	}
	return keys, nil
}

// retrieve asks a provider of minio-go.
func (c chain) retrieve(ctx context.Context, source string, provider credentials.Provider) (credentials.Value, error) {
	keys, err := provider.RetrieveWithCredContext(&credentials.CredContext{Context: ctx, Client: &http.Client{
		Transport:     c,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}})
	if err != nil {
		return keys, fmt.Errorf("%s: %w", source, cmp.Or(context.Cause(ctx), err))
	}
	return keys, nil
}

// RoundTrip makes the requests of the providers.
func (c chain) RoundTrip(r *http.Request) (*http.Response, error) {
	if token := r.Header.Get("Authorization"); token != "" { // minio-go keeps the newline at the end of a token file
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", strings.TrimSpace(token))
	}
	response, err := c.settings.transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	_, err = buffer(response)
	if err != nil {
		return nil, err
	}
	return response, nil
}

var (
	commandWord = regexp.MustCompile(`("[^"]*"|'[^']*'|\S)+`)
	quoted      = regexp.MustCompile(`"([^"]*)"|'([^']*)'`)
)

// fromProcess runs the credential_process of a profile. minio-go would run it without quoting and without a time limit.
func fromProcess(ctx context.Context, command string) (credentials.Value, error) {
	words := commandWord.FindAllString(command, -1)
	for i, word := range words {
		words[i] = quoted.ReplaceAllString(word, "$1$2")
	}
	process := exec.CommandContext(ctx, words[0], words[1:]...)
	process.WaitDelay = 5 * time.Second // a child may keep the output open
	output, err := process.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", cmp.Or(context.Cause(ctx), err), oneLine(string(exit.Stderr)))
	}
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return misconfigured("credential_process %s: %w", words[0], err)
	}
	var keys credentials.Value // its fields have the names of the format
	if json.Unmarshal(output, &keys) != nil {
		return misconfigured("credential_process %s did not print credentials as JSON", words[0])
	}
	return keys, nil
}
