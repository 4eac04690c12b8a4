package loadgen_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/ops/loadgen"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

var protocols = []string{loadgen.HTTP, loadgen.RESP, loadgen.Go}

// network connects a load to its servers in memory, on virtual time.
type network struct {
	*memnet.Network
	t         *testing.T
	listeners int
}

func inBubble(t *testing.T, f func(t *testing.T, n *network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := &network{Network: memnet.New(), t: t}
		n.Delay("client", "127.0.0.1", func() time.Duration { return 100 * time.Microsecond })
		f(t, n)
	})
}

func (n *network) listen() net.Listener {
	n.t.Helper()
	n.listeners++
	l, err := n.Listen(fmt.Sprintf("127.0.0.1:%d", n.listeners))
	if err != nil {
		n.t.Fatal(err)
	}
	return l
}

// serve serves an executor over a protocol.
func (n *network) serve(proto string, executor quorate.Executor) (addr string) {
	t := n.t
	t.Helper()
	l := n.listen()
	var server testkit.Server = respapi.New(respapi.Config{Executor: executor})
	if proto == loadgen.HTTP {
		server = httpapi.New(httpapi.Config{Executor: executor})
	}
	testkit.Serve(t, server, l)
	return l.Addr().String()
}

// answering is an executor of kv.Service.
type answering struct{ inmem.Func }

// Service implements quorate.Executor.
func (answering) Service() *quorate.Service { return kv.Service }

// mustRun runs a load with the defaults of the command line.
func (n *network) mustRun(c loadgen.Config) *loadgen.Report {
	t := n.t
	t.Helper()
	_, report := n.mustLoad(c)
	return report
}

func (n *network) mustLoad(c loadgen.Config) (*loadgen.Load, *loadgen.Report) {
	t := n.t
	t.Helper()
	c.Service, c.Timeout = kv.Service, 5*time.Second
	c.Dial = n.Host("client").Dial
	c.Sleep = time.Sleep
	c.Clients, c.Pipeline, c.ValueSize = max(c.Clients, 1), max(c.Pipeline, 1), max(c.ValueSize, 8)
	if c.KeySpace == 0 {
		c.KeySpace = 100_000
	}
	if c.Mix == nil {
		c.Mix = []string{"put"}
	}
	load, err := loadgen.New(c)
	if err != nil {
		t.Fatal(err)
	}
	report, err := load.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return load, report
}

// checkCalls checks that all calls were made and answered.
func checkCalls(t *testing.T, r *loadgen.Report, want int64) {
	t.Helper()
	if r.Answered != want || r.Waiting != 0 {
		t.Errorf("%s: answered %d, waiting %d, failed %+v, want %d calls", r.Proto, r.Answered, r.Waiting, r.Failed, want)
	}
}

func TestLoad_Run_Mix(t *testing.T) {
	for _, proto := range protocols {
		t.Run(proto, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				state := inmem.New(kv.Service)
				got := n.mustRun(loadgen.Config{
					Proto: proto, Addrs: []string{n.serve(proto, state)}, Rate: 1000, Duration: 300 * time.Millisecond, Clients: 8,
					Mix: []string{"put=1", "get=1", "inc=2"}, KeySpace: 5, Seed: 7, ValueSize: 30,
				})
				checkCalls(t, got, 300)
				if got.Loop != "open" || got.Mix != "put=1,get=1,inc=2" {
					t.Errorf("%+v", got)
				}
				for _, name := range []string{"mean", "p50", "p90", "p99", "p99.9", "max"} {
					if got.Latency[name] <= 0 {
						t.Errorf("%s is %v", name, got.Latency[name])
					}
				}
				sum := int64(0)
				for i := range 5 {
					value, err := quorate.Ask(t.Context(), state, kv.Get{Key: kv.Key(fmt.Sprintf("bench:value:%d", i))})
					if err != nil || value.Text() != "abcdefghijklmnopqrstuvwxyzabcd" {
						t.Errorf("value %d is %v: %v", i, value, err)
					}
					counter, err := quorate.Ask(t.Context(), state, kv.Get{Key: kv.Key(fmt.Sprintf("bench:counter:%d", i))})
					if err != nil {
						t.Errorf("counter %d: %v", i, err)
					}
					sum += counter.Int()
				}
				// Half of the calls, give or take.
				if sum < got.Answered/3 || sum > 200 {
					t.Errorf("the counters are %d together, of %d calls", sum, got.Answered)
				}
				if size, err := quorate.Ask(t.Context(), state, kv.Size{}); err != nil || size.Keys != 10 {
					t.Errorf("%v keys: %v", size, err)
				}
			})
		})
	}
}

func TestLoad_Run_Calls(t *testing.T) {
	for _, proto := range protocols {
		t.Run(proto, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				state := inmem.New(kv.Service)
				got := n.mustRun(loadgen.Config{
					Proto: proto, Addrs: []string{n.serve(proto, state)}, Rate: 1000, Duration: 900 * time.Millisecond, Clients: 64, KeySpace: 5,
					Calls: []string{
						"INC 'a counter {n}' 2", "INC 'a counter {n}' 2", "inc {n}", `PUT "list {n}" {n}`, "MGET a {n} nothing",
						`TXN '{"then":[{"inc":{"key":"txn {n}","value":{n}}}]}'`,
					},
				})
				checkCalls(t, got, 900) // so that chance misses none of the 25 pairs of a call and a key
				if want := "INC 'a counter {n}' 2=2,inc {n}=1,"; !strings.HasPrefix(got.Mix, want) {
					t.Errorf("the mix is %s, want %s…", got.Mix, want)
				}
				for i := range 5 {
					for key, fits := range map[string]func(int64) bool{
						fmt.Sprintf("a counter %d", i): func(n int64) bool { return n >= 2 && n%2 == 0 },
						fmt.Sprint(i):                  func(n int64) bool { return n >= 1 },
						fmt.Sprintf("list %d", i):      func(n int64) bool { return n == int64(i) },
						fmt.Sprintf("txn %d", i):       func(n int64) bool { return i == 0 || n > 0 && n%int64(i) == 0 },
					} {
						value, err := quorate.Ask(t.Context(), state, kv.Get{Key: kv.Key(key)})
						if err != nil || !fits(value.Int()) {
							t.Errorf("%q is %v: %v", key, value, err)
						}
					}
				}
			})
		})
	}
}

func TestLoad_Run_Pipeline(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		for _, proto := range []string{loadgen.RESP, loadgen.Go} {
			state := inmem.New(kv.Service)
			var most atomic.Int64
			spy := answering{func(ctx context.Context, calls []quorate.Call) []quorate.Reply {
				most.Store(max(most.Load(), int64(len(calls)))) // there is one client
				return state.Execute(ctx, calls)
			}}
			got := n.mustRun(loadgen.Config{
				Proto: proto, Addrs: []string{n.serve(proto, spy)}, Rate: 1600, Duration: 100 * time.Millisecond, Pipeline: 16, Mix: []string{"put", "inc"},
			})
			checkCalls(t, got, 160)
			if most.Load() != 16 {
				t.Errorf("%s: at most %d calls at once", proto, most.Load())
			}
		}
	})
}

func TestLoad_Run_QueryWithoutResult_IsAnswered(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		for _, proto := range protocols {
			for _, stale := range []time.Duration{0, time.Second} {
				checkCalls(t, n.mustRun(loadgen.Config{
					Proto: proto, Addrs: []string{n.serve(proto, inmem.New(kv.Service))}, Rate: 500, Duration: 100 * time.Millisecond,
					Mix: []string{"get"}, Stale: stale,
				}), 50)
			}
		}
	})
}

func TestLoad_Run_Stale(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		for _, proto := range protocols {
			state := inmem.New(kv.Service)
			n.mustRun(loadgen.Config{
				Proto: proto, Addrs: []string{n.serve(proto, state)}, Rate: 100, Duration: 100 * time.Millisecond,
				Mix: []string{"put", "get"}, Stale: 1500 * time.Millisecond,
			})
			for _, call := range state.Calls {
				if call.Name == "GET" && call.StaleMax != 1500*time.Millisecond || call.Name == "PUT" && call.StaleMax != 0 {
					t.Errorf("%s: %s reads state of the last %v", proto, call.Name, call.StaleMax)
				}
			}
		}
	})
}

func TestLoad_Run_Failed(t *testing.T) {
	for _, proto := range protocols {
		t.Run(proto, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				state := inmem.New(kv.Service)
				var calls atomic.Int64
				some := answering{func(ctx context.Context, slice []quorate.Call) []quorate.Reply {
					replies := state.Execute(ctx, slice)
					for i := range replies {
						switch calls.Add(1) % 10 {
						case 3:
							replies[i].Err = quorate.Errorf(quorate.CodeWrongType, "not now")
						case 6:
							replies[i].Err = &quorate.Error{Code: quorate.CodeInternal, OutcomeUnknown: true, Message: "lost"}
						}
					}
					return replies
				}}
				got := n.mustRun(loadgen.Config{
					Proto: proto, Addrs: []string{n.serve(proto, some)}, Rate: 500, Duration: 200 * time.Millisecond, Clients: 4,
				})
				refused, unknown := got.Failed["not_applied"], got.Failed["unknown"]
				if got.Answered+got.Waiting+refused.Calls+unknown.Calls != 100 || refused.Calls < 5 || !strings.Contains(refused.First, "not now") {
					t.Errorf("answered %d, waiting %d, refused %+v", got.Answered, got.Waiting, refused)
				}
				// The Go client retries calls of unknown outcome.
				if proto != loadgen.Go && (unknown.Calls < 5 || !strings.Contains(unknown.First, "lost")) {
					t.Errorf("of unknown outcome are %+v", unknown)
				}
			})
		})
	}
}

// breaking starts a server that looks like a node, and hangs up at the first call.
func (n *network) breaking() (addr string) {
	t := n.t
	t.Helper()
	command := regexp.MustCompile(`^[A-Z]+\r\n$`) // of the Redis protocol
	l := n.listen()
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			serving.Go(func() {
				defer conn.Close()
				reader := bufio.NewReader(conn)
				for {
					line, err := reader.ReadString('\n')
					switch {
					case line == "ECHO\r\n":
						reader.ReadString('\n') // its length
						word, _ := reader.ReadString('\n')
						io.WriteString(conn, "+"+word)
					case err != nil, command.MatchString(line), strings.HasPrefix(line, "POST"):
						return
					case line == "GET /livez HTTP/1.1\r\n":
						io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
					}
				}
			})
		}
	})
	t.Cleanup(func() {
		l.Close()
		serving.Wait()
	})
	return l.Addr().String()
}

func TestLoad_Run_ConnectionLost(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		for _, proto := range []string{loadgen.RESP, loadgen.HTTP} {
			for name, outcome := range map[string]string{"put": "unknown", "inc": "unknown", "get": "not_applied"} {
				got := n.mustRun(loadgen.Config{
					Proto: proto, Addrs: []string{n.breaking()}, Rate: 50, Duration: 100 * time.Millisecond, Clients: 2, Mix: []string{name},
				})
				if f := got.Failed[outcome]; f.Calls == 0 || f.Calls+got.Waiting != 5 || !strings.HasPrefix(f.First, got.Addrs[0]+": ") {
					t.Errorf("%s %s: %s are %+v, waiting %d", proto, name, outcome, f, got.Waiting)
				}
			}
		}
	})
}

func TestLoad_Run_ConnectionLost_NextAddress(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		for _, proto := range []string{loadgen.RESP, loadgen.HTTP} {
			got := n.mustRun(loadgen.Config{
				Proto: proto, Addrs: []string{n.serve(proto, inmem.New(kv.Service)), n.breaking()}, Rate: 500, Duration: 200 * time.Millisecond, Clients: 10,
			})
			// Half of the clients start with the server that hangs up, and fail once each.
			if n := got.Failed["unknown"].Calls; n < 1 || n > 5 || n+got.Answered+got.Waiting != 100 || got.Answered < 50 {
				t.Errorf("%s: answered %d, waiting %d, failed %d", proto, got.Answered, got.Waiting, n)
			}
		}
	})
}

func TestLoad_Run_SpreadsClients(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		for _, proto := range protocols {
			missing := "nowhere:1"
			addrs := []string{missing}
			var nodes []*inmem.Executor
			for range 3 {
				nodes = append(nodes, inmem.New(kv.Service))
				addrs = append(addrs, n.serve(proto, nodes[len(nodes)-1]))
			}
			got := n.mustRun(loadgen.Config{Proto: proto, Addrs: addrs, Rate: 600, Duration: 200 * time.Millisecond, Clients: 6})
			checkCalls(t, got, 120)
			for i, node := range nodes {
				if n := len(node.Calls); n < 10 {
					t.Errorf("%s: node %d got %d calls", proto, i, n)
				}
			}
			if len(got.Addrs) != 3 || fmt.Sprint(got.Missing) != "["+missing+"]" {
				t.Errorf("%s: reached %s, missing %s", proto, got.Addrs, got.Missing)
			}
		}
	})
}

// member is a node of a cluster.
type member struct {
	*inmem.Executor
	cluster string
}

// Cluster returns the id that the Redis protocol server tells clients.
func (m member) Cluster() string { return m.cluster }

func TestLoad_Run_TwoClusters(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		a := n.serve(loadgen.RESP, member{inmem.New(kv.Service), "a"})
		b := n.serve(loadgen.RESP, member{inmem.New(kv.Service), "b"})
		load, err := loadgen.New(loadgen.Config{
			Service: kv.Service, Proto: loadgen.RESP, Addrs: []string{a, b}, Timeout: time.Minute, Dial: n.Host("client").Dial,
			Clients: 1, Pipeline: 1, KeySpace: 1, ValueSize: 1, Mix: []string{"put"}, Duration: 1,
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := load.Run(t.Context()); err == nil || !strings.HasPrefix(err.Error(), "the addresses belong to two clusters: ") {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestLoad_DeleteKeys(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		state := inmem.New(kv.Service)
		for _, key := range []kv.Key{"bench", "benches", "bench:an earlier run", "a", "z"} {
			if _, err := quorate.Do(t.Context(), state, kv.Put{Key: key, Value: values.Int(1)}); err != nil {
				t.Fatal(err)
			}
		}
		var pairs []quorate.Value
		for i := range 2500 { // several pages
			pairs = append(pairs, values.Bytes(fmt.Sprintf("bench:value:%d", i)), values.Int(1))
		}
		if _, err := quorate.Do(t.Context(), state, kv.MPut{Pairs: pairs}); err != nil {
			t.Fatal(err)
		}
		load, report := n.mustLoad(loadgen.Config{
			Proto: loadgen.Go, Addrs: []string{n.serve(loadgen.Go, state)}, Rate: 200, Duration: 200 * time.Millisecond, Mix: []string{"put", "inc"},
		})
		checkCalls(t, report, 40)
		if err := load.DeleteKeys(t.Context()); err != nil {
			t.Fatal(err)
		}
		page, err := quorate.Ask(t.Context(), state, kv.Scan{Limit: 100})
		if err != nil || fmt.Sprint(page.Keys) != "[a bench benches z]" {
			t.Errorf("left are %v: %v", page.Keys, err)
		}
	})
}
