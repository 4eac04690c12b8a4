package client_test

import (
	"crypto/tls"
	"net"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

// serveRedis serves the Redis API on a listener: that of kv, unless config has an executor.
func serveRedis(t *testing.T, l net.Listener, config respapi.Config) {
	t.Helper()
	if config.Executor == nil {
		config.Executor = newReplyCache(inmem.New(kv.Service))
	}
	testkit.Serve(t, respapi.New(config), l)
}

// This runs on virtual time, as a client without trust retries until its deadline: even on a slow
// machine the first handshake ends before.
func TestClient_RedisServer_PasswordAndTLS(t *testing.T) {
	server, trusting := testkit.Certificate(t)
	for name, c := range map[string]struct {
		server respapi.Config
		client client.Config
		want   string // in the error
	}{
		"plain":             {respapi.Config{}, client.Config{}, ""},
		"password":          {respapi.Config{Users: auth.New(nil, auth.Config{Password: "secret"})}, client.Config{Password: "secret"}, ""},
		"no password":       {respapi.Config{Users: auth.New(nil, auth.Config{Password: "secret"})}, client.Config{}, "NOAUTH"},
		"wrong password":    {respapi.Config{Users: auth.New(nil, auth.Config{Password: "secret"})}, client.Config{Password: "wrong"}, "WRONGPASS"},
		"TLS":               {respapi.Config{TLS: server}, client.Config{TLS: trusting}, ""},
		"TLS and password":  {respapi.Config{TLS: server, Users: auth.New(nil, auth.Config{Password: "secret"})}, client.Config{TLS: trusting, Password: "secret"}, ""},
		"TLS without trust": {respapi.Config{TLS: server}, client.Config{TLS: &tls.Config{}}, "certificate"},
		"one with TLS":      {respapi.Config{TLS: server}, client.Config{}, "requires TLS"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				const addr = "127.0.0.1:7301" // the certificate is for this host
				network := memnet.New()
				l, err := network.Listen(addr)
				if err != nil {
					t.Fatal(err)
				}
				serveRedis(t, l, c.server)
				c.client.Addrs, c.client.Dial = []string{addr}, network.Host("c").Dial
				made := mustOpen(t, c.client)
				defer mustClose(t, made)
				n, err := inc(t.Context(), made, "k")
				switch {
				case c.want == "" && (err != nil || n != 1):
					t.Errorf("inc is %d, %v", n, err)
				case c.want != "" && (err == nil || quorate.OutcomeUnknown(err) || !strings.Contains(err.Error(), c.want)):
					t.Errorf("error %v, want one with %q", err, c.want)
				}
			})
		})
	}
}

func TestClient_RedisServer_LargestCalls(t *testing.T) {
	testkit.Long(t)
	l := testkit.Listen(t)
	serveRedis(t, l, respapi.Config{Users: auth.New(nil, auth.Config{Password: "secret"}), Timeout: testkit.Timeout})
	c := mustOpen(t, client.Config{Addrs: []string{l.Addr().String()}, Password: "secret", Timeout: testkit.Timeout})
	defer mustClose(t, c)
	value := values.Bytes(strings.Repeat("v", quorate.ArgsBytesMax-100))
	var calls []quorate.Call
	for range 3 {
		calls = append(calls, mustCall(t, kv.Put{Key: "k", Value: value}), mustCall(t, kv.Get{Key: "k"}))
	}
	for i, r := range c.Execute(t.Context(), calls) {
		if r.Err != nil || !r.Value.Equal(value) {
			t.Errorf("reply %d: %v", i, r.Err)
		}
	}
	many := make([]quorate.Call, 20_000)
	for i := range many {
		many[i] = mustCall(t, kv.Inc{Key: "n"})
	}
	for i, r := range c.Execute(t.Context(), many) {
		if r.Err != nil || r.Value.Int() != int64(i)+1 {
			t.Fatalf("reply %d: %+v", i, r)
		}
	}
}
