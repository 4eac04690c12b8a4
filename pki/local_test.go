package pki_test

import (
	"crypto/tls"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/pki"
)

// connects reports whether a client on a host and a server on 10.0.0.1 accept each other.
func connects(t *testing.T, host string, client, server *tls.Config) bool {
	network := memnet.New()
	l, err := network.Listen("10.0.0.1:1")
	must(t, err)
	defer l.Close()
	go func() {
		if conn, err := tls.NewListener(l, server).Accept(); err == nil {
			conn.Write([]byte("hello"))
			conn.Close()
		}
	}()
	conn, err := network.Host(host+":2").Dial(t.Context(), "10.0.0.1:1")
	must(t, err)
	defer conn.Close()
	got, _ := io.ReadAll(tls.Client(conn, client))
	return string(got) == "hello"
}

func TestSecret_LocalServerTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		secret, err := open(t, pki.NewSecret())
		must(t, err)
		other, err := open(t, zeros)
		must(t, err)
		expired, _ := testkit.Certificate(t)
		time.Sleep(2 * time.Hour)
		own, ordinary := testkit.Certificate(t)
		mutual := own.Clone()
		mutual.ClientAuth = tls.RequireAnyClientCert
		chosen := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return own, nil }}
		holder, stranger, anonymous := inner.Of(secret).LocalClientTLS(), inner.Of(other).LocalClientTLS(), inner.Of(secret).LocalClientTLS()
		stranger.VerifyConnection, anonymous.GetClientCertificate = nil, nil
		for name, c := range map[string]struct {
			host           string
			client, server *tls.Config
			want           bool
		}{
			"loopback":                     {"127.0.0.1", holder, own, true},
			"the server's address":         {"10.0.0.1", holder, own, true},
			"expired":                      {"127.0.0.1", holder, expired, true},
			"client certificates required": {"127.0.0.1", holder, mutual, true},
			"another machine":              {"10.0.0.2", holder, own, false},
			"another secret":               {"127.0.0.1", stranger, own, false},
			"no proof of the secret":       {"127.0.0.1", anonymous, own, false},
			"ordinary":                     {"127.0.0.1", ordinary, own, true},
			"ordinary, with a callback":    {"127.0.0.1", ordinary, chosen, true},
			"ordinary, no certificate":     {"127.0.0.1", ordinary, mutual, false},
		} {
			if got := connects(t, c.host, c.client, inner.Of(secret).LocalServerTLS(c.server)); got != c.want {
				t.Errorf("%s: connects is %v", name, got)
			}
		}
		if connects(t, "127.0.0.1", holder, own) || connects(t, "127.0.0.1", holder, other.ServerTLS()) {
			t.Error("the client trusts a server without the secret")
		}
	})
}
