// Command webapp measures a web application with Quorate inside, beside the same application on PostgreSQL. Package webshop has
// both versions, and each runs as three instances. PostgreSQL has a primary and two standbys. Each caller sends its requests to
// the three instances in turn, as a load balancer would.
//
//	go -C bench run ./webapp                               takes about four minutes
//	go -C bench run ./webapp -quick -only place -profile   to see where the time goes
//
// Each run starts and fills new clusters, which must first give the same answers. In each round of a load the systems take turns,
// in an order that changes. At the end, each system must have exactly the orders that it has acknowledged. If a check or a
// request fails, the program fails.
//
// The report is webapp.md, and webapp.json with the figures of every round, in the directory of -out.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/program"
	"github.com/quorate/quorate/bench/internal/report"
	"github.com/quorate/quorate/bench/internal/webshop"
)

func main() { os.Exit(program.Main("webapp", parse, run)) }

// plan is the command line.
type plan struct {
	program.Options
	data               webshop.Data
	runs, rounds, pool int
	duration           time.Duration
	profile            bool
	// folder has Quorate's data. PostgreSQL may run as another user, who cannot enter it, and so gets its parent Dir.
	folder string
}

func parse(args []string) (p plan, err error) {
	flags := program.NewFlags("webapp", "loads", "one run of one round, whatever -runs and -rounds say")
	flags.Int64Var(&p.data.Orders, "rows", 100_000, "number of orders at the start")
	flags.IntVar(&p.runs, "runs", 3, "number of runs, each on new clusters")
	flags.IntVar(&p.rounds, "rounds", 3, "number of rounds in a run")
	flags.IntVar(&p.pool, "pool", 22, "number of connections from each instance to PostgreSQL")
	flags.BoolVar(&p.profile, "profile", false, "write CPU profiles of each instance and load to the directory profiles in -out")
	seconds := flags.Float64("seconds", 0.7, "length of a measurement")
	if p.Options, err = flags.Parse(args); err != nil {
		return plan{}, err
	}
	if p.runs < 1 || p.rounds < 1 || p.pool < 1 || *seconds <= 0 {
		return plan{}, flags.Refuse("-runs, -rounds, -pool and -seconds must be positive")
	}
	if p.data.Orders <= 0 || p.data.Orders%webshop.LoadRows != 0 {
		return plan{}, flags.Refuse("-rows must be a positive multiple of %d", webshop.LoadRows)
	}
	if p.Quick {
		p.runs, p.rounds = 1, 1
	}
	p.duration = time.Duration(*seconds * float64(time.Second))
	return p, nil
}

func run(ctx context.Context, p plan) (err error) {
	if len(loadsMatching(p.Only)) == 0 {
		return errors.New("-only matches no load: try 'mix' or '64 callers'")
	}
	if p.folder, err = p.Folder(); err != nil {
		return err
	}
	defer os.RemoveAll(p.folder)
	all := results{Machine: host.Describe(ctx, p.Command), Orders: p.data.Orders}
	for i := range p.runs {
		if err := measureRun(ctx, p, i, &all); err != nil {
			return fmt.Errorf("run %d: %w", i+1, err)
		}
	}
	return report.Publish(p.Out, "webapp", all.markdown(), all)
}
