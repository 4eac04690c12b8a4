package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/report"
)

// results contains the figures of all runs, in the order of their measurement. Its JSON form is chores.json.
type results struct {
	Machine host.Description
	// Postgres is the version of PostgreSQL, and empty if that was left out.
	Postgres string
	Chores   []choreRun
	Restarts []restartRun
	Fills    []fillRun
}

type choreRun struct {
	Name string
	Rows int64
	// Quorate and Postgres are the times until the work is done.
	Quorate, Postgres time.Duration
	// CPU is what the three nodes have used until the work is done, and SettledCPU until their storage has settled.
	CPU, SettledCPU time.Duration
	// CommandPeak is the peak memory of rows restore.
	CommandPeak int64 `json:",omitzero"`
}

// restartRun has the times until a follower is ready, as the same program and as another.
type restartRun struct {
	Rows          int64
	Same, Another time.Duration
}

type fillRun struct {
	Name    string
	Rows    int64
	Writers int
	// Before and Beside are calls per second. Beside was counted for Window, which ends with the fill at the latest.
	Before, Beside float64
	Window         time.Duration
}

func (r *results) markdown() string {
	var b strings.Builder
	m := r.Machine
	fmt.Fprintf(&b, "# Work on a whole table\n\n`%s`, commit %s, %s\n\n", m.Command, m.Commit, m.Date)
	fmt.Fprintf(&b, "%d cores of %s, %s of memory, %s, %s", m.Cores, m.CPU, m.Memory, m.Kernel, m.Go)
	if r.Postgres != "" {
		fmt.Fprintf(&b, ", PostgreSQL %s", r.Postgres)
	}
	b.WriteString(".\nEach figure is the median of the runs, with their range in parentheses. CPU time is that of the three nodes.\n")
	for _, table := range [][][]string{r.choreTable(), r.growthTable(), r.restartTable(), r.fillTable()} {
		if len(table) > 1 {
			b.WriteString("\n")
			report.Table(&b, table)
		}
	}
	return b.String()
}

func (r *results) choreTable() [][]string {
	table := [][]string{{
		"chore", "rows", "Quorate, s", "PostgreSQL, s", "rate : PostgreSQL's", "CPU until done, s", "CPU until settled, s", "command's peak memory, MiB",
	}}
	for _, sizes := range r.choresBySize() {
		for _, runs := range sizes {
			theirs, ratio, peak := report.Dash, report.Dash, report.Dash
			if r.Postgres != "" {
				theirs = median(runs, func(c choreRun) float64 { return c.Postgres.Seconds() })
				ratio = spread(runs, func(c choreRun) float64 { return c.Postgres.Seconds() / c.Quorate.Seconds() })
			}
			if runs[0].CommandPeak > 0 {
				peak = median(runs, func(c choreRun) float64 { return float64(c.CommandPeak) / (1 << 20) })
			}
			ours := spread(runs, func(c choreRun) float64 { return c.Quorate.Seconds() })
			table = append(table, []string{
				runs[0].Name, report.Count(float64(runs[0].Rows)), ours, theirs, ratio, median(runs, cpuUntilDone), median(runs, cpuUntilSettled), peak,
			})
		}
	}
	return table
}

// growthTable divides the medians at the largest size by those at the smallest.
func (r *results) growthTable() [][]string {
	table := [][]string{{"largest size : smallest", "rows", "CPU until done", "CPU until settled"}}
	for _, sizes := range r.choresBySize() {
		if len(sizes) < 2 {
			continue
		}
		smallest, largest := sizes[0], sizes[len(sizes)-1]
		growth := func(of func(choreRun) float64) string {
			base := report.Median(column(smallest, of))
			if base == 0 {
				return report.Dash
			}
			return report.Three(report.Median(column(largest, of)) / base)
		}
		rows := growth(func(c choreRun) float64 { return float64(c.Rows) })
		table = append(table, []string{smallest[0].Name, rows, growth(cpuUntilDone), growth(cpuUntilSettled)})
	}
	return table
}

func (r *results) restartTable() [][]string {
	table := [][]string{{"restart of a follower", "rows", "same program, s", "another program, s", "difference, µs for each row and index"}}
	for _, runs := range groupBy(r.Restarts, func(s restartRun) int64 { return s.Rows }) {
		table = append(table, []string{
			notReadyName,
			report.Count(float64(runs[0].Rows)),
			spread(runs, func(s restartRun) float64 { return s.Same.Seconds() }),
			spread(runs, func(s restartRun) float64 { return s.Another.Seconds() }),
			spread(runs, func(s restartRun) float64 {
				return (s.Another - s.Same).Seconds() * 1e6 / float64(s.Rows*loadedIndexes)
			}),
		})
	}
	return table
}

func (r *results) fillTable() [][]string {
	table := [][]string{{"callers", "rows", "writers", "calls per second before", "rate beside : before", "measured for, s"}}
	for _, runs := range groupBy(r.Fills, func(f fillRun) string { return fmt.Sprint(f.Name, f.Writers) }) {
		table = append(table, []string{
			runs[0].Name,
			report.Count(float64(runs[0].Rows)),
			strconv.Itoa(runs[0].Writers),
			median(runs, func(f fillRun) float64 { return f.Before }),
			spread(runs, func(f fillRun) float64 { return f.Beside / f.Before }),
			median(runs, func(f fillRun) float64 { return f.Window.Seconds() }),
		})
	}
	return table
}

// choresBySize returns the runs of each chore at each size, the smallest first.
func (r *results) choresBySize() (all [][][]choreRun) {
	for _, runs := range groupBy(r.Chores, func(c choreRun) string { return c.Name }) {
		all = append(all, groupBy(runs, func(c choreRun) int64 { return c.Rows }))
	}
	return all
}

func cpuUntilDone(c choreRun) float64 { return c.CPU.Seconds() }

func cpuUntilSettled(c choreRun) float64 { return c.SettledCPU.Seconds() }

// groupBy returns the runs with each key, in the order in which the keys first appear.
func groupBy[R any, K comparable](runs []R, key func(R) K) (groups [][]R) {
	for _, run := range runs {
		if i := slices.IndexFunc(groups, func(group []R) bool { return key(group[0]) == key(run) }); i >= 0 {
			groups[i] = append(groups[i], run)
		} else {
			groups = append(groups, []R{run})
		}
	}
	return groups
}

func column[R any](runs []R, of func(R) float64) (values []float64) {
	for _, run := range runs {
		values = append(values, of(run))
	}
	return values
}

func median[R any](runs []R, of func(R) float64) string {
	return report.Three(report.Median(column(runs, of)))
}

func spread[R any](runs []R, of func(R) float64) string { return report.Spread(column(runs, of)) }
