package ports

import (
	"context"
	"errors"
	"net"
	"sync"
)

// Server serves one API: HTTP or the Redis protocol.
type Server interface {
	// Serve serves until Shutdown is called, and returns nil then.
	Serve(net.Listener) error
	// Shutdown answers the calls in flight, until ctx ends.
	Shutdown(ctx context.Context) error
}

// Group is API servers while they run.
type Group struct {
	servers []Server
	serving sync.WaitGroup
	// ended gets the result of each call of Serve. stopped is closed after the first.
	ended   chan error
	stopped chan struct{}
}

// Serve runs each server on the port of its name, if that port is open.
func (l Listeners) Serve(servers map[string]Server) *Group {
	g := &Group{ended: make(chan error, len(servers)), stopped: make(chan struct{})}
	stop := sync.OnceFunc(func() { close(g.stopped) })
	for name, server := range servers {
		g.servers = append(g.servers, server)
		if listener := l[name]; listener != nil {
			g.serving.Go(func() {
				g.ended <- server.Serve(listener)
				stop()
			})
		}
	}
	return g
}

// Stopped returns a channel that is closed when a server stops.
func (g *Group) Stopped() <-chan struct{} { return g.stopped }

// Shutdown shuts down all servers in parallel.
func (g *Group) Shutdown(ctx context.Context) error {
	var shutting sync.WaitGroup
	errs := make([]error, len(g.servers))
	for i, server := range g.servers {
		shutting.Go(func() { errs[i] = server.Shutdown(ctx) })
	}
	shutting.Wait()
	return errors.Join(errs...)
}

// Wait waits until all servers have stopped, and returns their errors.
func (g *Group) Wait() (err error) {
	g.serving.Wait()
	for len(g.ended) > 0 {
		err = errors.Join(err, <-g.ended)
	}
	return err
}
