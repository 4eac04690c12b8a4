package main

import (
	"context"
	"net/http"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/orders"
	"github.com/quorate/quorate/internal/test/procs"
)

const (
	notReadyName = "a new build is not ready"
	// loadedIndexes is the number of indexes that the orders have before the first chore.
	loadedIndexes = 2
)

// measureNotReady restarts a follower as the same program, and then as another, which must compare its indexes with the rows.
func (m *measurement) measureNotReady(ctx context.Context) (err error) {
	follower := m.ours.Others(m.ours.leader)[0]
	another := m.ours.release
	another.Version = "another"
	run := restartRun{Rows: m.rows}
	if run.Same, err = m.ours.restart(ctx, follower, m.ours.release); err != nil {
		return err
	}
	if run.Another, err = m.ours.restart(ctx, follower, another); err != nil {
		return err
	}
	m.progress(notReadyName, run)
	m.to.Restarts = append(m.to.Restarts, run)
	// The first program is a new build again now. The follower returns to it here, so that no chore pays for that comparison.
	if _, err := m.ours.restart(ctx, follower, m.ours.release); err != nil {
		return err
	}
	_, err = m.ours.settle(ctx, m.quiet)
	return err
}

// restart restarts one node with a release. It returns the time from the start of the process until /readyz answers with 200.
func (d *deployment) restart(ctx context.Context, n *cluster.Node, release orders.Release) (time.Duration, error) {
	if err := n.Quit(); err != nil {
		return 0, err
	}
	n.Env = release.Env()
	began := time.Now()
	if err := n.Start(); err != nil {
		return 0, err
	}
	err := await(ctx, func(ctx context.Context) (bool, error) {
		return procs.Ready(ctx, http.DefaultClient, n.HTTP) == nil, n.Alive()
	})
	if err != nil {
		return 0, err
	}
	took := time.Since(began)
	return took, d.Ready(ctx, n) // takes the member's event from its pipe
}
