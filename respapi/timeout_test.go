package respapi_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/respapi"
)

// bubble runs a test with virtual time and a server, and then shuts the server down. No goroutine
// may be left.
func bubble(t *testing.T, config respapi.Config, test func(t *testing.T, server *respapi.Server, listener *testkit.PipeListener)) {
	t.Helper()
	config.Service, config.Table = notes, mustTable(t)
	synctest.Test(t, func(t *testing.T) {
		if config.Executor == nil {
			config.Executor = inmem.New(notes)
		}
		server, listener := respapi.New(config), testkit.NewPipeListener()
		testkit.Serve(t, server, listener)
		test(t, server, listener)
	})
}

// ended returns after how long the server closed the connection, within a day.
func (c *talker) ended() (time.Duration, bool) {
	begin := time.Now()
	_ = c.SetReadDeadline(begin.Add(24 * time.Hour))
	_, err := c.Read(make([]byte, 1))
	return time.Since(begin), errors.Is(err, io.EOF)
}

func TestTimeout_CallArrivesSlowly(t *testing.T) {
	bubble(t, respapi.Config{}, func(t *testing.T, _ *respapi.Server, listener *testkit.PipeListener) {
		c := newTalker(t, listener.Dial(t))
		c.mustAnswer("PING", "+PONG")
		time.Sleep(time.Hour)
		for _, piece := range []string{"*1\r\n", "$4\r\n", "PI"} {
			_, _ = io.WriteString(c, piece)
			time.Sleep(9 * time.Second)
		}
		_, _ = io.WriteString(c, "NG\r\n")
		if got := show(c.read()); got != "+PONG" {
			t.Errorf("a call that arrived within 30 s is answered %s", got)
		}
		for range 29 {
			_, _ = io.WriteString(c, "x")
			time.Sleep(time.Second)
		}
		if after, ok := c.ended(); !ok || after != 29*time.Second {
			t.Errorf("a second after its last byte, a call is closed %v later (%v), want 29s", after, ok)
		}
	})
}

func TestTimeout_CallArrivesSlowly_AfterIdle(t *testing.T) {
	bubble(t, respapi.Config{}, func(t *testing.T, _ *respapi.Server, listener *testkit.PipeListener) {
		for _, silence := range []time.Duration{0, 100 * time.Millisecond, time.Minute} {
			c := newTalker(t, listener.Dial(t))
			time.Sleep(silence)
			_, _ = io.WriteString(c, "*")
			if after, ok := c.ended(); !ok || after != 30*time.Second {
				t.Errorf("after a silence of %v it is closed %v later (%v), want 30s", silence, after, ok)
			}
		}
	})
}

func TestTimeout_IdleClientStays(t *testing.T) {
	bubble(t, respapi.Config{}, func(t *testing.T, _ *respapi.Server, listener *testkit.PipeListener) {
		c := newTalker(t, listener.Dial(t))
		for range 3 {
			if after, ok := c.ended(); ok {
				t.Fatalf("closed after %v", after)
			}
			c.mustAnswer("PING", "+PONG")
		}
	})
}

func TestTimeout_IdleClientStays_TLS(t *testing.T) {
	serverTLS, clientTLS := testkit.Certificate(t)
	bubble(t, respapi.Config{TLS: serverTLS}, func(t *testing.T, _ *respapi.Server, listener *testkit.PipeListener) {
		plain := newTalker(t, listener.Dial(t))
		c := newTalker(t, tls.Client(plain.Conn, clientTLS))
		for range 3 {
			c.mustAnswer("PING", "+PONG")
			time.Sleep(time.Hour)
		}
		_, _ = io.WriteString(c, "*1\r\n$4\r\nPI")
		time.Sleep(29 * time.Second)
		_, _ = io.WriteString(c, "NG\r\n")
		if got := show(c.read()); got != "+PONG" {
			t.Errorf("answered %s", got)
		}
	})
}

func TestTimeout_IdleTimeout(t *testing.T) {
	bubble(t, respapi.Config{IdleTimeout: time.Minute}, func(t *testing.T, _ *respapi.Server, listener *testkit.PipeListener) {
		c := newTalker(t, listener.Dial(t))
		time.Sleep(59 * time.Second)
		c.mustAnswer("PING", "+PONG")
		c.mustAnswer("CONFIG GET timeout", "*2 $7 timeout $2 60")
		if after, ok := c.ended(); !ok || after < time.Minute || after > time.Minute+time.Second {
			t.Errorf("closed after %v (%v), want 60 to 61s", after, ok)
		}
	})
}

func TestTimeout_ClientDoesNotRead(t *testing.T) {
	bubble(t, respapi.Config{}, func(t *testing.T, _ *respapi.Server, listener *testkit.PipeListener) {
		other := newTalker(t, listener.Dial(t))
		other.call("SET", "large", strings.Repeat("x", 600<<10))
		other.read()
		// Replies of 600 KiB are written before the end of the pipeline.
		for _, pipeline := range []string{"PING", strings.TrimSpace(strings.Repeat("GET large\r\n", 20))} {
			c := newTalker(t, listener.Dial(t))
			c.mustAnswer("PING", "+PONG")
			time.Sleep(time.Minute)
			c.send(pipeline)
			begin := time.Now()
			for {
				other.send("INFO clients")
				if strings.Contains(other.read().Text(), "connected_clients:1\r\n") {
					break
				}
				time.Sleep(time.Second)
			}
			if after := time.Since(begin); after < 29*time.Second || after > 31*time.Second {
				t.Errorf("%.9s: closed after %v, want 30s", pipeline, after)
			}
		}
	})
}

func TestTimeout_TLSHandshake(t *testing.T) {
	bubble(t, respapi.Config{TLS: new(tls.Config)}, func(t *testing.T, _ *respapi.Server, listener *testkit.PipeListener) {
		c := newTalker(t, listener.Dial(t))
		if after, ok := c.ended(); !ok || after != 10*time.Second {
			t.Errorf("closed after %v (%v), want 10s", after, ok)
		}
	})
}

// blocked is an executor that answers when it is released, or when ctx ends.
type blocked struct {
	begun, let chan struct{}
}

func (*blocked) Service() *quorate.Service { return notes }

func (b *blocked) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	b.begun <- struct{}{}
	replies := make([]quorate.Reply, len(calls))
	select {
	case <-b.let:
	case <-ctx.Done():
		for i := range replies {
			replies[i].Err = &quorate.Error{Code: quorate.CodeUnavailable, Message: "the time is up", OutcomeUnknown: true}
		}
	}
	return replies
}

func newBlocked() *blocked { return &blocked{make(chan struct{}), make(chan struct{})} }

func TestTimeout_Call(t *testing.T) {
	on := newBlocked()
	bubble(t, respapi.Config{Executor: on, Timeout: 2 * time.Second}, func(t *testing.T, _ *respapi.Server, listener *testkit.PipeListener) {
		on.begun, on.let = make(chan struct{}, 10), make(chan struct{})
		c := newTalker(t, listener.Dial(t))
		begin := time.Now()
		c.mustAnswer("INCR a", "-UNKNOWN the time is up")
		if after := time.Since(begin); after != 2*time.Second {
			t.Errorf("answered after %v, want 2s", after)
		}
		c.mustAnswer("GET a", "-TRYAGAIN the time is up")
		begin = time.Now()
		c.call("QUORATE", "EXECUTE", "700", string(entry.AppendCalls(nil, []quorate.Call{bridge.Wire{Name: "INC", Args: args("a")}.Call()})))
		c.read()
		if after := time.Since(begin); after != 700*time.Millisecond {
			t.Errorf("a frame is answered after %v, want 700ms", after)
		}
	})
}

// patient is an executor with a high time limit for calls.
type patient struct{ *blocked }

func (patient) CallTimeout() time.Duration { return 20 * time.Second }

func TestTimeout_Call_FollowsCallTimeout(t *testing.T) {
	on := patient{newBlocked()}
	bubble(t, respapi.Config{Executor: on}, func(t *testing.T, _ *respapi.Server, listener *testkit.PipeListener) {
		on.begun, on.let = make(chan struct{}, 10), make(chan struct{})
		begin := time.Now()
		newTalker(t, listener.Dial(t)).mustAnswer("INCR a", "-UNKNOWN the time is up")
		if after := time.Since(begin); after != 24*time.Second {
			t.Errorf("answered after %v, want 24s", after)
		}
	})
}

func TestShutdown_AwaitsCallsInProgress(t *testing.T) {
	on := newBlocked()
	bubble(t, respapi.Config{Executor: on}, func(t *testing.T, server *respapi.Server, listener *testkit.PipeListener) {
		on.begun, on.let = make(chan struct{}), make(chan struct{})
		idle, fresh, partial, late, running := newTalker(t, listener.Dial(t)), newTalker(t, listener.Dial(t)), newTalker(t, listener.Dial(t)), newTalker(t, listener.Dial(t)), newTalker(t, listener.Dial(t))
		idle.mustAnswer("PING", "+PONG")
		_, _ = io.WriteString(partial, "*1\r\n$4\r\nPI")
		_, _ = io.WriteString(late, "*1\r\n")
		running.send("INCR a")
		<-on.begun
		synctest.Wait()

		begin := time.Now()
		done := make(chan time.Duration)
		go func() {
			if err := server.Shutdown(context.Background()); err != nil {
				t.Errorf("shut down: %v", err)
			}
			done <- time.Since(begin)
		}()
		for name, c := range map[string]*talker{"idle": idle, "fresh": fresh} {
			if after, ok := c.ended(); !ok || after != 0 {
				t.Errorf("%s is closed after %v (%v), want at once", name, after, ok)
			}
		}
		_, _ = io.WriteString(partial, "NG\r\n")
		if got := show(partial.read()); got != "+PONG" {
			t.Errorf("the half call is answered %s", got)
		}
		if _, ok := partial.ended(); !ok || time.Since(begin) != 0 {
			t.Errorf("the half call is closed after %v", time.Since(begin))
		}
		if _, ok := late.ended(); !ok || time.Since(begin) != time.Second {
			t.Errorf("a connection without the rest of its call is closed after %v, want 1s", time.Since(begin))
		}
		time.Sleep(time.Second)
		on.let <- struct{}{}
		if got := show(running.read()); got != "_" {
			t.Errorf("the call in progress is answered %s", got)
		}
		if _, ok := running.ended(); !ok {
			t.Error("the connection of the call in progress stays open")
		}
		if after := <-done; after != 2*time.Second {
			t.Errorf("it took %v, want 2s", after)
		}
	})
}

func TestShutdown_ContextCancelled(t *testing.T) {
	on := newBlocked()
	bubble(t, respapi.Config{Executor: on, Timeout: time.Minute}, func(t *testing.T, server *respapi.Server, listener *testkit.PipeListener) {
		on.begun, on.let = make(chan struct{}), make(chan struct{})
		c := newTalker(t, listener.Dial(t))
		c.send("INCR a")
		<-on.begun
		begin := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if err := server.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("shut down: %v", err)
		}
		if after := time.Since(begin); after != 3*time.Second {
			t.Errorf("it took %v, want 3s", after)
		}
	})
}
