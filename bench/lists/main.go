// Command lists measures rows list as the table of package orders grows: its time and the memory of the node, its rate beside the
// \copy of psql with the same lines of JSON, and a few rows by an index beside a query that returns them.
//
//	go -C bench run ./lists                       32,000, 200,000 and 2,000,000 rows
//	go -C bench run ./lists -rows 32000,200000    other sizes, in ascending order
//
// With 32,000 rows, each customer has sixteen. Both systems must print the same lines, or the program fails.
//
// The report is lists.md, and lists.json with every round, in the directory of -out.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/program"
	"github.com/quorate/quorate/bench/internal/report"
)

func main() { os.Exit(program.Main("lists", parse, run)) }

// plan is the command line.
type plan struct {
	program.Options
	sizes  []int64
	rounds int
	// folder has Quorate's data. PostgreSQL may run as another user, who cannot enter it, and so gets its parent Dir.
	folder string
}

func parse(args []string) (p plan, err error) {
	flags := program.NewFlags("lists", "measurements", "one round, whatever -rounds says")
	sizes := flags.String("rows", "32000,200000,2000000", "sizes of the table, in ascending order")
	flags.IntVar(&p.rounds, "rounds", 5, "number of rounds at each size")
	if p.Options, err = flags.Parse(args); err != nil {
		return plan{}, err
	}
	if p.rounds < 1 || p.Only.String() != "" {
		return plan{}, flags.Refuse("-rounds must be positive, and this program has no parts for -only")
	}
	if p.Quick {
		p.rounds = 1
	}
	p.sizes, err = flags.Sizes(*sizes, stepRows)
	return p, err
}

func run(ctx context.Context, p plan) (err error) {
	if p.folder, err = p.Folder(); err != nil {
		return err
	}
	defer os.RemoveAll(p.folder)
	all := results{Machine: host.Describe(ctx, p.Command)}
	if all.Sizes, err = measure(ctx, p); err != nil {
		return err
	}
	return report.Publish(p.Out, "lists", all.markdown(), all)
}

type results struct {
	Machine host.Description
	Sizes   []size
}

// size has the rounds with one size of the table.
type size struct {
	Rows int64
	// FewRows is the number of rows that a lookup by the index returns.
	FewRows int
	Rounds  []round
}

type round struct {
	// List and Copy are the times for the whole table. CPU is that of the node during List.
	List, Copy, CPU time.Duration
	// Before and Peak are the resident memory of the node, before and during List.
	Before, Peak int64
	// Few and Query are the median times for a few rows over HTTP, by a list and by an operation.
	Few, Query time.Duration
}

func (r results) markdown() string {
	table := [][]string{{
		"rows", "`rows list`, s", "µs per row", "node's CPU, µs per row", "rate : `\\copy`'s", "node's memory before, MiB", "its growth, MiB",
		"rows by an index", "their list, ms", "time : a query's",
	}}
	for _, s := range r.Sizes {
		column := func(of func(round) float64) (values []float64) {
			for _, one := range s.Rounds {
				values = append(values, of(one))
			}
			return values
		}
		median := func(of func(round) float64) string { return report.Three(report.Median(column(of))) }
		perRow := func(d time.Duration) float64 { return d.Seconds() * 1e6 / float64(s.Rows) }
		table = append(table, []string{
			report.Count(float64(s.Rows)),
			median(func(r round) float64 { return r.List.Seconds() }),
			median(func(r round) float64 { return perRow(r.List) }),
			median(func(r round) float64 { return perRow(r.CPU) }),
			report.Spread(column(func(r round) float64 { return r.Copy.Seconds() / r.List.Seconds() })),
			median(func(r round) float64 { return float64(r.Before) / (1 << 20) }),
			report.Spread(column(func(r round) float64 { return float64(max(r.Peak-r.Before, 0)) / (1 << 20) })),
			strconv.Itoa(s.FewRows),
			median(func(r round) float64 { return r.Few.Seconds() * 1e3 }),
			report.Spread(column(func(r round) float64 { return r.Few.Seconds() / r.Query.Seconds() })),
		})
	}
	var page strings.Builder
	m := r.Machine
	fmt.Fprintf(&page, "# Lists of rows\n\n`%s`, commit %s, %s\n\n", m.Command, m.Commit, m.Date)
	fmt.Fprintf(&page, "%d cores of %s, %s of memory. Each figure is the median of the rounds.\n\n", m.Cores, m.CPU, m.Memory)
	report.Table(&page, table)
	return page.String()
}
