package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// Stop stops the node, and kills it if it does not exit in time.
func (n *Node) Stop() error { return n.Process.Stop(stopMax) }

// Stop stops all nodes at the same time, and keeps their data.
func (c *Cluster) Stop() error {
	errs := make([]error, len(c.Nodes))
	var stopping sync.WaitGroup
	for i, n := range c.Nodes {
		stopping.Go(func() { errs[i] = n.Stop() })
	}
	stopping.Wait()
	return errors.Join(errs...)
}

// StartWith starts the stopped nodes of Quorate again, and waits until they are ready. The flags follow those of the
// first start, and apply only to this one.
func (c *Cluster) StartWith(ctx context.Context, flags ...string) error {
	for _, n := range c.Nodes {
		args := n.Args
		n.Args = slices.Concat(args, flags)
		err := n.Start()
		n.Args = args
		if err != nil {
			return err
		}
	}
	for _, n := range c.Nodes {
		if err := c.Ready(ctx, n); err != nil {
			return err
		}
	}
	return nil
}
