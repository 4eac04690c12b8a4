package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/sys/ports"
	"github.com/quorate/quorate/metrics"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/web"
)

// drainMax limits how long a node takes to transfer leadership and answer the calls in flight, and
// again to close.
const drainMax = 10 * time.Second

// instance is one start of the node, with everything that is bound to that node.
type instance struct {
	node      *node.Node
	executor  quorate.Executor // the node inside Config.Wrap
	users     *auth.Users
	dashboard *web.Dashboard
	http      *httpapi.Server
	resp      *respapi.Server
	// collector serves Config.Metrics. It remembers earlier scrapes.
	collector prometheus.Collector
	// handler is the handler of http with its check of the header Host, for Server.ServeHTTP.
	handler http.Handler
	// mounted is the requests in Server.ServeHTTP.
	mounted requests
}

// runNode runs the node once. The ports are open before the node is ready, and early calls wait.
func (s *Server) runNode(ctx context.Context) error {
	// The ports come first, because a port in use is the most common mistake.
	listeners, err := ports.OpenWith(platform.Of(&s.config.Node).ListenForClients, s.config.clientPorts()...)
	if err != nil {
		return err
	}
	defer listeners.Close()
	in, err := s.start(ctx, listeners)
	if err != nil {
		return err
	}
	defer s.retire()
	apis := listeners.Serve(map[string]ports.Server{ports.HTTP: in.http, ports.RESP: in.resp})
	stopBackground := s.runBackground(ctx, in)
	own := s.startTasks(s.withUsers(WithTrusted(s.withHosts(ctx), s.trusted), in.users), in.node, listeners)

	select {
	case <-own.serving.Done():
	case <-in.node.Done():
	case <-apis.Stopped():
	}
	var failure error
	if ctx.Err() != nil {
		s.config.Log.Info("stopping")
	} else {
		failure = context.Cause(own.serving)
	}
	own.fail(nil) // later errors are only logged
	ctx = context.WithoutCancel(ctx)
	s.drain(ctx, in, apis, own)
	stopBackground() // after the last write, so that the archived log has it
	closing, cancel := context.WithTimeout(ctx, drainMax)
	defer cancel()
	if err := in.node.Close(closing); err != nil {
		_ = apis.Wait() // the node's error is the cause, and the node has logged it
		return fmt.Errorf("%w: %w", ErrStopped, err)
	}
	if err := cmp.Or(failure, apis.Wait()); err != nil {
		s.config.Log.Error("the node stopped", "error", err)
		return fmt.Errorf("%w: %w", ErrStopped, err)
	}
	return nil
}

// start starts the node, creates its API servers, and makes the instance the current one.
func (s *Server) start(ctx context.Context, listeners ports.Listeners) (*instance, error) {
	config := s.config.withListeners(listeners)
	config.HTTP = cmp.Or(config.HTTP, s.config.reachable(s.config.HTTP, listeners[ports.HTTP]))
	config.RESP = cmp.Or(config.RESP, s.config.reachable(s.config.RESP, listeners[ports.RESP]))
	config.Restore = interruptRestore(ctx, config.Restore)
	var commands *web.CommandLine
	if config.RESP != "" && s.config.CommandLine != nil {
		commands = s.config.CommandLine(config.RESP)
	}
	if commands != nil {
		config.RecoverCommand = commands.Program + " recover" + commands.Flags
		config.InitCommand = commands.Program + " " + cmp.Or(commands.Renamed["init"], "init") + commands.Flags
	}
	n, err := node.Start(s.service, config)
	if err != nil {
		return nil, err
	}
	executor, err := s.config.executorOf(n)
	if err != nil {
		return nil, errors.Join(err, n.Close(context.Background()))
	}
	if s.config.OnStart != nil {
		s.config.OnStart(n, listeners.Addrs())
	}
	in := &instance{node: n, executor: executor}
	s.mu.Lock()
	defer s.mu.Unlock()
	in.users = auth.New(n, s.logins())
	in.dashboard = web.New(web.Config{Status: n.Status, CheckAdmin: in.users.CheckAdmin, CommandLine: commands})
	in.resp = s.newRESP(in, config.RESP)
	in.http = s.newHTTP(in)
	in.collector = metrics.NewCollector(s.metricsOf(in))
	in.handler = in.http.CheckHost(in.http.Handler())
	s.current = in
	s.announce()
	return in, nil
}

// retire records that no node runs.
func (s *Server) retire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = nil
}

// runBackground runs the dashboard and the backups until stop is called, even if ctx ends before.
func (s *Server) runBackground(ctx context.Context, in *instance) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { in.dashboard.Run(ctx) })
	if s.scheduler != nil {
		running.Go(func() { s.scheduler.Run(ctx, in.node) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// drain transfers leadership, ends waits and watches, answers the calls in flight, and stops the caller's functions.
func (s *Server) drain(ctx context.Context, in *instance, apis *ports.Group, own *tasks) {
	ctx, cancel := context.WithTimeout(ctx, drainMax)
	defer cancel()
	// Leadership goes first, so that the other nodes serve while this one drains.
	in.node.TransferLeadership(raftgroup.ForShutdown(ctx))
	own.cancel()
	in.node.EndWaits() // after the cancellation, so that a task takes the end of its watch for the stop
	err := apis.Shutdown(ctx)
	own.wait(ctx)
	// Only now, because a listener may have mounted the server, and has to answer the requests that it has accepted.
	if !closesBefore(ctx, in.mounted.close()) {
		err = cmp.Or(err, ctx.Err())
	}
	if err != nil {
		s.config.Log.Warn("some calls were not answered", "error", err)
	}
}
