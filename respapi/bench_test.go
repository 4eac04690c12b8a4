package respapi_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/respapi"
)

// pipelined sends a call n times at once, and waits for all replies.
func pipelined(b *testing.B, on func() quorate.Executor, call []byte, answerBytes int) {
	for _, calls := range []int{1, 16, 512} {
		b.Run(fmt.Sprintf("pipeline=%d", calls), func(b *testing.B) {
			_, address := mustServe(b, respapi.Config{Executor: on()})
			c, err := net.Dial("tcp", address)
			if err != nil {
				b.Fatal(err)
			}
			defer c.Close()
			packet := bytes.Repeat(call, calls)
			answers := make([]byte, calls*answerBytes)
			b.ReportAllocs()
			b.ResetTimer()
			for done := 0; done < b.N; done += calls {
				if _, err := c.Write(packet); err != nil {
					b.Fatal(err)
				}
				if _, err := io.ReadFull(c, answers); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// inMemory is an in-memory state, which costs more than the server.
func inMemory() quorate.Executor { return inmem.New(notes) }

// nothing is an executor that does nothing.
func nothing() quorate.Executor {
	return inmem.Func(func(_ context.Context, calls []quorate.Call) []quorate.Reply {
		return make([]quorate.Reply, len(calls))
	})
}

// BenchmarkPing measures a command that the server answers itself.
func BenchmarkPing(b *testing.B) { pipelined(b, nothing, callBytes("PING"), len("+PONG\r\n")) }

// BenchmarkCall measures a command that is a call.
func BenchmarkCall(b *testing.B) {
	pipelined(b, nothing, callBytes("SET", "key", "0123456789abcdef"), len("+OK\r\n"))
}

// BenchmarkSet measures a write to an in-memory state.
func BenchmarkSet(b *testing.B) {
	pipelined(b, inMemory, callBytes("SET", "key", "0123456789abcdef"), len("+OK\r\n"))
}
