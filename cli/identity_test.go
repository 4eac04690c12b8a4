package cli_test

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/httpapi"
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

// olderAPI is the HTTP port of a release that ignores the header Quorate-Cluster. It records all requests but those for
// the status.
type olderAPI struct {
	status string
	mu     sync.Mutex
	paths  []string // guarded by mu
}

func (o *olderAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/v1/status" {
		fmt.Fprint(w, o.status)
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.paths = append(o.paths, r.URL.Path)
	fmt.Fprint(w, "{}")
}

func (o *olderAPI) seen() []string {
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
	far := &olderAPI{status: `{"cluster":"far","id":"1"}`}
	run(t, "", "verify", "--addr", advertising(t, http.NotFoundHandler()), "--http-addr", listenHTTP(t, http.StripPrefix("/api", far))+"/api")
	if len(far.seen()) != 1 {
		t.Errorf("the API has seen %q", far.seen())
	}
}

func TestIdentity_AnotherServer_GetsNoRequest(t *testing.T) {
	for _, status := range []string{`{"cluster":"near","id":"1"}`, `{"cluster":"far","id":"2"}`, `{"cluster":"","id":"2"}`, "hello"} {
		for _, line := range httpCommands {
			near, far := &olderAPI{status: status}, &olderAPI{status: `{"cluster":"far","id":"1"}`}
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
