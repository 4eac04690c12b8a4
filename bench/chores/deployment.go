package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/orders"
	"github.com/quorate/quorate/bench/internal/usage"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/base/backoff"
)

const (
	// waitMax limits each wait for the nodes.
	waitMax = 30 * time.Minute
	// A wait pauses between two questions for the time so far divided by pauseShare, and at least for pauseMin. So its result
	// is 2 % too long at most, and its questions cost the nodes almost nothing.
	pauseShare = 50
	pauseMin   = 2 * time.Millisecond
)

// deployment is a cluster of Quorate, with the release that it runs and a client of its leader.
type deployment struct {
	*cluster.Cluster
	release orders.Release
	leader  *cluster.Node
	client  *client.Client
}

// moment is a time, with the CPU time that the nodes have used until then. Without /proc, that is zero.
type moment struct {
	at  time.Time
	cpu time.Duration
}

func startDeployment(ctx context.Context, dir string) (*deployment, error) {
	nodes, err := cluster.Releases(ctx, dir)
	if err != nil {
		return nil, err
	}
	d := &deployment{Cluster: nodes}
	if err := d.dial(ctx); err != nil {
		return nil, errors.Join(err, nodes.Close())
	}
	return d, nil
}

func (d *deployment) dial(ctx context.Context) (err error) {
	if d.leader, err = d.Leader(ctx); err != nil {
		return err
	}
	d.client, err = client.Dial(orders.ReleaseService(), d.leader.Client)
	return err
}

func (d *deployment) hangUp() {
	if d.client != nil {
		_ = d.client.Close() // no call is running
		d.client = nil
	}
}

func (d *deployment) close() error {
	d.hangUp()
	return d.Close()
}

func (d *deployment) now() moment {
	used, _ := usage.Of(d.PIDs()...)
	return moment{time.Now(), used.CPU}
}

// eachNode runs a function for all nodes at the same time.
func (d *deployment) eachNode(f func(*cluster.Node) error) error {
	var group errgroup.Group
	for _, n := range d.Nodes {
		group.Go(func() error { return f(n) })
	}
	return group.Wait()
}

// deploy restarts all nodes with the next release. It returns the moment when the first of them knew a leader.
func (d *deployment) deploy(ctx context.Context, work orders.Work) (led moment, err error) {
	d.hangUp()
	if err := d.eachNode((*cluster.Node).Quit); err != nil {
		return moment{}, fmt.Errorf("stop the nodes: %w", err)
	}
	d.release = d.release.Next(work)
	for _, n := range d.Nodes {
		n.Env = d.release.Env()
		if err := n.Start(); err != nil {
			return moment{}, err
		}
	}
	var first sync.Once
	err = d.eachNode(func(n *cluster.Node) error {
		defer first.Do(func() { led = d.now() })
		return d.Ready(ctx, n)
	})
	if err != nil {
		return moment{}, errors.Join(err, d.Alive())
	}
	return led, d.dial(ctx)
}

// await asks a question until the answer is yes, or an error.
func await(ctx context.Context, ask func(context.Context) (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	for began := time.Now(); ; {
		if yes, err := ask(ctx); yes || err != nil {
			return err
		}
		if !backoff.Sleep(ctx, max(pauseMin, time.Since(began)/pauseShare)) {
			return context.Cause(ctx)
		}
	}
}

// awaitWork waits until the work of the release is done.
func (d *deployment) awaitWork(ctx context.Context) error {
	return await(ctx, func(ctx context.Context) (bool, error) { return quorate.Ask(ctx, d.client, orders.Done{}) })
}

func (d *deployment) load(ctx context.Context, load orders.Load) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return quorate.Do(ctx, d.client, load)
}

func (d *deployment) summarize(ctx context.Context, _ orders.Release) (orders.Summary, error) {
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	return quorate.Ask(ctx, d.client, orders.Summarize{})
}
