package cluster

import (
	"context"
	"errors"
	"os/exec"
	"sync"
)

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
	addFlags := func(cmd *exec.Cmd) error {
		cmd.Args = append(cmd.Args, flags...)
		return nil
	}
	for _, n := range c.Nodes {
		if err := n.start(addFlags); err != nil {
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
