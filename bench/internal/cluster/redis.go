package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"

	"github.com/quorate/quorate/internal/test/procs"
)

// Redis starts the redis-server in the PATH, as a single node without replication. It syncs each
// write to its append-only file before it answers. Other settings are defaults.
func Redis(ctx context.Context, dir string) (*Cluster, error) {
	binary, err := exec.LookPath("redis-server")
	if err != nil {
		return nil, fmt.Errorf("find redis-server: %w", err)
	}
	c, err := newCluster(dir, 1)
	if err != nil {
		return nil, err
	}
	addrs, err := FreeAddrs(1)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	_, port, err := net.SplitHostPort(addrs[0])
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	n := c.Nodes[0]
	n.RESP = addrs[0]
	n.Process = c.newProcess(0, binary, "--bind", "127.0.0.1", "--port", port, "--dir", n.Dir,
		"--save", "", "--appendonly", "yes", "--appendfsync", "always")
	c.ready = func(ctx context.Context, n *Node) error { return procs.Listening(ctx, n.RESP) }
	c.leads = func(context.Context, *Node) bool { return true }
	return c.start(ctx)
}
