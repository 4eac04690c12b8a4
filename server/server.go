// Package server runs a node with everything that operates it, in the process of its caller: the HTTP API, the
// Redis protocol, users, TLS, the dashboard, metrics and scheduled backups. The commands of package cli work
// against it.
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
// number of servers run in one process. Package cli adds those things. See docs/EMBEDDING.md.
package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"sync"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/node"
)

// ErrStopped is wrapped by the error of a server that had started, and then stopped because of a failure. The log
// has that failure too.
var ErrStopped = errors.New("the node stopped")

// Server is a node and its API servers. It is safe for concurrent use.
type Server struct {
	service   *quorate.Service
	config    Config
	tls       *tls.Config       // of the ports for clients; nil without TLS
	scheduler *backup.Scheduler // nil without a schedule

	// mu guards the fields below.
	mu sync.Mutex
	// password is Config.Password, or what has replaced it.
	password string
	// current is nil while no node runs.
	current *instance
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
	config.Log = cmp.Or(config.Log, config.Node.Log, slog.New(slog.DiscardHandler))
	config.Node.Log = cmp.Or(config.Node.Log, config.Log)
	s := &Server{service: service, config: config, password: config.Password}
	if err := s.schedule(); err != nil {
		return nil, err
	}
	if err := s.secure(); err != nil {
		return nil, err
	}
	if err := s.config.Node.Check(); err != nil {
		return nil, err
	}
	return s, nil
}

// schedule creates the scheduler of the backups, if there is a schedule.
func (s *Server) schedule() (err error) {
	schedule, n := s.config.Backups, &s.config.Node
	if schedule.Store == nil {
		return nil
	}
	schedule.Log = cmp.Or(schedule.Log, s.config.Log)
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
// To stop, the server transfers leadership, answers the calls in flight, archives the rest of the log, and closes
// the node. That takes less than 30 s, and usually milliseconds.
func (s *Server) Run(ctx context.Context) error {
	for {
		if err := s.runNode(ctx); !errors.Is(err, node.ErrRestart) || ctx.Err() != nil {
			return err
		}
	}
}
