package respapi_test

import (
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/respapi"
)

// largeBytes is the size of the notes of largeNotes.
const largeBytes = 200 << 10

// serveLargeNotes runs a server with 1.5 MiB of memory for calls and replies of one client address.
// The notes n0 to n9 have largeBytes. Connections have no buffers, so what is not read is on the server.
func serveLargeNotes(t *testing.T) (dial func() *talker) {
	on := inmem.New(notes)
	for i := range 10 {
		if _, err := quorate.Do(t.Context(), on, put{"n" + strconv.Itoa(i), strings.Repeat("x", largeBytes)}); err != nil {
			t.Fatal(err)
		}
	}
	var server *respapi.Server
	testkit.WithMemoryLimit(8<<20, func() { server = respapi.New(respapi.Config{Executor: on, Table: mustTable(t)}) })
	listener := testkit.NewPipeListener()
	testkit.Serve(t, server, listener)
	return func() *talker { return newTalker(t, listener.Dial(t)) }
}

const noMemory = "-TRYAGAIN per-client memory limit exceeded: read pending replies, or request less at a time"

// Clients that do not read hold a bounded part of the memory. After that they are refused, and calls
// with small replies are not.
func TestServer_UnreadReplies(t *testing.T) {
	testkit.Concurrent(t)
	for _, tt := range []struct {
		name, ask string
		reads     int // how many replies the client reads
	}{
		{"a call", "MGET n0 n1 n2", 0},
		{"a pipeline", "GET n0\r\nGET n1\r\nGET n2\r\nGET n3\r\nGET n4\r\nGET n5", 0},
		{"a transaction", "MULTI\r\nGET n0\r\nGET n1\r\nGET n2\r\nEXEC", 4},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dial := serveLargeNotes(t)
				for range 20 {
					greedy := dial()
					greedy.send(tt.ask)
					for range tt.reads {
						greedy.read()
					}
				}
				synctest.Wait()
				other := dial()
				other.mustAnswer("PING", "+PONG")
				other.mustAnswer("MGET n0 n1 n2 n3", noMemory)
				other.mustAnswer("SET small 1", "+OK")
				other.mustAnswer("GET small", "$1 1")
				time.Sleep(time.Minute) // by then the server has given them up
				if got := other.do("MGET n0 n1 n2 n3"); len(got) < 4*largeBytes {
					t.Errorf("after that the answer is %.200s", got)
				}
			})
		})
	}
}

// A client that reads gets all replies of a pipeline, however large they are together.
func TestServer_LargePipeline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := serveLargeNotes(t)()
		const rounds = 5
		go c.send(strings.Repeat("GET n0\r\nGET n1\r\nGET n2\r\nGET n3\r\nGET n4\r\nGET n5\r\nGET n6\r\nGET n7\r\nGET n8\r\nGET n9\r\n", rounds) + "PING")
		for i := range 10 * rounds {
			if v := c.read(); len(v.Text()) != largeBytes {
				t.Fatalf("reply %d is %.200s", i, show(v))
			}
		}
		if got := show(c.read()); got != "+PONG" {
			t.Errorf("after them comes %.200s", got)
		}
	})
}

// Calls of which half has arrived, and the queues of transactions, count as well.
func TestServer_UnfinishedCalls(t *testing.T) {
	testkit.Concurrent(t)
	half := string(resp.AppendCall(nil, "SET", []byte("key"), []byte(strings.Repeat("x", largeBytes))))
	half = half[:len(half)-1000]
	queue := "MULTI\r\n" + strings.Repeat("SET key "+strings.Repeat("x", 10<<10)+"\r\n", largeBytes/(10<<10))
	for name, sent := range map[string]string{"half a call": half, "a queue": queue} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dial := serveLargeNotes(t)
				for range 20 {
					c := dial()
					go func() {
						for range strings.Count(sent, "\r\n") {
							if _, err := c.replies.Read(); err != nil {
								return
							}
						}
					}()
					_, _ = c.Write([]byte(sent))
				}
				synctest.Wait()
				other := dial()
				other.call("SET", "key", strings.Repeat("x", 4*largeBytes))
				if got := show(other.read()); got != noMemory {
					t.Errorf("a large call is answered with %.200s", got)
				}
				other.mustAnswer("SET small 1", "+OK")
			})
		})
	}
}

// Long pipelines of clients that do not read keep no processor from those of others.
func TestServer_LongPipelines_UnreadReplies(t *testing.T) {
	testkit.Long(t)
	for _, ask := range []string{"GET small", "MULTI\r\nGET small\r\nEXEC", "CLIENT ID", "MGET n0 n1"} {
		synctest.Test(t, func(t *testing.T) {
			dial := serveLargeNotes(t)
			dial().mustAnswer("SET small 1", "+OK")
			for range max(20, runtime.GOMAXPROCS(0)) {
				dial().send(strings.Repeat(ask+"\r\n", 100) + "PING")
			}
			synctest.Wait()
			other := dial()
			const calls = 1000
			began := time.Now()
			go other.send(strings.Repeat("GET small\r\n", calls) + "PING")
			for range calls {
				if got := show(other.read()); got != "$1 1" {
					t.Fatalf("beside clients that send %q and do not read, the answer is %s", ask, got)
				}
			}
			// A turn that is not given back expires after a second.
			if took := time.Since(began); took > time.Second/2 {
				t.Errorf("beside clients that send %q and do not read, a pipeline took %v", ask, took)
			}
		})
	}
}
