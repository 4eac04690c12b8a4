// Package server runs a node in the caller's process, with everything needed to operate it: the HTTP API, the Redis
// protocol, users, TLS, the dashboard, metrics and scheduled backups. The commands of package cli work against it.
//
//	err := server.Run(ctx, service, server.Config{
//		Node:    node.Config{Dir: "data", Peer: "10.0.0.1:7302", Join: members},
//		HTTP:    ":7300",
//		RESP:    ":7301",
//		Secret:  secret,
//		Backups: backup.Schedule{Store: backup.Dir("/mnt/backups")},
//	})
//
// The package reads no flags, handles no signals, sets no memory limit and registers nothing globally, so any
// number of servers can run in one process. Package cli adds those things. See docs/build/embedding.md.
package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"sync"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/base/logqueue"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/node"
)

// ErrStopped is wrapped by the error of a server that had started, and then stopped because of a failure. The
// failure is also logged. Server.Node returns ErrStopped after a clean stop.
var ErrStopped = errors.New("the node stopped")

// Server is a node and its API servers. It is a quorate.DB that follows the node across restarts, and an http.Handler. It
// is safe for concurrent use.
type Server struct {
	guardFunc
	service   *quorate.Service
	config    Config
	tls       *tls.Config       // of the ports for clients; nil without TLS
	scheduler *backup.Scheduler // nil without a schedule
	logQueues []*logqueue.Queue // of the loggers in config
	// trusted accepts config.TrustedOrigins.
	trusted *http.CrossOriginProtection
	// feeds is for the feeds that call the server, and so outlive each node.
	feeds *nodeinfo.Feeds

	// mu guards the fields below.
	mu sync.Mutex
	// password is Config.Password, or what has replaced it.
	password string
	// current is nil while no node runs.
	current *instance
	// ran is set when Run is called. ended is nil until Run returns, and is the error of Node from then on.
	ran   bool
	ended error
	// changed is closed and replaced when current or ended is set.
	changed chan struct{}
}

// Run is New followed by Server.Run.
func Run(ctx context.Context, service *quorate.Service, config Config) error {
	s, err := New(service, config)
	if err != nil {
		return err
	}
	return s.Run(ctx)
}

// New checks a configuration and returns its server. It opens neither ports nor the data directory.
func New(service *quorate.Service, config Config) (*Server, error) {
	if service == nil {
		return nil, errors.New("a server needs a service")
	}
	if err := config.check(); err != nil {
		return nil, err
	}
	s := &Server{service: service, config: config, password: config.Password, changed: make(chan struct{})}
	var err error
	if s.trusted, err = trustOrigins(config.TrustedOrigins); err != nil {
		return nil, err
	}
	s.queueLogs()
	if err := s.schedule(); err != nil {
		return nil, err
	}
	if err := s.secure(); err != nil {
		return nil, err
	}
	if err := s.config.Node.Check(); err != nil {
		return nil, err
	}
	s.service = bridge.WithSizeLimit(service, config.Node.ArgsBytesMax) // as each node runs it
	s.guardFunc = s.followGuard()
	s.feeds = nodeinfo.NewFeeds(share.BudgetOf(config.Node.MemoryBytes))
	return s, nil
}

// schedule creates the scheduler of the backups, if there is a schedule.
func (s *Server) schedule() (err error) {
	schedule, n := s.config.Backups, &s.config.Node
	if schedule.Store == nil || n.Frozen {
		return nil
	}
	if s.scheduler, err = backup.NewScheduler(schedule); err != nil {
		return err
	}
	n.Backups = s.scheduler.Status
	if n.LogRetention != 0 || n.TrailingEntries != 0 { // the node's default is longer
		n.LogRetention = max(n.LogRetention, backup.LogRetention)
	}
	return nil
}

// Run serves until ctx ends, and then returns nil. It starts the node again after node.ErrRestart. It returns an
// error if the server cannot start, or if it fails later: see ErrStopped and node.ErrPermanent.
//
// To stop, the server transfers leadership, answers the calls in flight, stops tasks and listeners, archives the
// rest of the log, and closes the node. That takes less than 30 s, and up to 5 s more with a stalled logger. A restore from
// node.Config.Restore is interrupted at its next Read, and the next start restores again.
// Pass ctx to backup.OpenAt, so that a Read that waits for the network ends too.
func (s *Server) Run(ctx context.Context) (err error) {
	s.mu.Lock()
	ran := s.ran
	s.ran = true
	s.mu.Unlock()
	if ran {
		return errors.New("a server runs only once: create another with New")
	}
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.ended = cmp.Or(err, ErrStopped)
		s.announce()
	}()
	defer s.flushLogs()
	unregister, err := s.register()
	if err != nil {
		return err
	}
	defer unregister()
	for ctx.Err() == nil {
		err := s.runNode(ctx)
		if !errors.Is(err, node.ErrRestart) {
			return err
		}
		if s.config.OnRestart != nil && ctx.Err() == nil {
			s.config.OnRestart(err)
		}
	}
	return nil
}

// Node waits until Run has started the node, and returns it. The node may have no leader yet. Do not keep it,
// because node.ErrRestart replaces it: for calls, use the Server itself. After Run has returned, Node returns Run's error, or ErrStopped.
func (s *Server) Node(ctx context.Context) (*node.Node, error) {
	in, err := s.await(ctx, nil)
	if err != nil {
		return nil, err
	}
	return in.node, nil
}

// running returns the current instance, or nil.
func (s *Server) running() *instance {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// await waits until there is a current instance other than old, which may be nil.
func (s *Server) await(ctx context.Context, old *instance) (*instance, error) {
	for {
		s.mu.Lock()
		in, ended, changed := s.current, s.ended, s.changed
		s.mu.Unlock()
		if in != nil && in != old || ended != nil {
			return in, ended
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// announce wakes the callers of await. The caller holds s.mu.
func (s *Server) announce() {
	close(s.changed)
	s.changed = make(chan struct{})
}
