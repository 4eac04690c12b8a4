package cli_test

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
)

// inCluster is an executor whose cluster is the result of a function.
type inCluster struct {
	quorate.Executor
	id func() string
}

func (c inCluster) Cluster() string { return c.id() }

func clusterNamed(id string) inCluster {
	return inCluster{&fake{reply: done}, func() string { return id }}
}

// plainAPI is an HTTP port that ignores the header Quorate-Cluster. It records all requests but those for
// the status.
type plainAPI struct {
	status string
	mu     sync.Mutex
	paths  []string // guarded by mu
}

func (o *plainAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/v1/status" {
		fmt.Fprint(w, o.status)
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.paths = append(o.paths, r.URL.Path)
	fmt.Fprint(w, "{}")
}

func (o *plainAPI) seen() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.paths)
}

// advertising returns the Redis address of the node 1 of the cluster far, whose advertised HTTP address leads to a handler.
func advertising(t *testing.T, handler http.Handler, change ...func(*respapi.Config)) string {
	status := fmt.Sprintf(`{"cluster":"far","id":"1","members":[{"id":"1","name":"n1","reached":true,"http":%q}]}`, listenHTTP(t, handler))
	return mustServe(t, clusterNamed("far"), append(change, withStatus(status))...)
}

func listenHTTP(t *testing.T, handler http.Handler) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

var httpCommands = []string{"rows get kv k", "rows put kv k {}", "rows delete kv k", "rows restore", "backup -", "verify", "log-level debug"}

func TestIdentity_MountedAPI_IsReached(t *testing.T) {
	far := &plainAPI{status: `{"cluster":"far","id":"1"}`}
	run(t, "", "verify", "--addr", advertising(t, http.NotFoundHandler()), "--http-addr", listenHTTP(t, http.StripPrefix("/api", far))+"/api")
	if len(far.seen()) != 1 {
		t.Errorf("the API has seen %q", far.seen())
	}
}

func TestIdentity_AnotherServer_GetsNoRequest(t *testing.T) {
	for _, status := range []string{`{"cluster":"near","id":"1"}`, `{"cluster":"far","id":"2"}`, `{"cluster":"","id":"2"}`, "hello"} {
		for _, line := range httpCommands {
			near, far := &plainAPI{status: status}, &plainAPI{status: `{"cluster":"far","id":"1"}`}
			args := append(strings.Fields(line), "--addr", advertising(t, near), "--timeout", "1m")
			if got := run(t, "", args...); got.exit == 0 || !strings.Contains(got.log, "--http-addr") {
				t.Errorf("%s with %s: %+v", line, status, got)
			}
			run(t, "", append(args, "--http-addr", listenHTTP(t, far))...)
			if len(near.seen()) != 0 || len(far.seen()) != 1 {
				t.Errorf("%s with %s: the other server got %q, and the member %q", line, status, near.seen(), far.seen())
			}
		}
	}
}

func TestIdentity_AnotherCluster_GetsNoPassword(t *testing.T) {
	api := httpapi.New(httpapi.Config{Executor: clusterNamed("near")}).Handler()
	addr := advertising(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Errorf("%s has the password", r.URL)
		}
		api.ServeHTTP(w, r)
	}), func(c *respapi.Config) { c.Users = auth.New(nil, auth.Config{Password: "secret"}) })
	got := run(t, "", "verify", "--addr", addr, "--password-file", mustWrite(t, "password", "secret"), "--timeout", "1m")
	if !strings.Contains(got.log, "belongs to another cluster") {
		t.Errorf("%+v", got)
	}
}

func TestIdentity_AddressChangesHands_ChangesNothing(t *testing.T) {
	for _, line := range []string{"members remove n1", "members make-leader n1", "upgrade finish"} {
		inBubble(t, func(t *testing.T) {
			var replaced atomic.Pointer[string]
			executor := inCluster{&fake{reply: done}, func() string { return *cmp.Or(replaced.Swap(new("near")), new("far")) }}
			addr := mustServe(t, executor, withStatus(`{"cluster":"far","level":1,"members":[{"id":"1","name":"n1","reached":true}]}`))
			got := run(t, "", append(strings.Fields(line), "--addr", addr)...)
			if got.exit == 0 || !strings.Contains(got.log, `is in cluster "near", but this command began with cluster far`) {
				t.Errorf("%s: %+v", line, got)
			}
		})
	}
}

// overheard is a connection that calls a function with all that it sends.
type overheard struct {
	net.Conn
	hear func(sent string)
}

func (o overheard) Write(b []byte) (int, error) {
	o.hear(string(b))
	return o.Conn.Write(b)
}

// The name disappears while the command reads the status.
func TestIdentity_RememberedAddress_OnlyItsClusterGetsThePassword(t *testing.T) {
	for _, c := range []struct {
		line, next string
		want       bool
	}{{"members make-leader n1", "far", true}, {"members make-leader n1", "near", false}, {"verify", "near", false}} {
		inBubble(t, func(t *testing.T) {
			named := func(addr string) string { return strings.Replace(addr, "127.0.0.1", "db", 1) }
			api := named(serveHTTP(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) })))
			var names memnet.Names
			names.Set("db", "127.0.0.1")
			var next atomic.Pointer[string]
			addr := mustServe(t, inCluster{&fake{reply: done}, func() string { return *cmp.Or(next.Load(), new("far")) }}, func(config *respapi.Config) {
				config.Users = auth.New(nil, auth.Config{Password: "secret"})
				config.Status = func(context.Context) any {
					names.Set("db")
					next.Store(&c.next)
					return map[string]any{"cluster": "far", "members": []any{map[string]any{"id": "1", "name": "n1", "reached": true, "http": api}}}
				}
			})
			var reached, sent atomic.Bool
			b, _ := bubbleOf(t)
			connect := func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := b.network.Host("client").Dial(ctx, addr)
				if err != nil || next.Load() == nil {
					return conn, err
				}
				reached.Store(true)
				return overheard{conn, func(text string) {
					sent.CompareAndSwap(false, strings.Contains(text, "secret") || strings.Contains(text, "Authorization"))
				}}, nil
			}
			var log strings.Builder
			args := append(strings.Fields(c.line), "--addr", named(addr), "--password-file", mustWrite(t, "password", "secret"))
			cli.Run(t.Context(), kv.Service, args, nil, new(strings.Builder), &log, cli.OnVirtualTime(connect), cli.WithLookup(names.Lookup))
			if !reached.Load() || sent.Load() != c.want {
				t.Errorf("%+v: connected: %t, password sent: %t: %s", c, reached.Load(), sent.Load(), &log)
			}
			time.Sleep(time.Second) // the servers learn of the closed connections
		})
	}
}
