package respapi_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/respapi"
)

func TestBlocked_ClosedConnectionTakesNothing(t *testing.T) {
	pings := strings.Repeat("PING\r\n", 5000)
	for name, end := range map[string]func(a *ailing, worker, other *talker){
		"closed":             func(*ailing, *talker, *talker) {},
		"with input":         func(_ *ailing, worker, _ *talker) { _, _ = io.WriteString(worker, pings) },
		"with half a call":   func(_ *ailing, worker, _ *talker) { _, _ = io.WriteString(worker, "*2\r\n$3") },
		"with a second wait": func(_ *ailing, worker, _ *talker) { worker.send("AWAIT job 0") },
		"killed": func(_ *ailing, worker, other *talker) {
			worker.send("PING")
			other.mustAnswer("CLIENT KILL ID 1", ":1")
		},
		"while the pop waits for a leader": func(a *ailing, _, other *talker) {
			a.fail("fails", "fails")
			a.Executor.Execute(context.Background(), []quorate.Call{bridge.NewCall("PUT", [][]byte{[]byte("job"), []byte("1")})})
			time.Sleep(time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			onAiling(t, func(t *testing.T, a *ailing, _ *respapi.Server, dial func() *talker) {
				worker, next, other := dial(), dial(), dial()
				worker.send("AWAIT job 0")
				synctest.Wait()
				next.send("AWAIT job 0")
				synctest.Wait()
				_ = worker.SetWriteDeadline(time.Now().Add(time.Second))
				end(a, worker, other)
				_ = worker.Close()
				time.Sleep(100 * time.Millisecond)
				if !a.failing.Swap(false) {
					other.mustAnswer("SET job 1", "+OK")
				}
				next.mustAnswerAll("", ":1")
			})
		})
	}
}

// Real sockets can be closed by half, reset, and carry TLS.
func TestBlocked_ClosedSocketTakesNothing(t *testing.T) {
	serverTLS, clientTLS := testkit.Certificate(t)
	config := newAiling("n1:7301").config(t)
	config.TLS, config.AlsoPlain, config.Status = serverTLS, true, nil
	_, address := mustServe(t, config)
	other := mustDial(t, address)
	blocked := func(want string) {
		testkit.WaitFor(t, want, func() error {
			if info := other.do("INFO clients"); !strings.Contains(info, want) {
				return errors.New(info)
			}
			return nil
		})
	}
	for _, secure := range []bool{false, true} {
		for _, half := range []bool{false, true} {
			socket := mustDial(t, address).Conn.(*net.TCPConn)
			worker := newTalker(t, socket)
			if secure {
				worker = newTalker(t, tls.Client(socket, clientTLS))
			}
			worker.send("AWAIT job 0")
			blocked("blocked_clients:1")
			worker.send("PING", "AWAIT job 0")
			if half {
				_ = worker.Conn.(interface{ CloseWrite() error }).CloseWrite()
				worker.mustEnd()
			} else {
				_, _ = socket.SetLinger(0), socket.Close()
			}
			blocked("blocked_clients:0")
		}
	}
}

func TestBlocked_KeepsLaterInput(t *testing.T) {
	onAiling(t, func(t *testing.T, _ *ailing, _ *respapi.Server, dial func() *talker) {
		c := dial()
		c.send("AWAIT job 1")
		var want []string
		for i := range 100 {
			c.send("ECHO " + strconv.Itoa(100+i))
			want = append(want, "$3 "+strconv.Itoa(100+i))
			if i == 50 {
				c.send("AWAIT job 1")
				want = append(want, "_")
			}
		}
		c.mustAnswerAll("PING", append(append([]string{"_"}, want...), "+PONG")...)
	})
}

func TestBlocked_TooMuchInput(t *testing.T) {
	onAiling(t, func(t *testing.T, _ *ailing, _ *respapi.Server, dial func() *talker) {
		c, large := dial(), callBytes("GET", strings.Repeat("x", 1<<19), "surplus")
		c.send("AWAIT job 0")
		go func() {
			for range 17 {
				_, _ = c.Write(large)
			}
		}()
		if got := show(c.read()); !strings.HasPrefix(got, "-ERR too much input") {
			t.Fatalf("answered %s", got)
		}
		for range 17 {
			if got := show(c.read()); !strings.HasPrefix(got, "-ERR wrong number") {
				t.Fatalf("answered %s", got)
			}
		}
	})
}

func TestBlocked_ShutdownIsNoTimeout(t *testing.T) {
	onAiling(t, func(t *testing.T, _ *ailing, server *respapi.Server, dial func() *talker) {
		forever, timed := dial(), dial()
		forever.send("AWAIT job 0")
		timed.mustAnswerAll("PING; AWAIT job 60; PING", "+PONG")
		synctest.Wait()
		go func() { _ = server.Shutdown(t.Context()) }()
		forever.mustEnd()
		timed.mustEnd()
	})
}
