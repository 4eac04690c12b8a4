package transport_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

// holds blocks the reader of the connection for so long in each call.
func holds(class transport.Class, block time.Duration) serve {
	return func(p *transport.Transport) {
		p.Handle(class, hold, func(ctx context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
			select {
			case <-time.After(block):
				reply([]byte("at last"), nil)
			case <-ctx.Done():
			}
		})
	}
}

func TestTransport_Call_ToSilentPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", echoes(transport.Calls), func(p *transport.Transport) {
			p.Handle(transport.Calls, hold, func(context.Context, transport.Member, []byte, func([]byte, error)) {})
		})
		time.AfterFunc(30*time.Second, func() { w.network.Cut("a", "b") })
		start := time.Now()
		_, err := a.Call(t.Context(), b.member, transport.Calls, hold, nil)
		took := time.Since(start) - 30*time.Second
		if sent(err) != "maybe" || !strings.Contains(err.Error(), "silent") {
			t.Errorf("Call = %v", err)
		}
		// The last pong came up to one interval before the cut; the check runs once in an interval.
		if took < 8*time.Second || took > 12*time.Second {
			t.Errorf("given up %v after the cut", took)
		}
		time.Sleep(5 * time.Second)
		if got := b.Stats().Incoming; got != 0 {
			t.Errorf("the acceptor still holds %d connections", got)
		}
		w.network.Heal("a", "b")
		mustEcho(t, a, b, transport.Calls)
	})
}

func TestTransport_Call_DuringShortCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", echoes(transport.Calls))
		mustEcho(t, a, b, transport.Calls)
		w.network.Cut("a", "b")
		time.AfterFunc(7*time.Second, func() { w.network.Heal("a", "b") })
		mustEcho(t, a, b, transport.Calls)
		if got := a.Stats().Dials; got != 1 {
			t.Errorf("%d dials", got)
		}
	})
}

func TestTransport_OneWayCut_ClosesBothEnds(t *testing.T) {
	for _, way := range [][2]string{{"a", "b"}, {"b", "a"}} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			a, b := w.mustStart(t, "a"), w.mustStart(t, "b", echoes(transport.Calls))
			mustEcho(t, a, b, transport.Calls)
			w.network.CutOneWay(way[0], way[1])
			time.Sleep(13 * time.Second)
			if a.Stats().Connections != 0 {
				t.Errorf("cut %v: the dialer still has a connection", way)
			}
			time.Sleep(13 * time.Second)
			if b.Stats().Connections != 0 {
				t.Errorf("cut %v: the acceptor still has a connection", way)
			}
		})
	}
}

func TestTransport_Send_AnswersAfterDeadAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		// Not blocking the reader: the answer comes from elsewhere.
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", func(p *transport.Transport) {
			p.Handle(transport.Calls, hold, func(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
				time.AfterFunc(time.Duration(body[0])*time.Second, func() { reply(body, nil) })
			})
		})
		done := make(chan error, 60)
		for i := range 60 { // one answer each second, so that the dialer always hears something
			a.Send(b.member, transport.Calls, hold, []byte{byte(i + 1)}, func(_ []byte, err error) { done <- err })
		}
		for range 60 {
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestHandler_BlocksBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", holds(transport.Log, 8*time.Second))
		answer, err := a.Call(t.Context(), b.member, transport.Log, hold, nil)
		if string(answer) != "at last" || err != nil {
			t.Errorf("Call = %q, %v", answer, err)
		}
	})
}

func TestHandler_BlocksTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", holds(transport.Log, time.Hour), echoes(transport.Log))
		start := time.Now()
		_, err := a.Call(t.Context(), b.member, transport.Log, hold, nil)
		if sent(err) != "maybe" || time.Since(start) > 12*time.Second {
			t.Errorf("Call = %v after %v", err, time.Since(start))
		}
		mustEcho(t, a, b, transport.Log) // the newer connection ends the blocked handler
	})
}

func TestTransport_Call_ToPeerThatDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a := w.mustStart(t, "a")
		liar := transport.Member{ID: transport.NewNodeID(), Addr: "liar"}
		l, err := w.network.Listen("liar")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		go func() {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			transport.ReadHello(conn)
			conn.Write(transport.Acceptance(transport.Accepted, w.cluster, liar.ID))
			for { // it talks but does not listen
				if _, err := conn.Write(transport.PongFrame()); err != nil {
					conn.Close()
					return
				}
				time.Sleep(time.Second)
			}
		}()
		start := time.Now()
		_, err = a.Call(t.Context(), liar, transport.Calls, echo, make([]byte, 4<<20))
		if sent(err) != "maybe" || time.Since(start) != 10*time.Second {
			t.Errorf("Call = %v after %v", err, time.Since(start))
		}
		time.Sleep(2 * time.Second) // the other end learns of it and stops
	})
}
