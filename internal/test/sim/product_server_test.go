package sim_test

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

func httpAddr(i int) string { return host(i) + ":7300" }
func respAddr(i int) string { return host(i) + ":7301" }

// launch starts the node of a process: alone in a core plan, and inside a server in a product plan.
func (l *process) launch() (err error) {
	w, i := l.machine.sim, l.machine.index
	config := server.Config{Node: w.config(l.machine, l.disk, l.host)}
	if w.plan.Product == nil {
		l.node, err = node.Start(l.service, config.Node)
		return err
	}
	config.HTTP, config.RESP, config.Redis = httpAddr(i), respAddr(i), redis.Table()
	// TLS holds a mutex while it waits for the network, which stops virtual time.
	config.Password, config.Insecure = adminPassword, true
	w.configure(l, &config)
	return l.serve(config)
}

// errRestartWanted ends a server that would start its node again. It is no node.ErrRestart, at which the server retries.
var errRestartWanted = errors.New("the server restarts its node")

// serve runs a server until stopServer is called.
func (l *process) serve(config server.Config) error {
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	l.stopServer = func() {
		cancel()
		<-stopped
	}
	started, opened := make(chan *node.Node, 1), make(map[string]bool)
	platform.Of(&config.Node).ListenForClients = func(_, addr string) (net.Listener, error) {
		if opened[addr] { // after node.ErrRestart; the machine starts a new process instead
			return nil, errRestartWanted
		}
		opened[addr] = true
		return l.host.Listen(addr)
	}
	onStart := config.OnStart
	config.OnStart = func(n *node.Node, addrs map[string]string) {
		if onStart != nil {
			onStart(n, addrs)
		}
		started <- n
	}
	var err error
	go func() {
		defer close(stopped)
		err = server.Run(ctx, l.service, config)
		close(started)
	}()
	if l.node = <-started; l.node != nil {
		return nil
	}
	if errors.Is(err, errRestartWanted) {
		return node.ErrRestart
	}
	return err
}

// close closes the node. A server drains first, unless ctx has ended.
func (l *process) close(ctx context.Context) error {
	if l.stopServer == nil {
		return l.node.Close(ctx)
	}
	if ctx.Err() == nil {
		end := l.machine.sim.beginGap()
		l.stopServer()
		end()
	}
	defer l.stopServer()
	return l.node.Close(ctx)
}

// restartWith stops the node of a machine in order, makes a change, and starts the node again if it was running.
func (p *machine) restartWith(change func()) {
	p.exclusive(func() {
		runs := p.running() != nil
		p.closeNode(2 * time.Second)
		change()
		if runs {
			p.start()
		}
	})
}
