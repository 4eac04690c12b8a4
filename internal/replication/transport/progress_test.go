package transport_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

func TestProgress_KeepsAnySlowCallAlive(t *testing.T) {
	for _, rate := range []int64{4 << 10, 64 << 10} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			a, b := w.mustStart(t, "a"), w.mustStart(t, "b", echoes(transport.Calls))
			mustEcho(t, a, b, transport.Calls)
			if at := a.LastCongestion(); !at.IsZero() {
				t.Errorf("a quick call has congested the link at %v", at)
			}
			w.network.LimitBandwidth("b", rate)
			time.AfterFunc(20*time.Second, func() {
				if age := time.Since(a.LastProgress(b.member, transport.Calls)); age > 5*time.Second {
					t.Errorf("at %d bytes/s, the last progress was %v ago", rate, age)
				}
			})
			body := make([]byte, 2<<20)
			if answer, err := a.Call(t.Context(), b.member, transport.Calls, echo, body); err != nil || len(answer) != len(body) {
				t.Errorf("at %d bytes/s, Call = %d bytes, %v", rate, len(answer), err)
			}
		})
	}
}

func TestProgress_EndsWithTheConnection(t *testing.T) {
	for _, cut := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			a, b := w.mustStart(t, "a"), w.mustStart(t, "b", echoes(transport.Calls))
			w.network.LimitBandwidth("b", 64<<10)
			time.AfterFunc(time.Minute, func() {
				if cut {
					w.network.Cut("a", "b")
				} else {
					a.Disconnect(b.member, transport.Calls)
				}
			})
			began := time.Now()
			_, err := a.Call(t.Context(), b.member, transport.Calls, echo, make([]byte, 16<<20))
			if after := time.Since(began) - time.Minute; sent(err) != "maybe" || after < 0 || after > 30*time.Second {
				t.Errorf("cut %v: Call = %v, %v after the end of the link", cut, err, after)
			}
		})
	}
}

func TestPing_TellsABlockedConnectionFromASlowOne(t *testing.T) {
	for name, c := range map[string]struct {
		fault   func(*world)
		blocked bool
	}{
		"sound":        {func(*world) {}, false},
		"slow":         {func(w *world) { w.network.LimitBandwidth("b", 64<<10) }, false},
		"lost request": {func(w *world) { w.network.LimitWrites("a", "b", 1400) }, true},
		"lost answer":  {func(w *world) { w.network.LimitWrites("b", "a", 1400) }, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			a, b := w.mustStart(t, "a"), w.mustStart(t, "b", echoes(transport.Calls))
			if answered, waited := a.Ping(b.member, transport.Calls); answered || waited != 0 {
				t.Errorf("%s: Ping = %v, %v without a connection", name, answered, waited)
			}
			mustEcho(t, a, b, transport.Calls)
			c.fault(w)
			if err := a.Send(b.member, transport.Calls, echo, make([]byte, 1<<20), func([]byte, error) {}); err != nil {
				t.Fatal(err)
			}
			for elapsed := time.Duration(0); elapsed <= 5*time.Second; elapsed += time.Second {
				time.Sleep(time.Second)
				wantAnswered, wantWaited := elapsed > 0, time.Duration(0)
				if c.blocked {
					wantAnswered, wantWaited = false, elapsed
				}
				if answered, waited := a.Ping(b.member, transport.Calls); answered != wantAnswered || waited != wantWaited {
					t.Errorf("%s, after %v: Ping = %v, %v, want %v, %v", name, elapsed, answered, waited, wantAnswered, wantWaited)
				}
			}
		})
	}
}

// The other side still answers calls that it received before the connection was blocked.
func TestPing_IsNotAnsweredByOldCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		replies := make(chan func([]byte, error), 1)
		holds := func(p *transport.Transport) {
			p.Handle(transport.Calls, hold, func(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) { replies <- reply })
		}
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", echoes(transport.Calls), holds)
		send := func(method transport.Method, bytes int) {
			if err := a.Send(b.member, transport.Calls, method, make([]byte, bytes), func([]byte, error) {}); err != nil {
				t.Fatal(err)
			}
		}
		send(hold, 1)
		mustEcho(t, a, b, transport.Calls)
		w.network.LimitWrites("a", "b", 1400)
		send(echo, 2000)
		a.Ping(b.member, transport.Calls)
		(<-replies)(nil, nil)
		time.Sleep(time.Second)
		if answered, waited := a.Ping(b.member, transport.Calls); answered || waited != time.Second {
			t.Errorf("Ping = %v, %v, want false, 1s", answered, waited)
		}
	})
}
