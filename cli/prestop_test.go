package cli_test

import (
	"context"
	"crypto/tls"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/pki"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/server"
)

func TestPrestop_OwnCertificate(t *testing.T) {
	file := mustWrite(t, "secret", pki.NewSecret())
	secret, err := pki.OpenSecret(file, nil)
	must(t, err)
	own, _ := mustCertify(t)
	own.ClientAuth = tls.RequireAndVerifyClientCert
	addr := nobody(t)
	config := platform.With(node.Config{Dir: "data", Peer: nobody(t), Alone: true, Log: slog.New(slog.DiscardHandler)}, platform.Platform{FS: vfs.NewMem()})
	s, err := server.New(kv.Service, server.Config{Node: config, RESP: addr, Secret: secret, TLS: own})
	must(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- s.Run(ctx) }()
	_, err = s.Node(ctx)
	must(t, err)
	_, otherCA := mustCertify(t)
	for _, more := range [][]string{nil, {"--tls-ca", otherCA}, {"--username", "app", "--password-file", mustWrite(t, "password", "wrong")}} {
		got := run(t, "", append([]string{"prestop", "--addr", addr, "--secret-file", file, "--timeout", testkit.Timeout.String()}, more...)...)
		if !strings.Contains(got.out, "the cluster does not depend on it") {
			t.Errorf("%s: %+v", more, got)
		}
	}
	stop()
	must(t, <-ended)
}

func TestPrestop_NoErrorEndsTheWait(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const timeout = 40 * time.Second
		waits := func(want string, args ...string) {
			t.Helper()
			began := time.Now()
			got := run(t, "", append([]string{"prestop", "--timeout", timeout.String(), "--addr"}, args...)...)
			if got.exit == 0 || time.Since(began) < timeout || !strings.Contains(got.log, want) {
				t.Errorf("want %q after %v, got %+v after %v", want, timeout, got, time.Since(began))
			}
		}
		own, ca := mustCertify(t)
		secret := mustWrite(t, "secret", pki.NewSecret())
		stranger := mustServe(t, &fake{}, func(c *respapi.Config) { c.TLS, c.Users = own, auth.New(nil, auth.Config{Password: "other"}) })
		waits("has a certificate from your own PKI", stranger, "--secret-file", secret)
		waits("refuses the password", stranger, "--secret-file", secret, "--tls-ca", ca)
		waits("read the secret", stranger, "--secret-file", filepath.Join(t.TempDir(), "missing"))
		waits("has 2 addresses", stranger+","+stranger)
		waits("does not answer", listen(t).Addr().String())
		waits("max number of clients", mustStart(t, &wire{greeting: "-ERR max number of clients reached\r\n"}).addr)
		waits("not a valid status", mustServe(t, &fake{}, withStatus(`"OK"`)))
		if got := run(t, "", "prestop", "--timeout", "1h", "--addr", nobody(t)); !strings.Contains(got.out, "nothing has listened") {
			t.Errorf("without a node: %+v", got)
		}
		if got := run(t, "", "prestop", "--timeout", "5s", "--addr", nobody(t)); got.exit != 4 {
			t.Errorf("without a node, and with a short timeout: %+v", got)
		}
		t.Setenv("QUORATE_OUTPUT", "yaml")
		waits("QUORATE_OUTPUT", stranger)
	})
}
