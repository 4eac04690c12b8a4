package world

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
	"github.com/quorate/quorate/internal/test/sim/draw"
)

// Program is a process on its own machine that calls the cluster as the user appUser.
type Program struct {
	World  *World
	Host   *memnet.Host
	Client *goclient.Client
	http   *http.Client
}

// programs holds the programs of a run by name.
type programs struct {
	mu     sync.Mutex
	byName map[string]*Program
}

// ProgramFor returns the program of a feature. With the setting shared-client, all features have the same program.
func (w *World) ProgramFor(name string) *Program {
	if w.Plan.Has("shared-client") {
		name = "app"
	}
	all := StateOf[programs](w)
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byName == nil {
		all.byName = make(map[string]*Program)
	}
	if all.byName[name] == nil {
		all.byName[name] = w.newProgram(name)
	}
	return all.byName[name]
}

// ProgramNames returns the hosts of the programs so far.
func (w *World) ProgramNames() []string {
	all := StateOf[programs](w)
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.Sorted(maps.Keys(all.byName))
}

func (w *World) newProgram(name string) *Program {
	g := &Program{World: w, Host: w.Net.Host(name)}
	config := goclient.Config{Dial: g.Host.Dial, Login: w.Login, Log: slog.New(eventLogHandler{w, name})}
	config.WriteToLeader = draw.Source(w.Plan.Seed, "writes of "+name).IntN(2) == 0
	delay := func() time.Duration { return w.Plan.Links.Delay }
	for _, i := range draw.Source(w.Plan.Seed, "program "+name).Perm(len(w.Machines)) {
		config.Addrs = append(config.Addrs, RESPAddr(i))
		w.Net.Delay(name, Host(i), delay)
		w.Net.Delay(Host(i), name, delay)
	}
	var err error
	if g.Client, err = goclient.Open(w.Releases().chain[0].Service, config); err != nil {
		panic(err) // a mistake of the simulator
	}
	g.http = &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, DialTimeout)
		defer cancel()
		return g.Host.Dial(ctx, addr)
	}}}
	return g
}

// DialTimeout limits the dials of HTTP and Redis clients.
const DialTimeout = 2 * time.Second

// ClosePrograms closes all programs. Their workloads must have ended.
func (w *World) ClosePrograms() {
	for _, g := range StateOf[programs](w).byName {
		g.Client.Close()
		g.http.CloseIdleConnections()
		g.Host.PowerOff()
	}
}

// Request sends an HTTP request to the node of a machine.
func (g *Program) Request(ctx context.Context, at int, method, path string, body []byte, id quorate.CallID) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+HTTPAddr(at)+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.GetBody = nil // or net/http would resend a request with an id, and hide the unknown outcome of the first attempt
	r.SetBasicAuth(g.World.Login())
	if id != "" {
		r.Header.Set("Idempotency-Key", string(id))
	}
	return g.http.Do(r)
}
