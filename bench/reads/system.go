package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/registry"
	"github.com/quorate/quorate/bench/internal/usage"
)

const (
	storedRows = 100_000
	// fillRows is the number of rows in a transaction of fill. etcd allows 128.
	fillRows = 100
	// storedPrefix begins the keys of fill.
	storedPrefix = "i/"
)

func keyOf(number int) string { return fmt.Sprintf("%s%07d", storedPrefix, number) }

// system is a running cluster of Quorate or etcd.
type system struct {
	*cluster.Cluster
	name string
	dial func(addrs []string) (registry.Client, error)
	// rows is the number of rows that fill has stored.
	rows int
	// watches counts the measurements of watches, each of which has keys of its own.
	watches int
}

func startQuorate(ctx context.Context, dir string) (*system, error) {
	c, err := cluster.Registry(ctx, dir)
	return &system{Cluster: c, name: "Quorate", dial: registry.DialQuorate}, err
}

func startEtcd(ctx context.Context, dir string) (*system, error) {
	c, err := cluster.Etcd(ctx, dir)
	return &system{Cluster: c, name: "etcd", dial: registry.DialEtcd}, err
}

// open returns new clients, and a function that closes them.
func (s *system) open(count int) (clients []registry.Client, end func(), err error) {
	var addrs []string
	for _, n := range s.Nodes {
		addrs = append(addrs, n.Client)
	}
	end = func() {
		for _, c := range clients {
			_ = c.Close() // no calls are running
		}
	}
	for range count {
		c, err := s.dial(addrs)
		if err != nil {
			end()
			return nil, nil, fmt.Errorf("open a client: %w", err)
		}
		clients = append(clients, c)
	}
	return clients, end, nil
}

// fill stores rows with the numbers from 0 on.
func (s *system) fill(ctx context.Context, rows int) error {
	clients, end, err := s.open(1)
	if err != nil {
		return err
	}
	defer end()
	for s.rows < rows {
		var keys []string
		var batch []registry.Instance
		for ; s.rows < rows && len(keys) < fillRows; s.rows++ {
			keys = append(keys, keyOf(s.rows))
			batch = append(batch, registry.InstanceOf(s.rows))
		}
		if err := clients[0].Put(ctx, keys, batch); err != nil {
			return err
		}
	}
	return nil
}

// cpuTimes is the CPU time of the nodes, and of this program with its clients. Both are zero where they are not known.
type cpuTimes struct{ nodes, clients time.Duration }

func (s *system) cpu() cpuTimes {
	nodes, _ := usage.Of(s.PIDs()...)
	clients, _ := usage.Of(os.Getpid())
	return cpuTimes{nodes.CPU, clients.CPU}
}

func (t cpuTimes) since(earlier cpuTimes) cpuTimes {
	return cpuTimes{t.nodes - earlier.nodes, t.clients - earlier.clients}
}
