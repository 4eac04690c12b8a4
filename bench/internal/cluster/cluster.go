// Package cluster starts and stops the nodes of each system, with new directories and free ports on
// this machine.
//
// A node is a separate process: the program of the system, or a copy of this program that runs
// package member. All nodes exit with the program that started them. Every system syncs each write
// to disk before it answers. Other settings are defaults, unless the function that starts the
// system says otherwise.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// Size is the number of nodes in a cluster.
const Size = 3

const (
	// startMax limits the time until all nodes are ready and one is the leader.
	startMax = 30 * time.Second
	// stopMax is the time that a node has to exit after SIGTERM.
	stopMax = 10 * time.Second
	// pollPause is the pause between two checks.
	pollPause = 20 * time.Millisecond
)

// Node is a node of a cluster.
type Node struct {
	*procs.Process
	// Dir is its data directory.
	Dir string
	// RESP, HTTP and Client are the addresses of its servers, or empty. Client is for the clients of Etcd, Registry, Orders and Postgres.
	RESP, HTTP, Client string
	// Web is the address of the application of QuorateWebshop or PostgresWebshop.
	Web string

	syncDelay atomic.Int64 // a time.Duration
	member    *pipes       // only if the node is a copy of this program
	programs  string       // only for Postgres: the directory of its programs
}

// Cluster contains the nodes of one system: three, or one if the system has no clusters.
type Cluster struct {
	Nodes []*Node

	conditions Conditions
	network    *network    // only with Conditions.Namespaces
	delays     []io.Closer // what causes the conditions

	dir string
	// found founds the cluster once its nodes are launched. It is nil if they do that themselves.
	found func(ctx context.Context) error
	ready func(ctx context.Context, n *Node) error
	leads func(ctx context.Context, n *Node) bool
	// stop ends a node for Close.
	stop func(n *Node) error
}

// newCluster returns a cluster whose nodes have directories but do not run. Its data is in a new
// directory in dir; empty means the directory for temporary files.
func newCluster(dir string, size int) (*Cluster, error) {
	dir, err := os.MkdirTemp(dir, "bench-")
	if err != nil {
		return nil, fmt.Errorf("make a directory for a cluster: %w", err)
	}
	c := &Cluster{dir: dir, stop: func(n *Node) error { return n.Kill() }}
	for i := range size {
		n := &Node{Dir: filepath.Join(dir, fmt.Sprint(i))}
		if err := os.Mkdir(n.Dir, 0o700); err != nil {
			return nil, errors.Join(fmt.Errorf("make a directory for a node: %w", err), c.Close())
		}
		c.Nodes = append(c.Nodes, n)
	}
	return c, nil
}

// newProcess returns a process that is not running yet, and that writes to the log of node i.
func (c *Cluster) newProcess(i int, path string, args ...string) *procs.Process {
	return &procs.Process{Path: path, Args: args, Log: filepath.Join(c.dir, fmt.Sprintf("%d.log", i)), OwnGroup: true}
}

// start starts all nodes and waits until they are ready and one is the leader. If that fails, it
// closes the cluster.
func (c *Cluster) start(ctx context.Context) (*Cluster, error) {
	err := c.launch()
	if err == nil && c.found != nil {
		err = c.found(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	for _, n := range c.Nodes {
		if err := c.Ready(ctx, n); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	if _, err := c.Leader(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Ready waits until a node is ready.
func (c *Cluster) Ready(ctx context.Context, n *Node) error {
	return poll(ctx, "the node is ready", func(ctx context.Context) error {
		if err := n.Alive(); err != nil {
			return err
		}
		return c.ready(ctx, n)
	})
}

// Leader waits for a leader and returns it.
func (c *Cluster) Leader(ctx context.Context) (leader *Node, err error) {
	err = poll(ctx, "a node leads", func(ctx context.Context) error {
		for _, n := range c.Nodes {
			if n.Alive() == nil && c.leads(ctx, n) {
				leader = n
				return nil
			}
		}
		return errors.New("no leader")
	})
	return leader, err
}

// Others returns all nodes but one.
func (c *Cluster) Others(but *Node) []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return n == but })
}

// PIDs returns the ids of the running processes.
func (c *Cluster) PIDs() []int {
	var pids []int
	for _, n := range c.Nodes {
		if n.Alive() == nil {
			pids = append(pids, n.PID())
		}
	}
	return pids
}

// Alive returns an error if a node does not run.
func (c *Cluster) Alive() error {
	var errs []error
	for _, n := range c.Nodes {
		errs = append(errs, n.Alive())
	}
	return errors.Join(errs...)
}

// Close kills all nodes and removes their data.
func (c *Cluster) Close() error {
	var errs []error
	for _, n := range c.Nodes {
		if n.Process != nil {
			errs = append(errs, c.stop(n))
		}
		if n.member != nil {
			n.member.close()
		}
	}
	for _, d := range c.delays {
		errs = append(errs, d.Close())
	}
	c.delays = nil
	return errors.Join(append(errs, os.RemoveAll(c.dir))...)
}

// poll calls f until it succeeds. It fails if a process exits, ctx ends, or startMax has passed.
func poll(ctx context.Context, what string, f func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, startMax)
	defer cancel()
	for {
		err := f(ctx)
		if err == nil || errors.Is(err, procs.ErrExited) {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait until %s: %w: %w", what, context.Cause(ctx), err)
		case <-time.After(pollPause):
		}
	}
}

// FreeAddrs returns free addresses on loopback.
func FreeAddrs(n int) ([]string, error) {
	var addrs []string
	for range n {
		addr, reservation, err := testkit.ReserveAddr()
		if err != nil {
			return nil, err
		}
		defer reservation.Close() // at the end, so that the ports differ
		addrs = append(addrs, addr)
	}
	return addrs, nil
}
