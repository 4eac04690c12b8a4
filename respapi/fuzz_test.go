package respapi_test

import (
	"context"
	"io"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/respapi"
)

// answerBytesMax bounds the replies to a fuzzed client. It sends fewer commands than bytes, and the
// longest reply, that of COMMAND DOCS, has 40 KiB.
const answerBytesMax = 40 << 10

// FuzzConnection sends arbitrary bytes in two fragments to a running server, before or after
// authentication. Nothing may panic, the connection must end when the client does, and the size of
// the replies is bounded by that of the input.
func FuzzConnection(f *testing.F) {
	for line := range strings.Lines(conversations) {
		said, _ := strings.CutPrefix(strings.TrimSpace(line), "password ")
		f.Add([]byte(strings.ReplaceAll(said, " | ", "\r\n")+"\r\n"), uint16(len(said)/2), strings.HasPrefix(line, "password"))
	}
	data, err := os.ReadFile(hostileFile)
	if err != nil {
		f.Fatal(err)
	}
	for line := range strings.Lines(string(data)) {
		if who, quoted, ok := strings.Cut(strings.TrimSpace(line), " "); ok && (who == "before" || who == "after") {
			if packet := testkit.Unquote(f, quoted); len(packet) < 1000 {
				f.Add([]byte(packet), uint16(len(packet)/3), who == "before")
			}
		}
	}
	inc := bridge.Wire{Name: "INC", Args: args("n"), ID: "i"}.Call()
	f.Add(append(frameOf(inc), frameOf(bridge.Wire{Name: "TAKE", Args: args("n")}.Call(), inc)...), uint16(9), false)
	f.Add([]byte("ONCE a STALE 5 GET a\r\nMULTI\r\nSET a 1\r\nINCR a\r\nboom\r\nONCE b EXEC\r\n"), uint16(9), false)

	var log testkit.Buffer
	servers := map[bool]*testkit.PipeListener{}
	for _, guarded := range []bool{false, true} {
		config := respapi.Config{Service: notes, Table: mustTable(f), Executor: new(forgetful), Log: logTo(&log)}
		if guarded {
			config.Users = auth.New(nil, auth.Config{Password: "sesame"})
		}
		server, listener := respapi.New(config), testkit.NewPipeListener()
		go func() { _ = server.Serve(listener) }()
		f.Cleanup(func() { _ = server.Shutdown(context.Background()) })
		servers[guarded] = listener
	}
	goroutines := runtime.NumGoroutine()
	f.Fuzz(func(t *testing.T, data []byte, place uint16, guarded bool) {
		if len(data) > 64<<10 {
			return
		}
		at := min(int(place), len(data))
		c := &scripted{pieces: [][]byte{data[:at], data[at:]}, closed: make(chan struct{})}
		servers[guarded].Conns <- c
		select {
		case <-c.closed:
		case <-time.After(testkit.Timeout):
			t.Fatalf("the connection stays open after %q", data)
		}
		n := c.answered
		if most := int64(answerBytesMax) * int64(len(data)+1); n > most {
			t.Fatalf("%d bytes are answered to %d", n, len(data))
		}
		// The count is inexact while goroutines start and end.
		for until := time.Now().Add(testkit.Timeout); runtime.NumGoroutine() > goroutines+8; time.Sleep(time.Millisecond) {
			if time.Now().After(until) {
				t.Fatalf("%d goroutines are left, %d at the start", runtime.NumGoroutine(), goroutines)
			}
		}
		if strings.Contains(log.String(), "panic while answering") {
			t.Fatal(log.String())
		}
		log.Reset()
	})
}

// scripted is a connection whose client sends fragments and then nothing more. It counts the bytes
// of the replies.
type scripted struct {
	net.Conn // nil: nothing else is called
	pieces   [][]byte
	answered int64
	closed   chan struct{}
	once     sync.Once
}

func (s *scripted) Read(p []byte) (int, error) {
	for len(s.pieces) > 0 && len(s.pieces[0]) == 0 {
		s.pieces = s.pieces[1:]
	}
	if len(s.pieces) == 0 {
		return 0, io.EOF
	}
	n := copy(p, s.pieces[0])
	s.pieces[0] = s.pieces[0][n:]
	return n, nil
}

func (s *scripted) Write(p []byte) (int, error) {
	s.answered += int64(len(p))
	return len(p), nil
}

func (s *scripted) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}

func (s *scripted) LocalAddr() net.Addr              { return (*testkit.PipeListener)(nil).Addr() }
func (s *scripted) RemoteAddr() net.Addr             { return (*testkit.PipeListener)(nil).Addr() }
func (s *scripted) SetReadDeadline(time.Time) error  { return nil }
func (s *scripted) SetWriteDeadline(time.Time) error { return nil }

// forgetful is an executor that clears its state from time to time, because a write to an in-memory
// state costs as much as the state is large.
type forgetful struct {
	calls atomic.Int64
	on    atomic.Pointer[inmem.Executor]
}

func (*forgetful) Service() *quorate.Service { return notes }

func (f *forgetful) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	if f.calls.Add(1)%1000 == 1 {
		f.on.Store(inmem.New(notes))
	}
	return f.on.Load().Execute(ctx, calls)
}
