package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/smithy-go/logging"

	"github.com/quorate/quorate/internal/text/textfile"
)

// settings are what the variables and the profile say.
type settings struct {
	aws.Config
	roots *x509.CertPool // the system's certificates and the CA bundle
	style string         // "virtual" or "path", if the profile says where the name of the bucket belongs
}

// loadSettings lets the SDK read the variables and the profile.
func loadSettings(ctx context.Context, options ...func(*awsconfig.LoadOptions) error) (s settings, err error) {
	files := []string{
		cmp.Or(os.Getenv("AWS_CONFIG_FILE"), awsconfig.DefaultSharedConfigFilename()),
		cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), awsconfig.DefaultSharedCredentialsFilename()),
	}
	var endpoint, services string // of the last file
	for _, file := range files {
		text, err := readSharedFile(file)
		if err != nil {
			return s, err
		}
		// The AWS command line reads addressing_style, but the SDK does not.
		s.style = cmp.Or(profileSetting(text, "addressing_style"), s.style)
		endpoint, services = profileSetting(text, "endpoint_url"), profileSetting(text, "services")
		if value, isSet := os.LookupEnv("AWS_ENDPOINT_URL"); services != "" && isSet && value == "" {
			return s, fmt.Errorf("unset the empty AWS_ENDPOINT_URL: it hides the services in %s", file)
		}
	}
	if services != "" { // the SDK may drop it, and would send the backups to Amazon
		return s, fmt.Errorf("move services from %s to %s", files[1], files[0])
	}
	if file := os.Getenv("AWS_CA_BUNDLE"); file != "" {
		pem, err := textfile.ReadBytes(file, textfile.PEMBytesMax)
		if err == nil {
			pem, err = textfile.DecodePEM(pem)
		}
		if err != nil {
			return s, fmt.Errorf("read AWS_CA_BUNDLE: %w", err)
		}
		options = append(options, awsconfig.WithCustomCABundle(bytes.NewReader(pem)))
	}
	if s.roots, err = x509.SystemCertPool(); err != nil {
		s.roots = x509.NewCertPool()
	}
	s.Config, err = awsconfig.LoadDefaultConfig(ctx, append(options,
		awsconfig.WithSharedConfigFiles(files[:1]),
		awsconfig.WithSharedCredentialsFiles(files[1:]),
		awsconfig.WithDefaultRegion("us-east-1"),
		awsconfig.WithDefaultsMode(aws.DefaultsModeStandard), // the mode "auto" would ask the metadata service
		awsconfig.WithLogger(logging.Nop{}),
		// The SDK adds the CA bundle to the pool of this client. The client itself must send nothing.
		awsconfig.WithHTTPClient(awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
			t.TLSClientConfig.RootCAs = s.roots
			t.Proxy = func(*http.Request) (*url.URL, error) {
				return nil, errors.New("the request bypasses the transport of the store")
			}
		})),
	)...)
	// If both files have the profile, the SDK drops the endpoint of the credentials file, and would send the backups to Amazon.
	if err == nil && endpoint != "" && endpoint != aws.ToString(s.BaseEndpoint) && os.Getenv("AWS_ENDPOINT_URL") == "" {
		return s, fmt.Errorf("move endpoint_url from %s to %s", files[1], files[0])
	}
	return s, err
}

// readSharedFile returns the text of ~/.aws/config or ~/.aws/credentials. It refuses a file that the SDK would skip in
// silence, since the backups would then go to another server or use another identity. A service often cannot read the
// home directory, so the default files may be unreadable.
func readSharedFile(file string) (string, error) {
	if info, err := os.Stat(file); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
		return "", fmt.Errorf("read %s: it is read more than once, so it cannot be a pipe", file)
	}
	text, err := textfile.ReadBytes(file, textfile.SettingsBytesMax)
	named := file == os.Getenv("AWS_CONFIG_FILE") || file == os.Getenv("AWS_SHARED_CREDENTIALS_FILE")
	switch {
	case errors.Is(err, textfile.ErrTooLarge), err != nil && named && !errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("read the settings for AWS: %w", err)
	case bytes.HasPrefix(text, []byte("\ufeff")) || bytes.Contains(text, []byte{0}):
		return "", fmt.Errorf("read %s: save it as UTF-8 without a byte order mark", file)
	}
	return string(text), nil
}

var (
	profileLine = regexp.MustCompile(`^\s*\[\s*(?:profile\s+)?(.*?)\s*\]`)
	settingLine = regexp.MustCompile(`^\s*(\w+)\s*=\s*(\S+)`)
)

// profileSetting returns a setting of the selected profile, whether it is nested or not.
func profileSetting(text, name string) (value string) {
	section, profile := "", cmp.Or(os.Getenv("AWS_PROFILE"), os.Getenv("AWS_DEFAULT_PROFILE"), "default")
	for line := range strings.Lines(text) {
		if match := profileLine.FindStringSubmatch(line); match != nil {
			section = match[1]
		} else if match := settingLine.FindStringSubmatch(line); match != nil && section == profile && strings.EqualFold(match[1], name) {
			value = match[2]
		}
	}
	return value
}

// parseEndpoint accepts [SCHEME://]HOST[:PORT][/PATH], and returns nil for Amazon's endpoint. Its error does not repeat
// the text, which may hold a password.
func parseEndpoint(text string) (*string, error) {
	if text == "" {
		return nil, nil
	}
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.RawQuery != "" {
		return nil, errors.New("the endpoint (AWS_ENDPOINT_URL) must be a URL such as https://s3.example.com:9000")
	}
	return new(u.Scheme + "://" + u.Host + strings.TrimRight(u.EscapedPath(), "/")), nil
}
