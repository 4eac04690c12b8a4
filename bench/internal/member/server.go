package member

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/backlog"
	"github.com/quorate/quorate/bench/internal/orders"
	"github.com/quorate/quorate/bench/internal/registry"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// The systems that serve a service on Quorate to clients in other processes.
const (
	// QuorateRegistry serves package registry.
	QuorateRegistry = "quorate registry"
	// QuorateOrders serves package orders.
	QuorateOrders = "quorate orders"
	// QuorateBacklog serves package backlog.
	QuorateBacklog = "quorate backlog"
	// QuorateReleases serves the orders.Release that its environment names. After a restart, it sends Event.Ready as soon as
	// it knows a leader, because background work begins then.
	QuorateReleases = "quorate releases"
)

// serverMember is a Quorate node with its server.
type serverMember struct {
	quorateMember
	stop func() error
}

func openQuorateRegistry(c Config) (member, error) {
	return openServer(registry.Service, c, awaitCluster, server.Config{})
}

func openQuorateOrders(c Config) (member, error) {
	return openServer(orders.Service, c, awaitCluster, server.Config{})
}

func openQuorateRelease(c Config) (member, error) {
	return openServer(orders.ReleaseService(), c, awaitLeader, server.Config{})
}

func openQuorateBacklog(c Config) (member, error) {
	return openServer(backlog.Service, c, awaitCluster, server.Config{Tasks: []server.Task{backlog.Deliver}})
}

// openServer runs a node with the tasks and listeners of config.
func openServer(service *quorate.Service, c Config, await func(context.Context, *node.Node, Config) error, config server.Config) (member, error) {
	config.Node = node.Config{Dir: c.Dir, Peer: c.Peers[c.ID], Join: c.Peers}
	config.RESP, config.HTTP = c.Client, c.HTTP
	config.Log = slog.New(slog.DiscardHandler)
	s, err := server.New(service, config)
	if err != nil {
		return nil, err
	}
	running, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(running) }()
	stop := func() error {
		cancel()
		return <-ended
	}
	starting, cancelStart := context.WithTimeout(running, startMax)
	defer cancelStart()
	n, err := s.Node(starting)
	if err == nil {
		err = await(starting, n, c)
	}
	if err != nil {
		return nil, fmt.Errorf("start node %d: %w", c.ID, errors.Join(err, stop()))
	}
	return serverMember{quorateMember{n}, stop}, nil
}

func (m serverMember) close() { _ = m.stop() } // the data is not needed any more
