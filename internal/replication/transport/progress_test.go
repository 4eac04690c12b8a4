package transport_test

import (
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
