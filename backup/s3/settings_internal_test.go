//go:build long

package s3

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/quorate/quorate/backup"
)

const configFile = `# a comment
[default]
region = eu-north-1 ; a comment
[profile  own ] # a comment
endpoint_url = http://own
[profile services]
endpoint_url = http://own
services = local
s3 =
  addressing_style = virtual
  region = nested
region = garage
[services local]
dynamodb =
  endpoint_url = http://other
s3 =
  endpoint_url = http://local:9000
[profile paths]
s3 =
	addressing_style = path
`

func TestOpen_RegionAndEndpoint(t *testing.T) {
	file := "AWS_CONFIG_FILE=" + writeFile(t, strings.ReplaceAll(configFile, "\n", "\r\n"))
	for _, c := range []struct {
		variables []string
		config    Config
		want      string
	}{
		{want: "us-east-1 bkt.s3.us-east-1.amazonaws.com/p/a"},
		{variables: []string{file}, want: "eu-north-1 bkt.s3.eu-north-1.amazonaws.com/p/a"},
		{variables: []string{file, "AWS_DEFAULT_REGION=eu-central-1"}, want: "eu-central-1 bkt.s3.eu-central-1.amazonaws.com/p/a"},
		{variables: []string{"AWS_REGION=xx-new-1", "AWS_DEFAULT_REGION=b"}, want: "xx-new-1 bkt.s3.xx-new-1.amazonaws.com/p/a"},
		{variables: []string{"AWS_REGION=cn-north-1"}, want: "cn-north-1 bkt.s3.cn-north-1.amazonaws.com.cn/p/a"},
		{variables: []string{file, "AWS_PROFILE=paths"}, want: "us-east-1 s3.us-east-1.amazonaws.com/bkt/p/a"},
		{variables: []string{file, "AWS_PROFILE=own"}, want: "us-east-1 own/bkt/p/a"},
		{variables: []string{file, "AWS_PROFILE=services"}, want: "garage bkt.local:9000/p/a"},
		{variables: []string{file, "AWS_PROFILE=own", "AWS_ENDPOINT_URL=all:9000"}, want: "us-east-1 all:9000/bkt/p/a"},
		{variables: []string{"AWS_ENDPOINT_URL=all", "AWS_ENDPOINT_URL_S3=http://[::1]:9000/"}, want: "us-east-1 [::1]:9000/bkt/p/a"},
		{variables: []string{"AWS_ENDPOINT_URL=https://u:p@gateway/storage/v1/s3/"}, want: "us-east-1 gateway/storage/v1/s3/bkt/p/a"},
		{variables: []string{"AWS_ENDPOINT_URL=https://s3.dualstack.eu-west-1.amazonaws.com"}, want: "us-east-1 s3.dualstack.eu-west-1.amazonaws.com/bkt/p/a"},
		{variables: []string{"AWS_ENDPOINT_URL=minio:9000", "AWS_REGION=dc_1"}, want: "dc_1 minio:9000/bkt/p/a"},
		{variables: []string{"AWS_ENDPOINT_URL_S3=a", "AWS_REGION=b"}, config: Config{Endpoint: "http://set", Region: "auto"}, want: "auto set/bkt/p/a"},
	} {
		t.Run("", func(t *testing.T) {
			withMock(t, func(t *testing.T, m *mock) {
				setenv(t, c.variables...)
				must(t, m.storeAt("s3://bkt/p", c.config).Delete(t.Context(), "a"))
				r := m.last()
				if _, region := signedBy(r); region+" "+r.Host+r.URL.Path != c.want {
					t.Errorf("%v: signed for %s at %s%s; want %s", c.variables, region, r.Host, r.URL.Path, c.want)
				}
			})
		})
	}
}

func TestOpen_SchemeAndBucket(t *testing.T) {
	for _, c := range []struct{ endpoint, bucket, want string }{
		{"host", "bkt", "https://host/bkt/a"},
		{"host", "b--usw2-az1--x-s3", "https://b--usw2-az1--x-s3.host/a"}, // a directory bucket has no path style
		{"", "a.b", "https://s3.us-east-1.amazonaws.com/a.b/a"},
		{"", "Old_", "https://s3.us-east-1.amazonaws.com/Old_/a"},
	} {
		setenv(t, "AWS_ENDPOINT_URL="+c.endpoint)
		var got string
		s, err := New("s3://"+c.bucket, Config{AccessKeyID: "key", SecretAccessKey: "secret", Transport: recorder{&got}})
		must(t, err)
		must(t, s.Delete(t.Context(), "a"))
		if got != c.want {
			t.Errorf("%s; want %s", got, c.want)
		}
	}
}

// recorder is a transport that keeps the URL, and sends nothing.
type recorder struct{ url *string }

func (r recorder) RoundTrip(request *http.Request) (*http.Response, error) {
	*r.url = request.URL.String()
	return httptest.NewRecorder().Result(), nil
}

func TestOpen_BadSettings(t *testing.T) {
	for want, variables := range map[string][]string{
		"must be a URL":       {"AWS_ENDPOINT_URL=ftp://ann:sesame@host"},
		"AWS_ENDPOINT_URL":    {"AWS_ENDPOINT_URL=http://ann:sesame@host:port"},
		"name of a region":    {"AWS_ENDPOINT_URL=", "AWS_REGION=example.com/"},
		"read AWS_CA_BUNDLE":  {"AWS_CA_BUNDLE=missing"},
		"no certificate":      {"AWS_CA_BUNDLE=" + writeFile(t, "text")},
		"settings for AWS":    {"AWS_CONFIG_FILE=" + t.TempDir()},
		"profile, missing":    {"AWS_PROFILE=missing"},
		"partial credentials": {"AWS_SHARED_CREDENTIALS_FILE=" + writeFile(t, "[default]\naws_access_key_id = half")},
		// The SDK would ignore these settings.
		"move endpoint_url": {
			"AWS_ENDPOINT_URL=", "AWS_CONFIG_FILE=" + writeFile(t, "[default]\nregion = a"),
			"AWS_SHARED_CREDENTIALS_FILE=" + writeFile(t, "[default]\nendpoint_url = http://127.0.0.1:1"),
		},
		"move services":             {"AWS_ENDPOINT_URL=", "AWS_SHARED_CREDENTIALS_FILE=" + writeFile(t, "[default]\nservices = local")},
		"save it as UTF-8":          {"AWS_CONFIG_FILE=" + writeFile(t, "\xff\xfe[\x00d\x00")},
		"without a byte order mark": {"AWS_SHARED_CREDENTIALS_FILE=" + writeFile(t, "\ufeff[default]")},
	} {
		t.Run(want, func(t *testing.T) {
			setenv(t, variables...)
			_, err := Open("s3://bkt")
			wantError(t, err, want)
			if strings.Contains(err.Error(), "sesame") {
				t.Error(err)
			}
		})
	}
	_, err := New("s3://bkt", Config{AccessKeyID: "half"})
	wantError(t, err, "Config.SecretAccessKey")
}

func TestOpen_RefusesAnEmptyEndpointBesideServices(t *testing.T) {
	setenv(t, "AWS_CONFIG_FILE="+writeFile(t, configFile), "AWS_PROFILE=services")
	t.Setenv("AWS_ENDPOINT_URL", "")
	_, err := Open("s3://bkt")
	wantError(t, err, "unset the empty AWS_ENDPOINT_URL")
}

func TestOpen_RefusesAPipe(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("it names a pipe as a shell does on Linux")
	}
	from, to, err := os.Pipe()
	must(t, err)
	defer from.Close()
	must(t, to.Close())
	setenv(t, fmt.Sprint("AWS_CONFIG_FILE=/proc/self/fd/", from.Fd()))
	_, err = Open("s3://bkt")
	wantError(t, err, "cannot be a pipe")
}

// onLoopback returns a store with real sockets, which refuses all addresses but loopback unless config has a transport.
func onLoopback(t *testing.T, location string, config Config) backup.Store {
	s, err := New(location, config)
	must(t, err)
	if config.Transport != nil {
		return s
	}
	transport := s.(*store).transport.(*http.Transport)
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if to, err := netip.ParseAddrPort(addr); err != nil || !to.Addr().IsLoopback() {
			return nil, fmt.Errorf("a test must not connect to %s", addr)
		}
		return dial(ctx, network, addr)
	}
	t.Cleanup(transport.CloseIdleConnections)
	return s
}

func TestOpen_CABundle(t *testing.T) {
	server := httptest.NewUnstartedServer(reply("<ListBucketResult/>"))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	config := Config{Endpoint: server.URL, AccessKeyID: "key", SecretAccessKey: "secret"}
	_, err := onLoopback(t, "s3://bkt", config).List(t.Context(), "")
	wantError(t, err, "certificate")
	t.Setenv("AWS_CA_BUNDLE", writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))))
	_, err = onLoopback(t, "s3://bkt", config).List(t.Context(), "")
	must(t, err)
	setenv(t, "AWS_CONFIG_FILE="+writeFile(t, "[default]\nca_bundle = "+os.Getenv("AWS_CA_BUNDLE")), "AWS_CA_BUNDLE=")
	_, err = onLoopback(t, "s3://bkt", config).List(t.Context(), "")
	must(t, err)
	config.Transport = server.Client().Transport // it replaces the bundle
	s, err := New("s3://bkt", config)
	must(t, err)
	_, err = s.List(t.Context(), "")
	must(t, err)
}

// Package net/http reads the proxy variables once, so TestMain sets them.
func TestProxy_IsNotForTheRolesOfThisMachine(t *testing.T) {
	for _, source := range []string{withTask, withInstance} {
		withMock(t, func(t *testing.T, m *mock) {
			setenv(t, source, noKey, "AWS_ENDPOINT_URL=http://server")
			m.fail("credentials", always, issue)
			s := m.store()
			s.(*store).transport.(*http.Transport).Proxy = func(r *http.Request) (*url.URL, error) { // the mock is also the proxy
				r = r.Clone(r.Context())
				r.URL.Host = "server" // net/http has no proxy for loopback
				return proxyFor(r)
			}
			must(t, s.Delete(t.Context(), "a"))
			for _, r := range m.requests {
				if proxied := r.URL.IsAbs(); proxied != (kindOf(r) == "delete") {
					t.Errorf("%s%s: through the proxy: %v", r.Host, r.URL.Path, proxied)
				}
			}
		})
	}
}

func TestStore_AdvisesVirtualHostsIfPathsAreRefused(t *testing.T) {
	for _, code := range []string{"SecondLevelDomainForbidden", "PathStyleDomainForbidden", "VirtualHostDomainRequired"} {
		withMock(t, func(t *testing.T, m *mock) {
			m.fail("list", always, refuse(403, code))
			_, err := m.storeAt("s3://bkt/p", Config{Endpoint: "http://oss"}).List(t.Context(), "")
			wantError(t, err, code, "addressing_style = virtual")
		})
	}
}
