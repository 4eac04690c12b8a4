// Command backlogs measures schedules and the outbox on three nodes: how late a row runs on an idle cluster, how fast a schedule deletes
// a backlog beside a trigger, how fast the outbox delivers beside a table of PostgreSQL, and the CPU time of rows that are not due.
//
//	go -C bench run ./backlogs    takes about 9 minutes
//
// Each run starts new clusters. The report is backlogs.md and backlogs.json, in the directory of -out.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/program"
	"github.com/quorate/quorate/bench/internal/report"
)

func main() { os.Exit(program.Main("backlogs", parse, run)) }

// plan is the command line.
type plan struct {
	program.Options
	rows    int64
	runs    int
	profile bool
	// window is the length of a measurement that is not bound by its rows.
	window time.Duration
}

func parse(args []string) (p plan, err error) {
	flags := program.NewFlags("backlogs", "loads: late, drain, outbox, idle", "one short run")
	flags.Int64Var(&p.rows, "rows", 200_000, "number of due rows and of messages; five times as many are not due")
	flags.IntVar(&p.runs, "runs", 3, "number of runs, each on new clusters")
	flags.BoolVar(&p.profile, "profile", false, "write CPU profiles of the leader to the directory of -out")
	if p.Options, err = flags.Parse(args); err != nil {
		return plan{}, err
	}
	if p.runs < 1 || p.rows < 1 {
		return plan{}, flags.Refuse("-runs and -rows must be positive")
	}
	p.window = 2 * time.Second
	if p.Quick {
		p.runs, p.window = 1, 200*time.Millisecond
	}
	return p, nil
}

// results is backlogs.json.
type results struct {
	Machine host.Description
	Rows    int64
	Figures []figure
}

// figure has one value for each run.
type figure struct {
	Name   string
	Values []float64
}

func (r *results) add(name string, value float64) {
	i := slices.IndexFunc(r.Figures, func(f figure) bool { return f.Name == name })
	if i < 0 {
		i, r.Figures = len(r.Figures), append(r.Figures, figure{Name: name})
	}
	r.Figures[i].Values = append(r.Figures[i].Values, value)
}

func (r *results) markdown() string {
	var b strings.Builder
	m := r.Machine
	fmt.Fprintf(&b, "# Schedules and the outbox\n\n`%s`, commit %s, %s\n\n", m.Command, m.Commit, m.Date)
	fmt.Fprintf(&b, "%d cores of %s, %s of memory, %s, %s. %s rows.\n\n", m.Cores, m.CPU, m.Memory, m.Kernel, m.Go, report.Count(float64(r.Rows)))
	rows := [][]string{{"figure", "median of the runs, and their range"}}
	for _, f := range r.Figures {
		rows = append(rows, []string{f.Name, report.Spread(f.Values)})
	}
	report.Table(&b, rows)
	return b.String()
}

func run(ctx context.Context, p plan) error {
	folder, err := p.Folder()
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	all := results{Machine: host.Describe(ctx, p.Command), Rows: p.rows}
	for i := range p.runs {
		if err := measureRun(ctx, p, folder, &all); err != nil {
			return fmt.Errorf("run %d: %w", i+1, err)
		}
	}
	if len(all.Figures) == 0 {
		return errors.New("-only matches no load: try 'drain' or 'outbox'")
	}
	return report.Publish(p.Out, "backlogs", all.markdown(), all)
}
