package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/bench/internal/usage"
)

// figure is the result of one workload on one system in one round.
type figure struct {
	Round        int
	Work, System string
	Op           op
	// Rate is in calls per second.
	Rate float64
	// P50 and P99 are latencies, for pipelines of the whole pipeline. With several load generators
	// they are those of the slowest one.
	P50, P99 time.Duration
	// Refused counts the calls that the system refused because it was overloaded.
	Refused int64 `json:",omitempty"`
	// Calls is the number of calls that Cost and Disk are for.
	Calls float64
	// Known reports whether Cost is known.
	Known bool
	// Cost is the resource usage of all server processes.
	Cost usage.Usage
	// Disk is the number of bytes that the machine wrote to its disk, or -1 if unknown.
	Disk int64
	// Others is the number of cores that other processes and other virtual machines used, or
	// negative if unknown.
	Others float64
	// Error is the reason why the figure is void, or empty.
	Error string `json:",omitempty"`
	// Note is a remark for the report, or empty.
	Note string `json:",omitempty"`
}

// figureOf returns the figure for the result of a loop.
func figureOf(r loop.Result) figure {
	return figure{Rate: r.Rate(), P50: r.P50, P99: r.P99, Refused: r.Refused, Calls: float64(r.Answered)}
}

// cpuPerMillion returns the CPU seconds of all nodes for a million calls.
func (f figure) cpuPerMillion() float64 { return f.Cost.CPU.Seconds() / f.Calls * 1e6 }

// writtenPerCall returns the bytes that all nodes wrote to storage per call.
func (f figure) writtenPerCall() float64 { return float64(f.Cost.Written) / f.Calls }

// diskPerCall returns the bytes that the whole machine wrote to its disk per call.
func (f figure) diskPerCall() float64 { return float64(f.Disk) / f.Calls }

// meter measures the resource usage of a cluster during a window.
type meter struct {
	pids   []int
	dir    string // on the disk
	opened usage.Usage
	known  bool
	cost   usage.Usage
	before int64 // bytes written to the disk before the window
	disk   int64 // bytes written during the window, or -1

	began     time.Time
	busy, own time.Duration // CPU time of the machine and of this program at began
	others    float64       // cores used by others during the window, or -1
}

// open starts the window.
func (m *meter) open() {
	usage.ResetPeak(m.pids...)
	m.opened, m.known = usage.Of(m.pids...)
	m.disk, m.before, m.others = -1, -1, -1
	m.began, m.own = time.Now(), usage.OwnCPU()
	m.busy, _ = usage.MachineCPU() // close checks whether it is known
	if bytes, ok := usage.DiskWritten(m.dir); ok {
		m.before = bytes
	}
}

// close ends the window.
func (m *meter) close() {
	now, known := usage.Of(m.pids...)
	m.known = m.known && known
	m.cost = now.Since(m.opened)
	if bytes, ok := usage.DiskWritten(m.dir); ok && m.before >= 0 {
		m.disk = bytes - m.before
	}
	if busy, ok := usage.MachineCPU(); ok && m.known {
		rest := busy - m.busy - m.cost.CPU - (usage.OwnCPU() - m.own)
		m.others = max(0, rest.Seconds()/time.Since(m.began).Seconds())
	}
}

// measureAll runs every workload on every system in every round.
func measureAll(ctx context.Context, p plan, to *results) error {
	all, without := systems(ctx, p.Dir)
	to.Without = without
	for _, s := range all {
		to.Systems = append(to.Systems, systemInfo{s.name, s.about})
	}
	for _, line := range without {
		fmt.Fprintln(os.Stderr, line)
	}
	var chosen []workload
	for _, w := range append(workloads(), scenes()...) {
		if p.Only.MatchString(w.name) {
			chosen = append(chosen, w)
		}
	}
	for i := range p.rounds {
		if err := to.probe(p.Dir); err != nil {
			return err
		}
		for _, group := range groups(chosen) {
			for _, s := range rotated(systemsFor(all, group), i) {
				figures := measureGroup(ctx, p, s, slices.DeleteFunc(slices.Clone(group), func(w workload) bool { return !s.does(w) }))
				if err := ctx.Err(); err != nil {
					return err
				}
				for _, f := range figures {
					f.Round = i + 1
					to.Figures = append(to.Figures, f)
					fmt.Fprintln(os.Stderr, line(f))
				}
			}
		}
	}
	return nil
}

// systemsFor returns the systems that support a workload of a group.
func systemsFor(all []system, group []workload) []system {
	var able []system
	for _, s := range all {
		if slices.ContainsFunc(group, s.does) {
			able = append(able, s)
		}
	}
	return able
}

// rotated returns the list starting at another position.
func rotated[T any](list []T, by int) []T {
	if len(list) == 0 {
		return nil
	}
	by %= len(list)
	return append(append([]T(nil), list[by:]...), list[:by]...)
}

// measureGroup runs workloads on a new cluster.
func measureGroup(ctx context.Context, p plan, s system, group []workload) []figure {
	c, err := s.start(ctx, p.Dir, group[0].under)
	if err == nil && slices.ContainsFunc(group, func(w workload) bool { return w.op == opRead && w.api != apiScene }) {
		if err = s.fill(ctx, c); err != nil {
			err = errors.Join(fmt.Errorf("fill: %w", err), c.Close())
		}
	}
	var figures []figure
	for _, w := range group {
		var f figure
		if err == nil {
			f = measure(ctx, s, c, w, p.pace)
		} else {
			f = figure{Error: err.Error()}
		}
		f.Work, f.System, f.Op = w.name, s.name, w.op
		figures = append(figures, f)
	}
	if err == nil {
		if err := c.Close(); err != nil {
			figures[len(figures)-1].Note = err.Error()
		}
	}
	return figures
}

// graceMax is the extra time for a measurement, to prepare callers, find the rate and wait for the
// last answers.
const graceMax = time.Minute

// measure runs one workload.
func measure(ctx context.Context, s system, c *cluster.Cluster, w workload, p pace) figure {
	ctx, cancel := context.WithTimeout(ctx, graceMax+10*(p.warmup+p.duration))
	defer cancel()
	before, err := c.Leader(ctx)
	if err != nil {
		return figure{Error: err.Error()}
	}
	m := &meter{pids: c.PIDs(), dir: before.Dir}
	f, err := s.measure(ctx, c, w, p, m)
	f.Known, f.Cost, f.Disk, f.Others = m.known, m.cost, m.disk, m.others
	if err = errors.Join(err, c.Alive()); err != nil {
		f.Error = err.Error()
		return f
	}
	if after, err := c.Leader(ctx); err != nil || after != before {
		f.Note = "the leader changed during the measurement"
	}
	return f
}
