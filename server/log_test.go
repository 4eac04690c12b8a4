package server_test

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// stalledLog is a handler that blocks until it is closed.
type stalledLog chan struct{}

func (stalledLog) Enabled(context.Context, slog.Level) bool { return true }
func (l stalledLog) WithAttrs([]slog.Attr) slog.Handler     { return l }
func (l stalledLog) WithGroup(string) slog.Handler          { return l }

func (l stalledLog) Handle(context.Context, slog.Record) error {
	<-l
	return nil
}

// chatter logs, and then panics if it is asked to.
type chatter struct{ Panic bool }

func (c chatter) Apply(tx *quorate.Tx) (bool, error) {
	for range 50 {
		tx.Log().Info("chatter")
	}
	if c.Panic {
		panic("a mistake")
	}
	return true, nil
}

var chatty = quorate.Define("chatty", quorate.Write[chatter]("CHATTER", "Log."))

func mustChatter(t *testing.T, on quorate.Executor) {
	t.Helper()
	if _, err := quorate.Do(t.Context(), on, chatter{Panic: true}); quorate.CodeOf(err) != quorate.CodePanicked {
		t.Errorf("got %v, want the error of a panic", err)
	}
	_, err := quorate.Do(t.Context(), on, chatter{})
	must(t, err)
}

// If anything waited for the log, the bubble would deadlock.
func TestLog_Stalled_BlocksNoServer(t *testing.T) {
	for name, set := range map[string]func(*server.Config, *slog.Logger){
		"Log":      func(c *server.Config, log *slog.Logger) { c.Log = log },
		"Node.Log": func(c *server.Config, log *slog.Logger) { c.Node.Log = log },
		"both":     func(c *server.Config, log *slog.Logger) { c.Log, c.Node.Log = log, log.With("part", "node") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log, config := make(stalledLog), inMemory(1)[0]
				defer close(log)
				set(&config, slog.New(log))
				s := startService(t, chatty, config)
				mustChatter(t, s.ready(t))
				must(t, s.stop())
			})
		})
	}
}

func TestLog_Stalled_BlocksNoPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, config := make(stalledLog), inMemory(1)[0].Node
		defer close(log)
		config.Log = slog.New(log)
		n, err := node.Open(t.Context(), chatty, config)
		must(t, err)
		mustChatter(t, n)
		_, err = auth.New(n, auth.Config{Password: "right", Log: config.Log}).Login(t.Context(), "192.0.2.1", "default", "wrong")
		wantError(t, err, "password is wrong")
		api := httpapi.New(httpapi.Config{Executor: n, Log: config.Log, Status: func(context.Context) any { panic("a mistake") }})
		expect(t, api.Handler(), request("GET", "/v1/status", ""), 500, "")
		must(t, api.Shutdown(t.Context()))
		must(t, n.Close(t.Context()))
	})
}

// slowWriter takes a while for each line.
type slowWriter struct {
	io.Writer
	busy atomic.Bool
}

func (w *slowWriter) Write(line []byte) (int, error) {
	w.busy.Store(true)
	defer w.busy.Store(false)
	time.Sleep(200 * time.Millisecond)
	return w.Writer.Write(line)
}

// A program may exit as soon as Open has failed or Run has returned.
func TestLog_Slow_IsCompleteAtTheEnd(t *testing.T) {
	for name, run := range map[string]func(context.Context, server.Config){
		"Open": func(ctx context.Context, c server.Config) { _, _ = node.Open(ctx, chatty, c.Node) },
		"Run":  func(ctx context.Context, c server.Config) { _ = server.Run(ctx, chatty, c) },
	} {
		synctest.Test(t, func(t *testing.T) {
			var text testkit.Buffer
			out, config := &slowWriter{Writer: &text}, inMemory(3)[0]
			config.Node.Log = slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelDebug}))
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			run(ctx, config)
			synctest.Wait()
			if out.busy.Load() || !strings.Contains(text.String(), "msg=") {
				t.Errorf("%s has returned before its log was written: %q", name, &text)
			}
		})
	}
}
