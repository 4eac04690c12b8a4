package transport_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

// silent receives calls and does not answer them.
func silent(class transport.Class) serve {
	return func(p *transport.Transport) {
		p.Handle(class, hold, func(context.Context, transport.Member, []byte, func([]byte, error)) {})
	}
}

// Users read the errors of Call. They know nothing of methods and classes.
func TestTransport_Call_ErrorText(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a := w.mustStart(t, "a")
		b := w.mustStartAs(t, transport.Member{ID: "00000000000000bb", Addr: "b"}, silent(transport.Calls), func(p *transport.Transport) {
			p.Handle(transport.Control, fail, func(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
				reply(nil, errors.New("no such index"))
			})
		})
		call := func(to transport.Member, meanwhile func()) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			got := make(chan error, 1)
			go func() {
				_, err := a.Call(ctx, to, transport.Calls, hold, nil)
				got <- err
			}()
			synctest.Wait()
			meanwhile()
			return <-got
		}
		nothing := func() {}
		_, refused := a.Call(t.Context(), b.member, transport.Control, fail, nil)
		if want := "node 00000000000000bb at b answered: no such index"; refused == nil || refused.Error() != want {
			t.Errorf("a handler that fails: %v, want %s", refused, want)
		}
		for _, c := range []struct {
			name string
			err  error
			is   error
			want string
		}{
			{"no answer in time", call(b.member, nothing), context.DeadlineExceeded,
				"no answer from node 00000000000000bb at b in time; the request may have arrived"},
			{"any node is meant", call(transport.Member{Addr: "b"}, nothing), context.DeadlineExceeded,
				"no answer from the node at b in time; the request may have arrived"},
			{"the other side closes", call(b.member, func() { b.Close() }), io.EOF,
				"no answer from node 00000000000000bb at b: the connection was closed; the request may have arrived"},
			{"nothing listens", call(b.member, nothing), transport.ErrUnsent,
				"call node 00000000000000bb at b: not sent: dial b: "},
			{"this side is closed", call(b.member, func() { a.Close() }), transport.ErrUnsent, "not sent: "},
		} {
			if c.err == nil || !strings.Contains(c.err.Error(), c.want) || !errors.Is(c.err, c.is) {
				t.Errorf("%s: %v, want %s", c.name, c.err, c.want)
			}
			if strings.Contains(c.err.Error(), "method") || strings.Contains(c.err.Error(), "class") {
				t.Errorf("%s: %v mentions what only developers know", c.name, c.err)
			}
		}
	})
}

// fields returns the keys and values of one line of a JSON log. It fails if a key occurs twice.
func fields(t *testing.T, line string) map[string]string {
	t.Helper()
	decoder := json.NewDecoder(strings.NewReader(line))
	decoder.Token() // {
	found := make(map[string]string)
	for decoder.More() {
		key, _ := decoder.Token()
		value, _ := decoder.Token()
		text, ok := value.(string)
		if _, twice := found[key.(string)]; twice || !ok {
			t.Fatalf("%s occurs twice or is not a string (%v) in %s", key, value, line)
		}
		found[key.(string)] = text
	}
	return found
}

func TestTransport_LogsRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		l, err := w.network.Listen("b")
		if err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		self := transport.Member{ID: "00000000000000bb", Addr: "b"}
		port := transport.New(transport.Config{
			Listener: l, Group: 1,
			Self: func() (transport.ClusterID, transport.Member) { return transport.ClusterID{1}, self },
			Log:  slog.New(slog.NewJSONHandler(&log, nil)).With("node", "00000000000000bb"),
		})
		port.Start()
		conn, err := w.network.Host("x").Dial(t.Context(), "b")
		if err != nil {
			t.Fatal(err)
		}
		conn.Write(transport.Hello(transport.Log, 1, transport.ClusterID{2}, stranger(), "00000000000000cc"))
		if status, _, _, err := transport.ReadAnswer(conn); status != transport.WrongCluster || err != nil {
			t.Fatalf("the answer is %s, %v", status, err)
		}
		conn.Close()
		port.Close()

		got := fields(t, log.String())
		for key, want := range map[string]string{
			"level": "INFO", "msg": "transport: connection refused", "node": "00000000000000bb", "reason": "wrong cluster", "class": "log",
			"other_node": "node 00000000000000ff at x", "other_cluster": "02000000000000000000000000000000", "wanted": "00000000000000cc",
		} {
			if got[key] != want {
				t.Errorf("%s is %q, want %q", key, got[key], want)
			}
		}
	})
}

func TestTransport_LogsFailedCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		port := transport.New(transport.Config{
			Self: func() (transport.ClusterID, transport.Member) { return transport.ClusterID{1}, stranger() },
			Dial: newWorld().network.Host("x").Dial,
			Log:  slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		})
		defer port.Close()
		if _, err := port.Call(t.Context(), transport.Member{Addr: "nowhere"}, transport.Control, hold, nil); err == nil {
			t.Fatal("a call to nowhere succeeded")
		}
		if want := `member="the node at nowhere" class=control method=3 `; !strings.Contains(log.String(), want) {
			t.Errorf("the log says %s", &log)
		}
	})
}

func TestTransport_Close_SendsNoAnswerOfCancelledHandler(t *testing.T) {
	for range 20 { // whether the answer or the close comes first is up to the scheduler
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			a := w.mustStart(t, "a")
			b := w.mustStart(t, "b", func(p *transport.Transport) {
				p.Handle(transport.Calls, hold, func(ctx context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
					<-ctx.Done()
					reply(nil, ctx.Err())
				})
			})
			got := make(chan error, 1)
			go func() {
				_, err := a.Call(t.Context(), b.member, transport.Calls, hold, nil)
				got <- err
			}()
			synctest.Wait()
			b.Close()
			if err := <-got; sent(err) != "maybe" {
				t.Errorf("Call = %v", err)
			}
		})
	}
}
