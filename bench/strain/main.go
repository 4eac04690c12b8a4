// Command strain finds the limits of Quorate: memory, restarts, large state, verification, wake-ups, leases,
// and its footprint. It runs three nodes on this machine, which sync every write to disk before they answer.
//
//	go -C bench run ./strain            all scenarios
//	go -C bench run ./strain -quick     smaller scenarios, for a first look
//
// The scenarios with slow links and slow syncs are skipped without a network namespace:
//
//	go -C bench run -exec 'unshare -rn' ./strain -only '^slow'
//
// The scenarios are in scenario.go. Each one runs on new clusters. If one fails, the others still
// run. Comparisons alternate between two cases, so that both see the same drift of the machine. The
// result is the median of the ratios within each round.
//
// The load runs on the same machine. It comes from clients in this program, from redis-benchmark,
// or from `quorate bench`, which counts failed calls by outcome.
//
// The report is strain.md, and strain.json with the figures of every round, in the directory of
// -out.
package main

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/program"
	"github.com/quorate/quorate/bench/internal/report"
)

func main() {
	serveJobQueue()
	os.Exit(program.Main("strain", parse, run))
}

// config is the command line.
type config struct {
	program.Options
	size size
	// binary is the program to measure. If it is empty, it is built from this tree.
	binary string
	// before is another version to compare it with; may be empty.
	before string
}

func parse(args []string) (config, error) {
	flags := program.NewFlags("strain", "scenarios", "smaller scenarios, for a first look")
	binary := flags.String("binary", "", "path of the program quorate to measure (default: built from this tree)")
	before := flags.String("before", "", "path of an earlier program quorate, for the scenario versions")
	options, err := flags.Parse(args)
	if err != nil {
		return config{}, err
	}
	w := config{Options: options, size: full(), binary: *binary, before: *before}
	if w.Quick {
		w.size = quick()
	}
	return w, nil
}

// run runs the scenarios and writes the report, even if ctx ends early.
func run(ctx context.Context, w config) error {
	dir, err := w.Folder()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if w.binary == "" {
		if w.binary, err = cluster.Build(ctx, dir); err != nil {
			return err
		}
	}
	all := &results{Machine: host.Describe(ctx, w.Command), Binary: w.binary}
	began := time.Now()
	for _, s := range scenarios() {
		if ctx.Err() != nil {
			break
		}
		if w.Only.MatchString(s.name) && (s.name != versions || w.before != "") {
			all.Outcomes = append(all.Outcomes, s.execute(ctx, w, dir))
		}
	}
	all.Took = time.Since(began).Round(time.Second).String()
	if len(all.Outcomes) == 0 {
		return errors.Join(ctx.Err(), errors.New("no scenario ran"))
	}
	err = errors.Join(report.Publish(w.Out, "strain", all.markdown(), all), ctx.Err())
	if slices.ContainsFunc(all.Outcomes, func(o outcome) bool { return o.Error != "" }) {
		err = errors.Join(err, errors.New("a scenario failed: see the report"))
	}
	return err
}
