package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/orders"
)

// loadRows is the number of rows in a call that loads the table. So many wide rows fit the limit of a call.
const loadRows = 500

// measurement is one run with one size of the table.
type measurement struct {
	plan
	number int
	rows   int64
	to     *results

	ours *deployment
	// theirs is nil without PostgreSQL.
	theirs *cluster.Cluster
	sql    orders.Postgres
	// loaded is computed from the orders that were loaded.
	loaded orders.Summary
}

// names returns what -only selects from.
func names() []string {
	all := []string{notReadyName}
	for _, c := range chores {
		all = append(all, c.name)
	}
	for _, f := range fills {
		all = append(all, f.name)
	}
	return all
}

// measureRun measures what is chosen on new clusters, and adds the figures to the results.
func measureRun(ctx context.Context, p plan, number int, rows int64, to *results) (err error) {
	m := &measurement{plan: p, number: number, rows: rows, to: to}
	if p.postgres {
		if m.theirs, err = cluster.Postgres(ctx, p.Dir); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, m.theirs.Close()) }()
		if m.sql, err = orders.CreatePostgres(ctx, m.theirs.Nodes[0].PostgresURL()); err != nil {
			return err
		}
		defer m.sql.Close()
		if to.Postgres, err = m.sql.Version(ctx); err != nil {
			return err
		}
	}
	if m.ours, err = startDeployment(ctx, p.folder); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.ours.close()) }()

	if err := m.load(ctx); err != nil {
		return fmt.Errorf("load the table: %w", err)
	}
	if p.Only.MatchString(notReadyName) {
		if err := m.measureNotReady(ctx); err != nil {
			return fmt.Errorf("%s: %w", notReadyName, err)
		}
	}
	if err := m.measureChores(ctx); err != nil || rows != slices.Max(p.sizes) {
		return err
	}
	return m.measureFills(ctx)
}

// load fills both systems at the same time, and lets them settle.
func (m *measurement) load(ctx context.Context) error {
	var loading errgroup.Group
	loading.Go(func() error { return m.loadQuorate(ctx) })
	if m.postgres {
		loading.Go(func() error {
			if err := m.store(ctx, m.sql.Load); err != nil {
				return err
			}
			return m.settlePostgres(ctx)
		})
	}
	return loading.Wait()
}

func (m *measurement) loadQuorate(ctx context.Context) error {
	m.loaded = orders.Summary{}
	err := m.store(ctx, func(ctx context.Context, load orders.Load) (int64, error) {
		m.loaded.Add(load)
		return m.ours.load(ctx, load)
	})
	if err == nil {
		_, err = m.ours.settle(ctx, m.quiet)
	}
	return err
}

// store passes all orders to a system.
func (m *measurement) store(ctx context.Context, to func(context.Context, orders.Load) (int64, error)) error {
	orderOf := orders.OrderOf
	if m.wide {
		orderOf = orders.WideOrderOf
	}
	for first := int64(0); first < m.rows; first += loadRows {
		load := orders.Load{First: first, Rows: make([]orders.Order, loadRows), Hashed: m.randomKeys}
		for i := range load.Rows {
			load.Rows[i] = orderOf(first + int64(i))
		}
		if _, err := to(ctx, load); err != nil {
			return err
		}
	}
	return nil
}

// settlePostgres ends the work that PostgreSQL would otherwise do during the next measurement of either system.
func (m *measurement) settlePostgres(ctx context.Context) error {
	if err := m.sql.Vacuum(ctx); err != nil {
		return fmt.Errorf("vacuum: %w", err)
	}
	return m.theirs.AwaitStandbys(ctx)
}

// check returns an error unless a system reports the loaded orders, as the current release must have left them.
func (m *measurement) check(ctx context.Context, system string, summarize func(context.Context, orders.Release) (orders.Summary, error)) error {
	got, err := summarize(ctx, m.ours.release)
	if err != nil {
		return fmt.Errorf("summarize the orders of %s: %w", system, err)
	}
	if want := m.loaded.After(m.ours.release); got != want {
		return fmt.Errorf("%s has %+v instead of %+v", system, got, want)
	}
	return nil
}

// progress prints figures as they are measured.
func (m *measurement) progress(name string, figures any) {
	fmt.Fprintf(os.Stderr, "run %d, %d rows, %s: %+v\n", m.number, m.rows, name, figures)
}
