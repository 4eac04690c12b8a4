package transport

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/test/memnet"
)

func TestTransport_Call_RetriesOnceAfterIdleClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		l, err := network.Listen("b")
		if err != nil {
			t.Fatal(err)
		}
		b := Member{ID: NewNodeID(), Addr: "b"}
		port := New(Config{
			Listener: l,
			Dial:     network.Host("b").Dial,
			Self:     func() (ClusterID, Member) { return ClusterID{1}, b },
		})
		port.Handle(Calls, 1, func(_ context.Context, _ Member, body []byte, reply func([]byte, error)) { reply(body, nil) })
		port.Start()
		defer port.Close()

		worn := 0
		answered := make(chan error, 1)
		done := func(_ []byte, err error) { answered <- err }
		_, _, err = port.queue(route{b, Calls}, frame{method: 1}, done, func(l *outgoing) error {
			if err := l.wait(t.Context(), nil); err != nil || worn > 0 {
				return err
			}
			worn++
			l.mu.Lock()
			l.used = l.used.Add(-time.Hour)
			l.mu.Unlock()
			if !l.closeIdle(idleAfter) {
				t.Error("an idle connection does not close")
			}
			l.writer.close(errIdle)
			return nil
		})
		if err != nil {
			t.Fatalf("queue: %v", err)
		}
		if err := <-answered; err != nil {
			t.Errorf("the call: %v", err)
		}
		if got := port.Stats().Dials; got != 2 {
			t.Errorf("%d dials", got)
		}
	})
}
