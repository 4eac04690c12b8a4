package cluster

import (
	"errors"
	"time"

	"github.com/quorate/quorate/bench/internal/delay"
)

// Conditions are the delays that a cluster runs with. The zero value is this machine as it is.
type Conditions struct {
	// RoundTrip is added between any two nodes. Clients reach each node without a delay.
	RoundTrip time.Duration
	// Sync is added to each sync of a node, until the node is restarted.
	Sync time.Duration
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
	all := func() error {
		var errs []error
		for _, n := range c.Nodes {
			errs = append(errs, n.Start())
		}
		return errors.Join(errs...)
	}
	if c.conditions.Sync == 0 {
		return all()
	}
	syncs, err := delay.Syncs(c.conditions.Sync, all)
	if err == nil {
		c.delays = append(c.delays, syncs)
	}
	return err
}
