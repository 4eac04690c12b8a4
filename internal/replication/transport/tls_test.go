package transport_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/pki"
)

// openSecret returns a secret, and a function that replaces the lines of its file.
func openSecret(t testing.TB, line string) (*pki.Secret, func(...string)) {
	file := filepath.Join(t.TempDir(), "secret")
	write := func(lines ...string) {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(line)
	secret, err := pki.OpenSecret(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	return secret, write
}

// impostor shows one certificate and trusts all others.
type impostor struct{ cert *tls.Certificate }

func (i impostor) PeerCertificate(string) (*tls.Certificate, error) { return i.cert, nil }
func (impostor) VerifyPeer([]*x509.Certificate) (string, error)     { return "", nil }

func TestTLS_RefusesStrangers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, _ := openSecret(t, pki.NewSecret())
		theirs, _ := openSecret(t, pki.NewSecret())
		id := transport.NewNodeID()
		otherSecret, _ := theirs.PeerCertificate(string(id))
		otherID, _ := ours.PeerCertificate(string(transport.NewNodeID()))
		ofAPI, _ := ours.ServerTLS().GetCertificate(nil)
		for name, shown := range map[string]pki.Peers{
			"a member": ours, "no TLS": nil, "another secret": impostor{otherSecret}, "another id": impostor{otherID}, "an API server": impostor{ofAPI},
		} {
			for _, class := range []transport.Class{transport.Log, transport.Probe} {
				w := newWorld()
				w.tls = ours
				a := w.mustStart(t, "a", echoes(class))
				w.tls = shown
				b := w.mustStartAs(t, transport.Member{ID: id, Addr: "b"}, echoes(class))
				_, in := b.Call(t.Context(), a.member, class, echo, nil)
				_, out := a.Call(t.Context(), b.member, class, echo, nil)
				if member := name == "a member"; (in == nil) != member || (out == nil) != member || (a.Stats().BytesIn > 0) != member {
					t.Errorf("%s on %s: from it: %v; to it: %v; %+v", name, class, in, out, a.Stats())
				}
			}
		}
	})
}

// FuzzTLS_WithoutSecret sends bytes in the clear, and over TLS without a certificate.
func FuzzTLS_WithoutSecret(f *testing.F) {
	cluster := transport.ClusterID{1}
	f.Add(transport.Hello(transport.Log, 1, cluster, stranger(), ""))
	f.Add(transport.Hello(transport.Probe, 1, transport.ClusterID{}, stranger(), ""))
	f.Add([]byte("\x16\x03\x01\x00\x04\x01\x00\x00\x00"))
	secret, _ := openSecret(f, pki.NewSecret())
	f.Fuzz(func(t *testing.T, data []byte) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			w.tls, w.cluster = secret, cluster
			a := w.mustStart(t, "a")
			for _, secure := range []bool{false, true} {
				conn := w.mustDial(t, a)
				if secure {
					conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
				}
				conn.Write(data)
				if answer, _ := io.ReadAll(conn); bytes.Contains(answer, []byte("QRT1")) || a.Stats().BytesIn > 0 {
					t.Errorf("answered %q; %+v", answer, a.Stats())
				}
			}
		})
	})
}

func TestTLS_AlsoPlain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		plain := w.mustStart(t, "plain", echoes(transport.Calls))
		w.tls, _ = openSecret(t, pki.NewSecret())
		strict := w.mustStart(t, "strict", echoes(transport.Calls))
		w.alsoPlain = true
		both := w.mustStart(t, "both", echoes(transport.Calls))
		for _, other := range []*node{plain, strict} {
			mustEcho(t, both, other, transport.Calls)
			mustEcho(t, other, both, transport.Calls)
		}
	})
}

// TestTLS_Rotation replaces the secret while calls are always outstanding. None fails, and a node with the
// old secret loses the connection that it has.
func TestTLS_Rotation(t *testing.T) {
	for _, step := range []time.Duration{0, 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			w, old, next := newWorld(), pki.NewSecret(), pki.NewSecret()
			secret, writeA := openSecret(t, old)
			w.tls = secret
			a := w.mustStart(t, "a")
			secret, writeB := openSecret(t, old)
			w.tls = secret
			b := w.mustStart(t, "b", func(p *transport.Transport) {
				p.Handle(transport.Calls, echo, func(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
					time.AfterFunc(2700*time.Millisecond, func() { reply(body, nil) })
				})
			})
			w.tls, _ = openSecret(t, old)
			thief := w.mustStart(t, "thief")
			mustEcho(t, thief, b, transport.Calls)
			go func() {
				time.Sleep(time.Second)
				for _, lines := range [][]string{{old, next}, {next, old}, {next}} {
					writeA(lines...)
					time.Sleep(step)
					writeB(lines...)
					time.Sleep(step)
				}
			}()
			for range 15 {
				mustEcho(t, a, b, transport.Calls)
			}
			if _, err := thief.Call(t.Context(), b.member, transport.Calls, echo, nil); err == nil {
				t.Error("the old secret still works")
			}
		})
	}
}

func TestTransport_Call_OnlyOneSideHasTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		plain := w.mustStart(t, "plain")
		w.tls, _ = openSecret(t, pki.NewSecret())
		secure := w.mustStart(t, "secure")
		for _, c := range []struct {
			from     *node
			to, want string
		}{
			{plain, "secure", "does it have a secret"},
			{secure, "plain", "does it have the secret"},
		} {
			_, err := c.from.Call(t.Context(), transport.Member{Addr: c.to}, transport.Probe, echo, nil)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s calls %s: %v, want %q", c.from.member.Addr, c.to, err, c.want)
			}
		}
	})
}
