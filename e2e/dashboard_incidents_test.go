//go:build unix

package e2e

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// launcher starts and kills the processes of a program for browser/nodes.js, so that they end with the test even if the script
// is killed.
type launcher struct {
	t       *testing.T
	program string

	// mu guards running, which has the processes by the names that the script has given them.
	mu      sync.Mutex
	running map[string]*procs.Child
}

// ServeHTTP kills the process with a name, and starts another one if the request has arguments.
func (l *launcher) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Name      string
		Args, Env []string
	}
	err := json.NewDecoder(r.Body).Decode(&request)
	l.mu.Lock()
	defer l.mu.Unlock()
	if old := l.running[request.Name]; old != nil {
		_ = old.Kill() // a removed node has ended by itself
		delete(l.running, request.Name)
	}
	if err == nil && request.Args != nil {
		p := procs.New(l.t, "./"+filepath.Base(l.program), request.Args...)
		p.Dir, p.Env = filepath.Dir(l.program), append(os.Environ(), request.Env...)
		l.running[request.Name] = p
		err = p.Start()
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// Each case of browser/incidents.js has a cluster of its own, whose nodes it kills, restarts or removes.
func TestDashboard_Incidents(t *testing.T) {
	const nodes, portsEach = 4, 3
	browser, addrs := needBrowser(t), testkit.FreeAddrs(t, nodes*portsEach)
	billing := procs.MustBuild(t, "..", "./web/testdata/billing")
	server := httptest.NewServer(&launcher{t: t, program: billing, running: make(map[string]*procs.Child)})
	defer server.Close()
	t.Setenv("LAUNCHER", server.URL)
	t.Setenv("ADDRESSES", strings.Join(addrs, ","))
	t.Setenv("FOLDER", filepath.Dir(billing))
	runScenario(t, browser, "incidents", addrs[0], filepath.Dir(billing))
}
