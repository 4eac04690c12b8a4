package cli

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/web"
)

// apiServer serves one API: HTTP or the Redis protocol.
type apiServer interface {
	// Serve serves until Shutdown is called, and returns nil then.
	Serve(net.Listener) error
	// Shutdown answers the calls in flight, until ctx ends.
	Shutdown(ctx context.Context) error
}

// ports is the listeners of a server. resp may be nil.
type ports struct{ http, resp net.Listener }

// open opens the ports before anything else happens, because a port in use is the most common
// mistake.
func (s *server) open() (opened ports, err error) {
	if opened.http, err = net.Listen("tcp", s.http); err != nil {
		if nodeAnswers(s.http) {
			return ports{}, failed("a node already runs here: it answers at http://%s; stop it, or start another with --http, --resp, --peer and --data-dir", s.http)
		}
		return ports{}, failed("open the HTTP port: %v; choose another with --http", err)
	}
	if s.resp.addr != "" {
		if opened.resp, err = net.Listen("tcp", s.resp.addr); err != nil {
			opened.close()
			return ports{}, failed("open the port of the Redis protocol: %v; choose another with --resp", err)
		}
	}
	return opened, nil
}

// nodeAnswers reports whether a node serves HTTP at addr.
func nodeAnswers(addr string) bool {
	client := http.Client{Timeout: time.Second}
	response, err := client.Get("http://" + addr + "/livez")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 64)) // a short answer is not a node's
	return strings.Contains(string(body), `"live":true`)
}

func (p ports) close() {
	for _, listener := range []net.Listener{p.http, p.resp} {
		if listener != nil {
			_ = listener.Close() // no client was accepted
		}
	}
}

// respAddr returns the address of the Redis protocol, or "".
func (p ports) respAddr() string {
	if p.resp == nil {
		return ""
	}
	return p.resp.Addr().String()
}

// apis returns the API servers of a node.
func (s *server) apis(n *node.Node, users *auth.Users, dashboard *web.Dashboard, respAddress string) (servers apiServers) {
	status := func(ctx context.Context) any { return n.Status(ctx) }
	servers.http = httpapi.New(httpapi.Config{
		Service:       s.program.service,
		Executor:      n,
		Status:        status,
		Members:       func(ctx context.Context) any { return n.Status(ctx).Members },
		RemoveMember:  n.RemoveMember,
		MakeLeader:    n.MakeLeader,
		UpgradeStatus: func(ctx context.Context) any { return n.Status(ctx).Upgrade() },
		FinishUpgrade: n.FinishUpgrade,
		ContentHash:   n.ContentHash,
		Backup:        n.Backup,
		View:          n.View,
		Page:          dashboard.Page(),
		Routes:        s.observingRoutes(n, dashboard, &servers),
		Ready:         n.Ready,
		LocallyReady:  n.LocallyReady,
		TLS:           s.security.tls,
		AlsoPlain:     s.security.alsoPlain,
		Users:         users,
		Hosts:         s.hosts(),
		Log:           s.config.Log,
	})
	servers.resp = respapi.New(respapi.Config{
		Service:       s.program.service,
		Executor:      n,
		Table:         s.program.table,
		Address:       respAddress,
		TLS:           s.security.tls,
		AlsoPlain:     s.security.alsoPlain,
		Users:         users,
		MaxClients:    int(s.resp.maxClients),
		Status:        status,
		RemoveMember:  n.RemoveMember,
		MakeLeader:    n.MakeLeader,
		FinishUpgrade: n.FinishUpgrade,
		Recover: func(ctx context.Context, confirmed bool, lost []string) (any, error) {
			if confirmed {
				return n.Recover(ctx, lost...)
			}
			return n.PlanRecovery(ctx, lost...)
		},
		Voters:  n.Voters,
		Version: version(),
		Log:     s.config.Log,
	})
	return servers
}

// servers is the API servers of a node while they run.
type servers struct {
	all     []apiServer
	serving sync.WaitGroup
	ended   chan struct{} // closed when one stops
	once    sync.Once

	// mu guards err.
	mu  sync.Mutex
	err error
}

// serve begins to accept clients.
func (p ports) serve(apis apiServers) *servers {
	d := &servers{ended: make(chan struct{})}
	d.start(apis.http, p.http)
	if p.resp != nil {
		d.start(apis.resp, p.resp)
	}
	return d
}

func (d *servers) start(one apiServer, listener net.Listener) {
	d.all = append(d.all, one)
	d.serving.Go(func() {
		err := one.Serve(listener)
		d.mu.Lock()
		d.err = errors.Join(d.err, err)
		d.mu.Unlock()
		d.once.Do(func() { close(d.ended) })
	})
}

// stopped returns a channel that is closed when a server stops.
func (d *servers) stopped() <-chan struct{} { return d.ended }

// shutdown shuts down all servers in parallel.
func (d *servers) shutdown(ctx context.Context) error {
	var shutting sync.WaitGroup
	errs := make([]error, len(d.all))
	for i, one := range d.all {
		shutting.Go(func() { errs[i] = one.Shutdown(ctx) })
	}
	shutting.Wait()
	return errors.Join(errs...)
}

// wait waits until all servers have stopped, and returns their errors.
func (d *servers) wait() error {
	d.serving.Wait()
	return d.err
}
