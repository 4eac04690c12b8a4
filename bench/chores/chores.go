package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/orders"
)

// chore is work on every row, in both systems.
type chore struct {
	name string
	// work and statement do the chore in each system. They are empty for the restore, which is a command.
	work      orders.Work
	statement string
}

var (
	addTotals = chore{"add totals", orders.AddTotals, "create table spent as select customer, count(*), sum(cents) from orders group by customer"}
	addIndex  = chore{"add an index", orders.AddIndex, "create index concurrently by_cents on orders (cents)"}
	rewrite   = chore{"rewrite every row by a backfill", orders.Rewrite, "update orders set note = upper(note)"}
	erase     = chore{"delete every row by a trigger", orders.Erase, "delete from orders"}
	restore   = chore{name: "restore all rows"}

	// chores is in the order of a run.
	chores = []chore{addTotals, addIndex, rewrite, erase, restore}
)

func (m *measurement) isChosen(c chore) bool { return m.Only.MatchString(c.name) }

// isNeeded reports whether a chore is chosen, or leaves the table as a chosen one expects it.
func (m *measurement) isNeeded(c chore) bool {
	switch c {
	case addIndex:
		return slices.ContainsFunc([]chore{addIndex, rewrite, erase, restore}, m.isChosen)
	case erase:
		return m.isChosen(erase) || m.isChosen(restore)
	}
	return m.isChosen(c)
}

func (m *measurement) measureChores(ctx context.Context) error {
	for _, c := range chores {
		if !m.isNeeded(c) {
			continue
		}
		if c == erase && m.isChosen(restore) {
			if err := m.export(ctx); err != nil {
				return fmt.Errorf("export the rows: %w", err)
			}
		}
		run := choreRun{Name: c.name, Rows: m.rows}
		err := m.onQuorate(ctx, c, &run)
		if err == nil && m.postgres {
			err = m.onPostgres(ctx, c, &run)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		if m.isChosen(c) {
			m.progress(c.name, run)
			m.to.Chores = append(m.to.Chores, run)
		}
	}
	return nil
}

func (m *measurement) onQuorate(ctx context.Context, c chore, run *choreRun) error {
	began, err := m.ours.deploy(ctx, c.work)
	if err != nil {
		return err
	}
	if err := m.switchProfiles(ctx, c, "work"); err != nil {
		return err
	}
	if c == restore {
		began = m.ours.now()
		run.CommandPeak, err = m.restoreQuorate(ctx)
	} else {
		err = m.ours.awaitWork(ctx)
	}
	if err != nil {
		return err
	}
	done := m.ours.now()

	if err := m.switchProfiles(ctx, c, "deferred"); err != nil {
		return err
	}
	settled, err := m.settleAfter(ctx, c.work)
	if err != nil {
		return err
	}
	if err := m.switchProfiles(ctx, c, ""); err != nil {
		return err
	}
	run.Quorate, run.CPU, run.SettledCPU = done.at.Sub(began.at), done.cpu-began.cpu, settled.cpu-began.cpu
	return m.check(ctx, "Quorate", m.ours.summarize)
}

func (m *measurement) settleAfter(ctx context.Context, work orders.Work) (moment, error) {
	if work == orders.Rewrite || work == orders.Erase {
		return m.ours.settle(ctx, obsoleteQuiet*m.quiet)
	}
	return m.ours.settle(ctx, m.quiet)
}

func (m *measurement) onPostgres(ctx context.Context, c chore, run *choreRun) (err error) {
	began := time.Now()
	if c == restore {
		err = m.restorePostgres(ctx)
	} else {
		err = m.sql.Exec(ctx, c.statement)
	}
	if err != nil {
		return fmt.Errorf("on PostgreSQL: %w", err)
	}
	run.Postgres = time.Since(began)
	if err := m.check(ctx, "PostgreSQL", m.sql.Summarize); err != nil {
		return err
	}
	return m.settlePostgres(ctx)
}

// switchProfiles ends the nodes' CPU profiles. Unless phase is empty, it begins those for that phase of a chore.
func (m *measurement) switchProfiles(ctx context.Context, c chore, phase string) error {
	if !m.profile || !m.isChosen(c) {
		return nil
	}
	dir := filepath.Join(m.Out, "profiles")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	followers := m.ours.Others(m.ours.leader)
	return m.ours.eachNode(func(n *cluster.Node) error {
		if phase == "" {
			return n.Profile(ctx, "")
		}
		role := "leader"
		if i := slices.Index(followers, n); i >= 0 {
			role = fmt.Sprint("follower", i+1)
		}
		name := fmt.Sprintf("%s-%d-run%d-%s-%s.pprof", cmp.Or(c.work, "restore"), m.rows, m.number, phase, role)
		return n.Profile(ctx, filepath.Join(dir, name))
	})
}
