package cluster

import (
	"context"
	"time"

	"github.com/quorate/quorate/bench/internal/delay"
)

// Conditions are the delays that a cluster runs with. The zero value is this machine as it is.
type Conditions struct {
	// RoundTrip is added between any two nodes. Clients reach each node without a delay.
	RoundTrip time.Duration
	// Sync is added to each sync of a node, until the node is restarted.
	Sync time.Duration
	// Namespaces gives each Quorate node a network namespace, for Cluster.LimitLinks. It excludes RoundTrip.
	Namespaces bool
}

// DelaySyncs replaces Conditions.Sync, which must not be 0, for one node.
func (n *Node) DelaySyncs(by time.Duration) { n.syncDelay.Store(int64(by)) }

// quorateAddrs returns the addresses of the nodes for RESP, then for HTTP, then for peers, and then any spare ones.
func (c *Cluster) quorateAddrs(ctx context.Context) ([]string, error) {
	if c.conditions.Namespaces {
		return c.connect(ctx)
	}
	return FreeAddrs(4 * Size)
}

// link returns the addresses at which the nodes reach each other. With a round trip they are those
// of spare, which forward to those of listen.
func (c *Cluster) link(listen, spare []string) ([]string, error) {
	if c.conditions.RoundTrip == 0 {
		return listen, nil
	}
	for i := range listen {
		link, err := delay.Listen(spare[i], listen[i], c.conditions.RoundTrip)
		if err != nil {
			return nil, err
		}
		c.delays = append(c.delays, link)
	}
	return spare, nil
}

// launch starts the processes of all nodes.
func (c *Cluster) launch() error {
	for _, n := range c.Nodes {
		if err := c.launchNode(n); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) launchNode(n *Node) error {
	if c.conditions.Sync == 0 {
		return n.Start()
	}
	n.DelaySyncs(c.conditions.Sync)
	syncs, err := delay.Syncs(func() time.Duration { return time.Duration(n.syncDelay.Load()) }, n.Start)
	if err == nil {
		c.delays = append(c.delays, syncs)
	}
	return err
}
