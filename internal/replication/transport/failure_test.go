package transport_test

import (
	"context"
	"crypto/x509"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/pki"
)

// distrustful has a valid certificate, and refuses all others as a node does whose CA has expired.
type distrustful struct{ pki.Peers }

func (distrustful) VerifyPeer([]*x509.Certificate) (string, error) {
	return "", x509.CertificateInvalidError{Reason: x509.Expired}
}

func failureOf(ctx context.Context, from *transport.Transport, to transport.Member) (transport.Failure, error) {
	_, err := from.Call(ctx, to, transport.Control, echo, nil)
	class, _ := transport.FailureOf(err)
	return class, err
}

func TestFailureOf_WrongCredentials_InEitherDirection(t *testing.T) {
	secret, _ := openSecret(t, pki.NewSecret())
	other, _ := openSecret(t, pki.NewSecret())
	for name, wrong := range map[string]pki.Peers{"another secret": other, "no TLS": nil, "an expired CA": distrustful{secret}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld()
				w.tls = secret
				a := w.mustStart(t, "a")
				w.tls = wrong
				b := w.mustStart(t, "b")
				for from, to := range map[*node]*node{a: b, b: a} {
					if class, err := failureOf(t.Context(), from.Transport, to.member); class != transport.Rejected || !transport.IsAlive(to.member.ID, err) {
						t.Errorf("%s calls %s: %s: %v", from.member.Addr, to.member.Addr, class, err)
					}
				}
			})
		})
	}
}

func TestFailureOf_RejectionOnASlowLink_ReachesImpatientCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a := w.mustStart(t, "a")
		w.tls, _ = openSecret(t, pki.NewSecret())
		b := w.mustStart(t, "b")
		w.network.Delay("a", "b", func() time.Duration { return 400 * time.Millisecond })
		failureOf(t.Context(), a.Transport, b.member)
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		if class, err := failureOf(ctx, a.Transport, b.member); class != transport.Rejected {
			t.Errorf("%s: %v", class, err)
		}
	})
}

// A proxy accepts connections for a node that is lost.
func TestFailureOf_HangUp_IsNoRejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		l, err := w.network.Listen("proxy")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				conn.Close()
			}
		}()
		plain := w.mustStart(t, "plain")
		w.tls, _ = openSecret(t, pki.NewSecret())
		for _, from := range []*node{plain, w.mustStart(t, "secure")} {
			if class, err := failureOf(t.Context(), from.Transport, transport.Member{Addr: "proxy"}); class != transport.Silent {
				t.Errorf("%s: %s: %v", from.member.Addr, class, err)
			}
		}
	})
}

// withNames returns a transport that looks up host names.
func (w *world) withNames(t *testing.T, names *memnet.Names) *transport.Transport {
	self := transport.Member{ID: transport.NewNodeID()}
	port := transport.New(transport.Config{
		Lookup: names.Lookup, Dial: w.network.Host("dialer").Dial, Group: 1,
		Self: func() (transport.ClusterID, transport.Member) { return w.cluster, self },
	})
	t.Cleanup(func() { port.Close() })
	return port
}

func TestFailureOf_PendingOrFailedLookup_IsUnresolved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, delay := range []time.Duration{0, time.Minute} {
			var names memnet.Names
			names.Fail(delay, false)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if class, err := failureOf(ctx, newWorld().withNames(t, &names), transport.Member{Addr: "db:1"}); class != transport.Unresolved {
				t.Errorf("after a delay of %v: %s: %v", delay, class, err)
			}
		}
	})
}

func TestProbe_LeavesAStaleAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, names := newWorld(), new(memnet.Names)
		for _, addr := range []string{"old:1", "new:1"} {
			w.mustStart(t, addr, func(p *transport.Transport) {
				p.Handle(transport.Probe, whoami, func(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
					reply([]byte(addr), nil)
				})
			})
		}
		port, to := w.withNames(t, names), transport.Member{Addr: "db:1"}
		names.Set("db", "old")
		port.Knock(t.Context(), to)
		names.Fail(0, true)
		check := func(want string) {
			t.Helper()
			if got, err := port.Call(t.Context(), to, transport.Probe, whoami, nil); string(got) != want {
				t.Errorf("%q answers (%v), want %s", got, err, want)
			}
		}
		check("old:1")
		names.Set("db", "new")
		names.Fail(0, false)
		time.Sleep(15 * time.Second)
		check("new:1")
	})
}

func TestProbe_AnotherCluster_CountsOnlyAtAConfirmedAddress(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*memnet.Names)
		want   transport.Failure
	}{
		"a slow name server":  {func(n *memnet.Names) { n.Fail(time.Second, false) }, ""},
		"a dead name server":  {func(n *memnet.Names) { n.Fail(0, true) }, transport.Unresolved},
		"a name that is gone": {func(n *memnet.Names) { n.Set("db") }, transport.Unresolved},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, names := newWorld(), new(memnet.Names)
			port, to := w.withNames(t, names), transport.Member{Addr: "db:1"}
			names.Set("db", "old")
			port.Knock(t.Context(), to)
			time.Sleep(time.Minute)
			c.change(names)
			w.mustStart(t, "old:1", func(p *transport.Transport) {
				p.Handle(transport.Probe, whoami, func(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) { reply(nil, nil) })
			}).cluster = transport.NewClusterID()
			_, err := port.Call(t.Context(), to, transport.Probe, whoami, nil)
			if class, _ := transport.FailureOf(err); class != c.want {
				t.Errorf("with %s: %q: %v", name, class, err)
			}
		})
	}
}
