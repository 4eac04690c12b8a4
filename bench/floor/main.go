// Command floor measures the writes and linearizable reads of a single caller, and the fan-out of a write to watchers, beside their
// floor: three processes that only send and sync. Package bare is that program. A small write is also measured on the same
// program with hashicorp/raft in it.
//
//	go -C bench run ./floor                         takes about three minutes
//	go -C bench run ./floor -beside /path/quorate   also measures another build of the program
//
// All clusters run for the whole time, and take many short turns at each load. Their order changes from turn to turn. Quorate
// gets the same calls through the Redis protocol and through the Go client. If any call fails, the program fails.
//
// The report is floor.md, and floor.json with the figures of every turn, in the directory of -out.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/quorate/quorate/bench/internal/bare"
	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/bench/internal/member"
	"github.com/quorate/quorate/bench/internal/program"
	"github.com/quorate/quorate/bench/internal/report"
	"github.com/quorate/quorate/bench/internal/usage"
)

func main() { os.Exit(program.Main("floor", parse, run)) }

// plan is the command line.
type plan struct {
	program.Options
	turns    int
	duration time.Duration
	// binary is the program quorate to measure, and beside another one or empty.
	binary, beside string
}

func parse(args []string) (p plan, err error) {
	flags := program.NewFlags("floor", "loads", "five turns, whatever -turns says")
	flags.IntVar(&p.turns, "turns", 25, "number of turns of each system at each load")
	flags.DurationVar(&p.duration, "turn", 250*time.Millisecond, "length of a turn")
	flags.StringVar(&p.binary, "quorate", "", "the `program` quorate to measure (default: built from this tree)")
	flags.StringVar(&p.beside, "beside", "", "another `program` quorate to measure, such as the previous release")
	if p.Options, err = flags.Parse(args); err != nil {
		return plan{}, err
	}
	if p.turns < 1 || p.duration <= 0 {
		return plan{}, flags.Refuse("-turns and -turn must be positive")
	}
	if p.Quick {
		p.turns = 5
	}
	return p, nil
}

// load is what the caller repeats.
type load struct {
	name string
	kind bare.Kind
	// largeBytes is the size of a large value, or 0.
	largeBytes int
	// A call ends once all watchers have seen its write. Each has a connection to the leader.
	watchers int
}

var loads = []load{
	{name: "write", kind: bare.Write},
	{name: "read", kind: bare.Read},
	{name: "64 KiB", kind: bare.Write, largeBytes: 64 << 10},
	{name: "1,000 watchers", kind: bare.Write, watchers: 1000},
}

// value returns a value for Quorate, which cannot be compressed.
func (l load) value() string {
	value := make([]byte, max(8, l.largeBytes))
	rand.Read(value)
	return string(value)
}

func run(ctx context.Context, p plan) (err error) {
	chosen := slices.DeleteFunc(slices.Clone(loads), func(l load) bool { return !p.Only.MatchString(l.name) })
	if len(chosen) == 0 {
		return errors.New("-only matches no load: try 'write', 'read', 'KiB' or 'watchers'")
	}
	if p.Dir, err = p.Folder(); err != nil {
		return err
	}
	defer os.RemoveAll(p.Dir)
	if p.binary == "" {
		if p.binary, err = cluster.Build(ctx, p.Dir); err != nil {
			return err
		}
	}
	all := results{Machine: host.Describe(ctx, p.Command)}
	if all.Loads, err = compare(ctx, p, chosen); err != nil {
		return err
	}
	return report.Publish(p.Out, "floor", all.markdown(), all)
}

// raftAlone is the name of the system that adds only hashicorp/raft to the floor.
const raftAlone = "the floor with raft"

// compare starts all systems, and lets them take turns at each load.
func compare(ctx context.Context, p plan, chosen []load) (all []comparison, err error) {
	floor, err := cluster.Bare(ctx, p.Dir, member.Bare)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, floor.Close()) }()
	library, err := cluster.Bare(ctx, p.Dir, member.BareRaft)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, library.Close()) }()
	systems := []system{{"floor", floor, openBare, watchBare}, {raftAlone, library, openBare, nil}}
	for _, build := range []struct{ name, binary string }{{"Quorate", p.binary}, {"the other build", p.beside}} {
		if build.binary == "" {
			continue
		}
		c, startErr := cluster.Quorate(ctx, p.Dir, build.binary)
		if startErr != nil {
			return nil, startErr
		}
		defer func() { err = errors.Join(err, c.Close()) }()
		systems = append(systems, system{build.name + ", Redis protocol", c, openRESP, nil}, system{build.name + ", Go client", c, openClient, watchClient})
	}
	for _, l := range chosen {
		measured, err := takeTurns(ctx, p, systems, l)
		if err != nil {
			return nil, err
		}
		all = append(all, comparison{l.name, measured})
	}
	return all, nil
}

// takeTurns returns the figures of each system at a load.
func takeTurns(ctx context.Context, p plan, systems []system, l load) ([]series, error) {
	if l.kind == bare.Read || l.largeBytes > 0 { // a read does not pass raft, and this node keeps all values in memory
		systems = slices.DeleteFunc(slices.Clone(systems), func(s system) bool { return s.name == raftAlone })
	}
	if l.watchers > 0 { // a call takes as long as 50 others, and each turn connects all watchers
		systems = slices.DeleteFunc(slices.Clone(systems), func(s system) bool { return s.watch == nil })
		p.turns, p.duration = (p.turns+3)/4, 4*p.duration
	}
	all := make([]series, len(systems))
	for turn := range p.turns {
		for k := range systems {
			i := (turn + k) % len(systems)
			f, err := measure(ctx, systems[i], l, p.duration)
			if err != nil {
				return nil, fmt.Errorf("%s, on %s: %w", l.name, systems[i].name, err)
			}
			all[i] = series{systems[i].name, append(all[i].Turns, f)}
		}
	}
	return all, nil
}

// measure runs one turn.
func measure(ctx context.Context, s system, l load, duration time.Duration) (figures, error) {
	leader, err := s.cluster.Leader(ctx)
	if err != nil {
		return figures{}, err
	}
	var before, after usage.Usage
	result, err := loop.Run(ctx, loop.Plan{
		Callers: 1, Warmup: duration / 10, Duration: duration,
		Open:  func(int) (loop.Call, func(), error) { return s.openWatched(ctx, leader, l) },
		Began: func() { before, _ = usage.Of(s.cluster.PIDs()...) }, // the time stays 0 if it is unknown
		Ended: func() { after, _ = usage.Of(s.cluster.PIDs()...) },
	})
	if err != nil {
		return figures{}, err
	}
	return figures{Calls: result.Answered, P50: result.P50, P99: result.P99, CPU: after.Since(before).CPU}, result.Err()
}
