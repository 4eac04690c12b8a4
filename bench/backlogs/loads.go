package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/backlog"
	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/report"
	"github.com/quorate/quorate/bench/internal/usage"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/base/backoff"
)

// measurement is one run. Each load has a new cluster.
type measurement struct {
	plan
	cluster *cluster.Cluster
	leader  *cluster.Node
	db      *client.Client
	to      *results
	// loading and byTrigger are how long the table of the trigger took to be filled and emptied.
	loading, byTrigger time.Duration
}

// load is a name for -only, and what it measures.
type load struct {
	name    string
	measure func(*measurement, context.Context) error
}

var loads = []load{
	{"late", (*measurement).lateness},
	{"drain", (*measurement).drainByTrigger},
	{"drain", (*measurement).drainBySchedule},
	{"outbox", (*measurement).outbox},
	{"idle", (*measurement).idle},
}

func measureRun(ctx context.Context, p plan, folder string, to *results) error {
	m := &measurement{plan: p, to: to}
	for _, l := range loads {
		if !p.Only.MatchString(l.name) {
			continue
		}
		if err := measureLoad(ctx, l, folder, m); err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
	}
	return nil
}

func measureLoad(ctx context.Context, l load, folder string, m *measurement) (err error) {
	if m.cluster, err = cluster.Backlog(ctx, folder); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.cluster.Close()) }()
	if m.leader, err = m.cluster.Leader(ctx); err != nil {
		return err
	}
	if m.db, err = client.Dial(backlog.Service, m.leader.Client); err != nil {
		return err
	}
	defer m.db.Close()
	backoff.Sleep(ctx, 3*m.window/2) // two seconds after its start, each node compares its indexes
	return l.measure(m, ctx)
}

// switchProfile ends the leader's CPU profile. Unless the name is empty, it begins the next one.
func (m *measurement) switchProfile(ctx context.Context, name string) error {
	if !m.profile || name == "" {
		return m.leader.Profile(ctx, "")
	}
	file, err := filepath.Abs(filepath.Join(m.Out, name+".pprof"))
	if err := errors.Join(err, os.MkdirAll(m.Out, 0o777)); err != nil {
		return err
	}
	return m.leader.Profile(ctx, file)
}

// add adds count rows or messages, like those of the first command.
func (m *measurement) add(ctx context.Context, command backlog.Add, count int64) error {
	const batch = 2000
	for ; command.First < count; command.First += batch {
		command.End = min(command.First+batch, count)
		if _, err := quorate.Do(ctx, m.db, command); err != nil {
			return err
		}
	}
	return nil
}

// await returns once the deletion of a row is committed.
func (m *measurement) await(ctx context.Context, kind backlog.Kind, last int64) error {
	_, err := quorate.Ask(ctx, m.db, backlog.Await{Kind: kind, Last: last}, quorate.Wait(10*time.Minute))
	return err
}

// lateness measures from the time of a row until a client has learned that it has run. That includes a commit, so it also
// measures the commits that store the rows: their maximum shows the stalls of the machine.
func (m *measurement) lateness(ctx context.Context) error {
	var delays, writes []float64
	for began := time.Now(); time.Since(began) < 2*m.window; {
		written := time.Now()
		due := written.Add(50 * time.Millisecond)
		if err := m.add(ctx, backlog.Add{Kind: backlog.Scheduled, Due: due}, 1); err != nil {
			return err
		}
		writes = append(writes, time.Since(written).Seconds()*1000)
		if err := m.await(ctx, backlog.Scheduled, 0); err != nil {
			return err
		}
		delays = append(delays, time.Since(due).Seconds()*1000)
	}
	m.to.add("a row has run after its time: median, ms", report.Median(delays))
	slices.Sort(delays)
	m.to.add("a row has run after its time: 95th percentile, ms", delays[len(delays)*95/100])
	m.to.add("a row has run after its time: maximum, ms", slices.Max(delays))
	m.to.add("a write between those rows: median, ms", report.Median(writes))
	m.to.add("a write between those rows: maximum, ms", slices.Max(writes))
	return nil
}

// drainByTrigger deletes all rows of a table, which has rested about as long as that of the schedule will.
func (m *measurement) drainByTrigger(ctx context.Context) error {
	began := time.Now()
	if err := m.add(ctx, backlog.Add{Kind: backlog.Triggered, Due: began}, m.rows); err != nil {
		return err
	}
	m.loading = time.Since(began)
	backoff.Sleep(ctx, m.rest())
	if err := m.switchProfile(ctx, "trigger"); err != nil {
		return err
	}
	began = time.Now()
	if _, err := quorate.Do(ctx, m.db, backlog.Start{Kind: backlog.Triggered}); err != nil {
		return err
	}
	err := m.await(ctx, backlog.Triggered, m.rows-1)
	m.byTrigger = time.Since(began)
	return errors.Join(err, m.switchProfile(ctx, ""))
}

// rest is the time between the expected end of a load and the deletion.
func (m *measurement) rest() time.Duration { return m.loading/2 + m.window }

// drainBySchedule follows drainByTrigger.
func (m *measurement) drainBySchedule(ctx context.Context) error {
	due := time.Now().Add(m.loading + m.rest())
	if err := m.add(ctx, backlog.Add{Kind: backlog.Scheduled, Due: due}, m.rows); err != nil {
		return err
	}
	if time.Now().After(due) {
		return errors.New("the rows were due before all were stored: repeat this on a quiet machine")
	}
	if err := errors.Join(m.switchProfile(ctx, "schedule"), m.await(ctx, backlog.Scheduled, m.rows-1)); err != nil {
		return err
	}
	bySchedule, byTrigger := time.Since(due).Seconds(), m.byTrigger.Seconds()
	m.to.add("a schedule deletes rows, per second", float64(m.rows)/bySchedule)
	m.to.add("a trigger deletes rows, per second", float64(m.rows)/byTrigger)
	m.to.add("schedule : trigger", byTrigger/bySchedule)
	return m.switchProfile(ctx, "")
}

// messageKeys is the number of customers among whom the messages are divided.
const messageKeys = 10_000

// outbox compares the delivery of a backlog with that of PostgreSQL.
func (m *measurement) outbox(ctx context.Context) error {
	if err := m.add(ctx, backlog.Add{Kind: backlog.Messages, Keys: messageKeys}, m.rows); err != nil {
		return err
	}
	backoff.Sleep(ctx, m.window/2) // PostgreSQL's table is vacuumed after it is filled
	if err := m.switchProfile(ctx, "outbox"); err != nil {
		return err
	}
	began := time.Now()
	_, err := quorate.Do(ctx, m.db, backlog.Start{Kind: backlog.Messages})
	for left := uint64(1); err == nil && left > 0; {
		backoff.Sleep(ctx, 10*time.Millisecond)
		left, err = quorate.Ask(ctx, m.db, backlog.Undelivered{})
	}
	if err != nil {
		return err
	}
	ours := float64(m.rows) / time.Since(began).Seconds()
	m.to.add("the outbox delivers messages, per second", ours)
	return errors.Join(m.switchProfile(ctx, ""), m.besidePostgres(ctx, ours))
}

// The compactions that follow a load count as ended once the nodes use less than settledCPU milliseconds per second more than before it,
// or after settleWindowsMax. The measurement begins only then, so its figure does not decide when it is taken.
const (
	settledCPU       = 50
	settleWindowsMax = 30
)

// idle measures the three nodes before and after they get rows that are not due.
func (m *measurement) idle(ctx context.Context) error {
	before := m.cpu(ctx, 2*m.window)
	if err := m.add(ctx, backlog.Add{Kind: backlog.Scheduled, Due: time.Now().Add(24 * time.Hour)}, 5*m.rows); err != nil {
		return err
	}
	loaded := time.Now()
	for time.Since(loaded) < settleWindowsMax*m.window && ctx.Err() == nil {
		if m.cpu(ctx, m.window) < before+settledCPU {
			break
		}
	}
	m.to.add("compactions after storing five times the rows, s", time.Since(loaded).Seconds())
	if err := m.switchProfile(ctx, "idle"); err != nil {
		return err
	}
	m.to.add("CPU of three idle nodes without rows, ms per second", before)
	m.to.add("CPU of three idle nodes with five times the rows, none due, ms per second", m.cpu(ctx, 4*m.window))
	return m.switchProfile(ctx, "")
}

// cpu returns the milliseconds of CPU time per second that the nodes use in the time that follows.
func (m *measurement) cpu(ctx context.Context, during time.Duration) float64 {
	before, _ := usage.Of(m.cluster.PIDs()...) // zero on a system that does not tell
	backoff.Sleep(ctx, during)
	after, _ := usage.Of(m.cluster.PIDs()...)
	return 1000 * after.Since(before).CPU.Seconds() / during.Seconds()
}
