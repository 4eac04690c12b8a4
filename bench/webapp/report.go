package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/report"
)

// results contains all results. Its JSON form is webapp.json.
type results struct {
	Machine host.Description
	// Postgres is the version of PostgreSQL.
	Postgres string
	Orders   int64
	Loads    []comparison
}

// comparison has the rounds of a load, for each run.
type comparison struct {
	Name string
	Runs [][]round
}

// round has a turn of each system.
type round [systemCount]figure

// figure is the result of one turn.
type figure struct {
	Requests int
	Took     time.Duration
	// CPU is the time of the instances and of their database, without the callers. It is zero without /proc.
	CPU time.Duration
}

func (f figure) rate() float64 { return float64(f.Requests) / f.Took.Seconds() }

func (f figure) microsEach() float64 { return f.CPU.Seconds() * 1e6 / float64(f.Requests) }

// String implements fmt.Stringer.
func (f figure) String() string { return fmt.Sprintf("%.0f/s %.0fµs", f.rate(), f.microsEach()) }

// add adds a run of a load.
func (r *results) add(name string, rounds []round) {
	i := slices.IndexFunc(r.Loads, func(c comparison) bool { return c.Name == name })
	if i < 0 {
		i = len(r.Loads)
		r.Loads = append(r.Loads, comparison{Name: name})
	}
	r.Loads[i].Runs = append(r.Loads[i].Runs, rounds)
}

func (r *results) markdown() string {
	var b strings.Builder
	m := r.Machine
	fmt.Fprintf(&b, "# A web application beside PostgreSQL\n\n`%s`, commit %s, %s\n\n", m.Command, m.Commit, m.Date)
	fmt.Fprintf(&b, "%d cores of %s, %s of memory, %s, %s, PostgreSQL %s.\n", m.Cores, m.CPU, m.Memory, m.Kernel, m.Go, r.Postgres)
	fmt.Fprintf(&b, "%s orders at the start. A run's figure is the median of its rounds. ", report.Count(float64(r.Orders)))
	b.WriteString("The table has the median of the runs, and the range of their ratios. CPU time is that of the instances and their database.\n\n")
	rows := [][]string{{"load", "Quorate, per second", "PostgreSQL, per second", "Quorate : PostgreSQL", "CPU for each, µs: Quorate", "PostgreSQL"}}
	for _, c := range r.Loads {
		rows = append(rows, c.row())
	}
	report.Table(&b, rows)
	return b.String()
}

func (c comparison) row() []string {
	median := func(system int, of func(figure) float64) string {
		return report.Three(report.Median(c.perRun(func(r round) float64 { return of(r[system]) })))
	}
	// The ratio is taken within each round, because the speed of the machine changes between rounds.
	ratio := report.Spread(c.perRun(func(r round) float64 { return r[onQuorate].rate() / r[onPostgres].rate() }))
	return []string{
		c.Name, median(onQuorate, figure.rate), median(onPostgres, figure.rate), ratio,
		median(onQuorate, figure.microsEach), median(onPostgres, figure.microsEach),
	}
}

// perRun returns the median of the rounds for each run.
func (c comparison) perRun(of func(round) float64) (medians []float64) {
	for _, rounds := range c.Runs {
		var values []float64
		for _, r := range rounds {
			values = append(values, of(r))
		}
		medians = append(medians, report.Median(values))
	}
	return medians
}
