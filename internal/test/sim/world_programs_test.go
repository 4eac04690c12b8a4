package sim_test

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	goclient "github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/test/memnet"
)

// program is a process on its own machine that calls the cluster as the user appUser.
type program struct {
	sim    *simulation
	host   *memnet.Host
	client *goclient.Client
	http   *http.Client
}

// programs holds the programs of a run by name.
type programs struct {
	mu     sync.Mutex
	byName map[string]*program
}

// programFor returns the program of a feature. With the setting shared-client, all features have the same program.
func (w *simulation) programFor(name string) *program {
	if w.plan.has("shared-client") {
		name = "app"
	}
	all := stateOf[programs](w)
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byName == nil {
		all.byName = make(map[string]*program)
	}
	if all.byName[name] == nil {
		all.byName[name] = w.newProgram(name)
	}
	return all.byName[name]
}

// programNames returns the hosts of the programs so far.
func (w *simulation) programNames() []string {
	all := stateOf[programs](w)
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.Sorted(maps.Keys(all.byName))
}

func (w *simulation) newProgram(name string) *program {
	g := &program{sim: w, host: w.net.Host(name)}
	config := goclient.Config{Dial: g.host.Dial, Login: w.login, Log: slog.New(eventLogHandler{w, name})}
	delay := func() time.Duration { return w.plan.Links.Delay }
	for _, i := range source(w.plan.Seed, "program "+name).Perm(len(w.machines)) {
		config.Addrs = append(config.Addrs, respAddr(i))
		w.net.Delay(name, host(i), delay)
		w.net.Delay(host(i), name, delay)
	}
	var err error
	if g.client, err = goclient.Open(w.releases().chain[0].service, config); err != nil {
		panic(err) // a mistake of the simulator
	}
	g.http = &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		return g.host.Dial(ctx, addr)
	}}}
	return g
}

// dialTimeout limits the dials of HTTP and Redis clients.
const dialTimeout = 2 * time.Second

func (w *simulation) closePrograms() {
	for _, g := range stateOf[programs](w).byName {
		g.client.Close()
		g.http.CloseIdleConnections()
		g.host.PowerOff()
	}
}

// request sends an HTTP request to the node of a machine.
func (g *program) request(ctx context.Context, at int, method, path string, body []byte, id quorate.CallID) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+httpAddr(at)+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.GetBody = nil // or net/http would resend a request with an id, and hide the unknown outcome of the first attempt
	r.SetBasicAuth(g.sim.login())
	if id != "" {
		r.Header.Set("Idempotency-Key", string(id))
	}
	return g.http.Do(r)
}
