// Command chores measures work on the whole table of package orders, on three nodes of Quorate beside PostgreSQL with two standbys:
// new totals, a new index, a backfill, a trigger that deletes every row, and rows restore. On Quorate alone, it measures for how
// long a new build is not ready, and at the largest size the rate of callers beside a fill.
//
//	go -C bench run ./chores                                            200,000 and 2,000,000 rows, three runs of each
//	go -C bench run ./chores -rows 200000 -random-keys -wide            other shapes of the table
//	go -C bench run ./chores -only totals -postgres=false -profile      to compare two builds, or to see where the time goes
//
// Each run starts new clusters and loads them once. The chores follow each other in a fixed order, and -only still runs those
// that a chosen one builds on: the table has a third index from that chore on, and a restore needs the deletion. After each
// chore, both systems must report the sums that were computed from the loaded rows, or the program fails.
//
// A chore of a release is timed from the moment when the restarted cluster has a leader, until a query says that the work is
// done. The CPU time of the nodes is reported up to then, and up to the end of the flushes and compactions that follow.
//
// The report is chores.md, and chores.json with every run, in the directory of -out.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/program"
	"github.com/quorate/quorate/bench/internal/report"
)

func main() {
	if status, is := rowsMain(); is {
		os.Exit(status)
	}
	os.Exit(program.Main("chores", parse, run))
}

// plan is the command line.
type plan struct {
	program.Options
	sizes                               []int64
	runs                                int
	randomKeys, wide, postgres, profile bool
	// window is the longest measurement of callers.
	window time.Duration
	// quiet is for how long the storage must rest to count as settled.
	quiet time.Duration
	// folder has Quorate's data. PostgreSQL may run as another user, who cannot enter it, and so gets its parent Dir.
	folder string
}

func parse(args []string) (p plan, err error) {
	flags := program.NewFlags("chores", "chores", "one run, whatever -runs says")
	sizes := flags.String("rows", "200000,2000000", "sizes of the table, in ascending order")
	flags.IntVar(&p.runs, "runs", 3, "number of runs at each size, each on new clusters")
	flags.BoolVar(&p.randomKeys, "random-keys", false, "use hashed numbers as keys")
	flags.BoolVar(&p.wide, "wide", false, "use rows of about 2 KiB instead of 150 bytes")
	flags.BoolVar(&p.postgres, "postgres", true, "measure PostgreSQL too")
	flags.BoolVar(&p.profile, "profile", false, "write CPU profiles of each node and chore to the directory profiles in -out")
	flags.DurationVar(&p.window, "window", 3*time.Second, "longest measurement of callers")
	flags.DurationVar(&p.quiet, "quiet", 1500*time.Millisecond, "time without a flush or compaction after which the nodes have settled")
	if p.Options, err = flags.Parse(args); err != nil {
		return plan{}, err
	}
	if p.runs < 1 || p.window <= 0 || p.quiet <= 0 {
		return plan{}, flags.Refuse("-runs, -window and -quiet must be positive")
	}
	if p.Quick {
		p.runs = 1
	}
	p.sizes, err = flags.Sizes(*sizes, loadRows)
	return p, err
}

func run(ctx context.Context, p plan) (err error) {
	if !slices.ContainsFunc(names(), p.Only.MatchString) {
		return errors.New("-only matches no chore: try 'totals', 'ready' or 'callers'")
	}
	if p.folder, err = p.Folder(); err != nil {
		return err
	}
	defer os.RemoveAll(p.folder)
	all := results{Machine: host.Describe(ctx, p.Command)}
	// The sizes take turns, because the speed of the machine changes, and the report compares them.
	for number := 1; number <= p.runs; number++ {
		for _, rows := range p.sizes {
			if err := measureRun(ctx, p, number, rows, &all); err != nil {
				return fmt.Errorf("run %d with %d rows: %w", number, rows, err)
			}
		}
	}
	return report.Publish(p.Out, "chores", all.markdown(), all)
}
