package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/orders"
)

// fill is background work beside which callers are measured.
type fill struct {
	name string
	work orders.Work
}

// fills has the index last, because it stays, and would add to the work of a backfill.
var fills = []fill{
	{"callers beside a fill: backfill", orders.Rewrite},
	{"callers beside a fill: totals", orders.AddTotals},
	{"callers beside a fill: index", orders.AddIndex},
}

var writerCounts = []int{1, 16}

// measureFills measures on Quorate alone. Each number of writers gets a fill of its own.
func (m *measurement) measureFills(ctx context.Context) error {
	for _, f := range fills {
		if !m.Only.MatchString(f.name) {
			continue
		}
		if err := m.reloadIfErased(ctx); err != nil {
			return fmt.Errorf("load the table again: %w", err)
		}
		for _, writers := range writerCounts {
			run := fillRun{Name: f.name, Rows: m.rows, Writers: writers}
			if err := m.measureFill(ctx, f.work, &run); err != nil {
				return fmt.Errorf("%s, %d writers: %w", f.name, writers, err)
			}
			m.progress(f.name, run)
			m.to.Fills = append(m.to.Fills, run)
		}
	}
	return nil
}

// reloadIfErased loads the table if the deletion was chosen without the restore.
func (m *measurement) reloadIfErased(ctx context.Context) error {
	if m.ours.release.Work != orders.Erase {
		return nil
	}
	if _, err := m.ours.deploy(ctx, ""); err != nil {
		return err
	}
	// The loaded notes are in lower case. An even count says so, and the next backfill still has a new name.
	m.ours.release.Rewrites += m.ours.release.Rewrites % 2
	return m.loadQuorate(ctx)
}

func (m *measurement) measureFill(ctx context.Context, work orders.Work, run *fillRun) (err error) {
	if run.Before, _, err = m.write(ctx, run.Writers, nil); err != nil {
		return err
	}
	if _, err := m.ours.deploy(ctx, work); err != nil {
		return err
	}
	// The first call connects, and waits until the leader commits.
	if err := m.pay(ctx); err != nil {
		return err
	}
	filled := make(chan struct{})
	var fillErr error
	go func() {
		defer close(filled)
		fillErr = m.ours.awaitWork(ctx)
	}()
	run.Beside, run.Window, err = m.write(ctx, run.Writers, filled)
	<-filled
	if err := errors.Join(err, fillErr); err != nil {
		return err
	}
	if _, err := m.settleAfter(ctx, work); err != nil {
		return err
	}
	return m.check(ctx, "Quorate", m.ours.summarize)
}

// write lets writers pay without a pause, for the window of the plan or until end is closed. It returns their calls per second,
// and the time over which it has counted them.
func (m *measurement) write(ctx context.Context, writers int, end <-chan struct{}) (rate float64, window time.Duration, err error) {
	var (
		answered atomic.Int64
		stopped  atomic.Bool
	)
	group, ctx := errgroup.WithContext(ctx)
	began := time.Now()
	for range writers {
		group.Go(func() error {
			for !stopped.Load() {
				if err := m.pay(ctx); err != nil {
					return err
				}
				answered.Add(1)
			}
			return nil
		})
	}
	select {
	case <-time.After(m.window):
	case <-end:
	case <-ctx.Done():
	}
	window = time.Since(began)
	rate = float64(answered.Load()) / window.Seconds()
	stopped.Store(true)
	return rate, window, group.Wait()
}

func (m *measurement) pay(ctx context.Context) error {
	account := rand.Int64N(m.rows)
	payment := orders.Pay{Account: account, Teller: account % orders.Tellers, Branch: account % orders.Branches, Delta: 1}
	_, err := quorate.Do(ctx, m.ours.client, payment)
	return err
}
