package client_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// rotation is how many slices of sliceCalls calls follow a slow call until a new session begins.
const (
	rotation   = 5
	sliceCalls = 4096
	// closesMin is how many calls it takes to close the session: each drops 1,024 cached replies.
	closesMin = 4 * sliceCalls / 1024
)

// mustRun runs a slice of increments.
func mustRun(t *testing.T, c *client.Client) {
	t.Helper()
	calls := make([]quorate.Call, sliceCalls)
	for i := range calls {
		calls[i] = bridge.Wire{Name: "INC", Args: [][]byte{[]byte("fast"), []byte("1")}}.Call()
	}
	for i, r := range c.Execute(t.Context(), calls) {
		if r.Err != nil {
			t.Fatalf("call %d of a slice: %v", i, r.Err)
		}
	}
}

// kept returns how many cached replies are not acked.
func (o *replyCache) kept() (n int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for id := range o.known {
		if name, number, ok := session.ParseID(string(id)); ok && number >= o.settled[name] {
			n++
		}
	}
	return n
}

// isClose reports whether a frame closes a session.
func isClose(f frame) bool { return f.calls[0].Name == "TXN" }

// closes returns how many such frames a node received.
func (d *fakeNode) closes() (n int) {
	for _, f := range d.seen() {
		if isClose(f) {
			n++
		}
	}
	return n
}

// slowly refuses frames with slow keys, and answers those that close a session with a fault.
type slowly struct {
	mu    sync.Mutex
	slow  map[string]bool
	close fault
}

func (s *slowly) fault(_ int, f frame) fault {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case isClose(f):
		return s.close
	case s.slow[string(bridge.Raw(&f.calls[0]).Args[0])]:
		return refuseFrame
	}
	return serve
}

func (s *slowly) end(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.slow, key)
}

func TestClient_ReplacedSession_ClosesAfterItsLastCall(t *testing.T) {
	testkit.Concurrent(t)
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		s := &slowly{slow: map[string]bool{"slow": true, "slower": true}}
		w.nodes[0].fault = s.fault
		c := w.open()
		defer mustClose(t, c)
		answered := make(chan error)
		for _, key := range []string{"slow", "slower"} {
			ctx := within(t, time.Hour)
			go func() {
				n, err := inc(ctx, c, key)
				if err == nil && n != 1 {
					t.Errorf("%s is %d, want 1", key, n)
				}
				answered <- err
			}()
		}
		synctest.Wait()
		for range rotation {
			mustRun(t, c)
		}
		remembered := w.nodes[0].executor.(*replyCache)
		for i, key := range []string{"slow", "slower"} {
			if n := w.nodes[0].closes(); n != 0 {
				t.Fatalf("%d calls closed a session with %d calls in flight", n, 2-i)
			}
			if n := remembered.kept(); n < sliceCalls {
				t.Fatalf("%d replies are cached, want all after the slow calls", n)
			}
			s.end(key)
			if err := <-answered; err != nil {
				t.Fatalf("%s: %v", key, err)
			}
			synctest.Wait()
		}
		if n := w.nodes[0].closes(); n < closesMin {
			t.Errorf("%d calls closed the session, too few for 16 Ki replies", n)
		}
		// The replies to the last slice and to the call that closed the session.
		if n := remembered.kept(); n > sliceCalls+1 {
			t.Errorf("%d replies are cached after all calls are answered", n)
		}
		if remembered.late != 0 {
			t.Errorf("%d calls arrived after they were acked", remembered.late)
		}
	})
}

// retireOne makes a client retire a session.
func retireOne(t *testing.T, c *client.Client, s *slowly) {
	t.Helper()
	s.mu.Lock()
	s.slow = map[string]bool{"slow": true}
	s.mu.Unlock()
	ctx, cancel := context.WithCancel(within(t, time.Hour))
	var slow sync.WaitGroup
	slow.Go(func() { _, _ = inc(ctx, c, "slow") })
	synctest.Wait()
	for range rotation {
		mustRun(t, c)
	}
	cancel()
	slow.Wait()
}

func TestClient_CloseSession_GivesUpWithoutDelayingCalls(t *testing.T) {
	testkit.Long(t)
	for name, do := range map[string]fault{"refused": refuseFrame, "cut": hangUp} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := startCluster(t, 2)
				defer w.close()
				s := &slowly{close: do}
				w.nodes[0].fault, w.nodes[1].fault = s.fault, s.fault
				c := w.open()
				defer mustClose(t, c)
				retireOne(t, c, s)
				begun := time.Now()
				if _, err := inc(t.Context(), c, "k"); err != nil || time.Since(begun) > 100*time.Millisecond {
					t.Errorf("a call beside the closing of a session took %v: %v", time.Since(begun), err)
				}
				tried := func() int { return w.nodes[0].closes() + w.nodes[1].closes() }
				time.Sleep(time.Minute)
				after := tried()
				if after < 2 || after > 1000 {
					t.Errorf("closing was tried %d times", after)
				}
				time.Sleep(time.Hour)
				if n := tried(); n != after {
					t.Errorf("closing was tried %d times within a minute, and %d times after that", after, n-after)
				}
				s.mu.Lock()
				s.close = serve
				s.mu.Unlock()
				retireOne(t, c, s)
				synctest.Wait()
				if n := tried() - after; n < closesMin {
					t.Errorf("%d calls closed the next session, too few for 16 Ki replies", n)
				}
			})
		})
	}
}

func TestClient_Close_DoesNotWaitForSessions(t *testing.T) {
	testkit.Concurrent(t)
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 2)
		defer w.close()
		s := &slowly{close: swallow}
		w.nodes[0].fault, w.nodes[1].fault = s.fault, s.fault
		c := w.open()
		retireOne(t, c, s)
		synctest.Wait()
		if w.nodes[0].closes()+w.nodes[1].closes() != 1 {
			t.Fatal("no session is being closed")
		}
		begun := time.Now()
		mustClose(t, c) // the bubble fails if a goroutine is left
		if took := time.Since(begun); took > 0 {
			t.Errorf("Close took %v", took)
		}
		if _, err := quorate.Ask(t.Context(), c, kv.Get{Key: "k"}); err == nil {
			t.Error("a closed client answered")
		}
	})
}
