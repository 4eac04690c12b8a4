// Command commands measures three commands of a user's service: adding to a counter, a transfer between two rows, and
// storing a row with two indexes. Package shop has the service. The callers are goroutines in the leader's process.
//
//	go -C bench run ./commands -only '^serial'        the cost of each command on one node, under a CPU profile
//	go -C bench run ./commands -only '^dragonboat'    three nodes, beside the same service on dragonboat
//
// Each measurement starts on new nodes and writes every key once. Afterwards the state is verified. If that or any
// command fails, the program fails.
//
// The report is commands.md, and commands.json with the figures of every round, in the directory of -out.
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
	"github.com/quorate/quorate/bench/internal/shop"
)

func main() { os.Exit(program.Main("commands", parse, run)) }

// plan is the command line.
type plan struct {
	program.Options
	rounds, keys, callers int
	warmup, duration      time.Duration
}

func parse(args []string) (p plan, err error) {
	flags := program.NewFlags("commands", "measurements, such as 'serial transfer' or 'dragonboat indexed row',", "one round, whatever -rounds says")
	flags.IntVar(&p.rounds, "rounds", 3, "number of rounds")
	flags.IntVar(&p.keys, "keys", 100_000, "number of rows")
	flags.IntVar(&p.callers, "callers", 2048, "number of goroutines that call")
	seconds := flags.Float64("seconds", 4, "length of a measurement; the warm-up takes half as long")
	if p.Options, err = flags.Parse(args); err != nil {
		return plan{}, err
	}
	if p.rounds < 1 || p.keys < 1 || p.callers < 1 || *seconds <= 0 {
		return plan{}, flags.Refuse("-rounds, -keys, -callers and -seconds must be positive")
	}
	if p.Quick {
		p.rounds = 1
	}
	p.duration = time.Duration(*seconds * float64(time.Second))
	p.warmup = p.duration / 2
	return p, nil
}

// part is one table of the report.
type part struct {
	name, how string
	// measure runs one round of a command.
	measure func(ctx context.Context, p plan, command shop.Command, round int) ([]figure, error)
}

func parts() []part {
	return []part{{"serial", serialHow, measureSerial}, {"dragonboat", dragonboatHow, compareWithDragonboat}}
}

func run(ctx context.Context, p plan) (err error) {
	if p.Dir, err = p.Folder(); err != nil {
		return err
	}
	defer os.RemoveAll(p.Dir)
	all := results{Machine: host.Describe(ctx, p.Command), Keys: p.keys, Callers: p.callers}
	for round := range p.rounds {
		for _, part := range parts() {
			for _, command := range shop.Commands() {
				name := part.name + " " + string(command)
				if !p.Only.MatchString(name) {
					continue
				}
				figures, err := part.measure(ctx, p, command, round)
				if err != nil {
					return fmt.Errorf("%s: %w", name, err)
				}
				fmt.Fprintf(os.Stderr, "round %d, %s: %v\n", round+1, name, figures)
				all.Measurements = append(all.Measurements, measurement{part.name, command, figures})
			}
		}
	}
	if len(all.Measurements) == 0 {
		return errors.New("-only matches no measurement: try 'serial' or 'dragonboat'")
	}
	return report.Publish(p.Out, "commands", all.markdown(), all)
}
