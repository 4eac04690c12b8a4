package httpapi_test

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// BenchmarkHandle compares the rate of a declared route under ServeHandler with that of the built-in route of the same node. Both
// have 16 connections, and take turns, so that they share the noise of the machine. An iteration is one turn of each. The
// figures are medians of the iterations, because one slow sync would shift a ratio of sums by several percent.
func BenchmarkHandle(b *testing.B) {
	builtIn, declared := startWarehouse(b)
	lines := `"lines":[` + strings.Repeat(`{"item":"a bolt of 8 mm","amount":12,"tags":["steel","new"]},`, 499) + `{"item":"a nut","amount":1,"tags":[]}]`
	for _, c := range []struct {
		name, path string
		// fields is the JSON that both routes get.
		fields  string
		withKey bool
		// each is the number of requests of a connection in a turn.
		each int
	}{
		{name: "command", path: "/restock", each: 50},
		{name: "command-with-key", path: "/restock", withKey: true, each: 50},
		{name: "query", path: "/inspect", each: 50},
		{name: "command-with-500-lines", path: "/deliver", fields: lines, each: 4},
	} {
		b.Run(c.name, func(b *testing.B) {
			withItem := strings.TrimSuffix(`"item":"a",`+c.fields, ",")
			loads := [2]*routeLoad{
				{conns: dialMany(b, builtIn), path: c.path, body: "{" + withItem + "}", withKey: c.withKey, each: c.each},
				{conns: dialMany(b, declared), path: c.path, body: "{" + c.fields + "}", withKey: c.withKey, each: c.each},
			}
			var ratios []float64
			for turn := 0; b.Loop(); turn++ {
				loads[turn%2].run(b)
				loads[1-turn%2].run(b)
				ratios = append(ratios, loads[1].rates[turn]/loads[0].rates[turn])
			}
			b.ReportMetric(median(loads[0].rates), "built-in/s")
			b.ReportMetric(median(loads[1].rates), "declared/s")
			b.ReportMetric(median(ratios), "ratio")
		})
	}
}

// BenchmarkHandle_WithoutCall measures what a declared route does before and after its call, which costs nothing here.
func BenchmarkHandle_WithoutCall(b *testing.B) {
	for _, c := range []struct{ name, method, target, body string }{
		{"path", http.MethodGet, "/shelves/7", ""},
		{"parameters", http.MethodGet, "/shelves/7?tags=steel&tags=new&within=1m&limit=50", ""},
		{"body", http.MethodPost, "/signatures", `{"text":"a bolt of 8 mm","org":"acme","place":{"folder":"orders","rights":{}}}`},
	} {
		b.Run(c.name, func(b *testing.B) {
			mux := routesWithoutCalls()
			r, w := httptest.NewRequest(c.method, c.target, nil), discardingWriter{make(http.Header), b}
			b.ReportAllocs()
			for b.Loop() {
				if c.body != "" {
					r.Body, r.ContentLength = io.NopCloser(strings.NewReader(c.body)), int64(len(c.body))
				}
				mux.ServeHTTP(w, r)
			}
		})
	}
}

// routesWithoutCalls returns routes whose calls succeed immediately.
func routesWithoutCalls() *http.ServeMux {
	mux, routes := newRoutes(idleExecutor{})
	httpapi.Handle(routes, "GET /shelves/{shelf}", func(_ *http.Request, f *Find) (string, error) {
		f.Tenant = "acme"
		return "ann", nil
	}, "Tenant")
	httpapi.Handle(routes, "POST /signatures", asAnn[Sign])
	return mux
}

type idleExecutor struct{}

func (idleExecutor) Service() *quorate.Service { return signing }

func (idleExecutor) Execute(_ context.Context, calls []quorate.Call) []quorate.Reply {
	return make([]quorate.Reply, len(calls))
}

// discardingWriter is a ResponseWriter that takes deadlines, and only the status 200.
type discardingWriter struct {
	header http.Header
	t      testing.TB
}

func (w discardingWriter) Header() http.Header            { return w.header }
func (discardingWriter) Write(p []byte) (int, error)      { return len(p), nil }
func (discardingWriter) SetReadDeadline(time.Time) error  { return nil }
func (discardingWriter) SetWriteDeadline(time.Time) error { return nil }

func (w discardingWriter) WriteHeader(status int) {
	if status != http.StatusOK {
		w.t.Fatalf("got the status %d", status)
	}
}

// Deliver is a command with large arguments.
type Deliver struct {
	Item  string
	Lines []DeliveredLine
}

type DeliveredLine struct {
	Item   string
	Amount int64
	Tags   []string
}

func (d Deliver) Apply(tx *quorate.Tx) (int, error) {
	deliveries.Put(tx, d.Item, d.Lines)
	return len(d.Lines), nil
}

var deliveries = quorate.NewTable[string, []DeliveredLine]("deliveries")

// startWarehouse runs a node, and returns the addresses of its built-in routes and of its declared ones.
func startWarehouse(b *testing.B) (builtIn, declared string) {
	builtIn, declared = testkit.FreeAddr(b), testkit.FreeAddr(b)
	serve := func(ctx context.Context, port net.Listener, n *node.Node) error {
		mux, routes := newRoutes(n)
		httpapi.Handle(routes, "POST /restock", func(r *http.Request, op *Restock) (string, error) {
			op.Item = r.Header.Get("User")
			return op.Item, nil
		}, "Item")
		httpapi.Handle(routes, "POST /inspect", func(r *http.Request, op *Inspect) (string, error) {
			op.Item = r.Header.Get("User")
			return op.Item, nil
		}, "Item")
		httpapi.Handle(routes, "POST /deliver", func(r *http.Request, op *Deliver) (string, error) {
			op.Item = r.Header.Get("User")
			return op.Item, nil
		}, "Item")
		return server.ServeHandler(ctx, port, mux)
	}
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	config := server.Config{
		Node: node.Config{Dir: b.TempDir(), Peer: testkit.FreeAddr(b), Alone: true}, HTTP: builtIn,
		Listeners: []server.Listener{{Name: "web", Addr: declared, Serve: serve}},
	}
	service := quorate.Define("depot", warehouse, deliveries, quorate.Write[Deliver]("DELIVER", ""))
	running.Go(func() {
		if err := server.Run(ctx, service, config); err != nil {
			b.Error(err)
		}
	})
	b.Cleanup(func() {
		stop()
		running.Wait()
	})
	testkit.WaitFor(b, "the first item", func() error {
		conn, err := net.Dial("tcp", builtIn)
		if err != nil {
			return err
		}
		defer conn.Close()
		return exchange(conn, bufio.NewReader(conn), "/restock", "", `{"item":"a"}`)
	})
	return builtIn, declared
}

// routeLoad is the connections to one route, and what they have done.
type routeLoad struct {
	conns      []net.Conn
	path, body string
	withKey    bool
	each       int       // requests of a connection in a turn
	rates      []float64 // of its turns, in requests per second
}

func dialMany(b *testing.B, addr string) (conns []net.Conn) {
	for range 16 {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { conn.Close() })
		conns = append(conns, conn)
	}
	return conns
}

func (l *routeLoad) run(b *testing.B) {
	began := time.Now()
	var callers sync.WaitGroup
	for _, conn := range l.conns {
		callers.Go(func() {
			answers := bufio.NewReader(conn)
			for range l.each {
				var key string
				if l.withKey {
					key = "Idempotency-Key: " + rand.Text() + "\r\n" // random, as clients make them
				}
				if err := exchange(conn, answers, l.path, key, l.body); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	callers.Wait()
	l.rates = append(l.rates, float64(l.each*len(l.conns))/time.Since(began).Seconds())
}

func median(figures []float64) float64 { return slices.Sorted(slices.Values(figures))[len(figures)/2] }

// exchange sends a request, and reads its answer.
func exchange(conn net.Conn, answers *bufio.Reader, path, header, body string) error {
	if _, err := fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nUser: a\r\n%sContent-Length: %d\r\n\r\n%s", path, header, len(body), body); err != nil {
		return err
	}
	response, err := http.ReadResponse(answers, nil)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d: %s", response.StatusCode, text)
	}
	return err
}
