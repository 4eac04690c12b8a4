package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/report"
)

// results contains all results. Its JSON form is peers.json.
type results struct {
	Machine machine
	Took    string
	Systems []systemInfo
	// Without explains why systems are missing.
	Without []string `json:",omitempty"`
	// Syncs contains the sync time of each round, or 0 if unknown.
	Syncs []time.Duration
	// Copies contains the bytes a second that a core copied in each round.
	Copies  []float64 `json:",omitempty"`
	Figures []figure
}

// machine says where and how everything was measured.
type machine struct {
	host.Description
	Rounds  int
	Seconds float64
}

func describe(ctx context.Context, p plan) machine {
	return machine{host.Describe(ctx, p.Command), p.rounds, p.pace.duration.Seconds()}
}

// systemInfo says how a system was run.
type systemInfo struct{ System, Run string }

// probe measures the limits of the disk and the memory for a new round.
func (r *results) probe(dir string) error {
	took, err := host.SyncTime(dir)
	if errors.Is(err, host.ErrNoSync) {
		took, err = 0, nil
	}
	r.Syncs, r.Copies = append(r.Syncs, took), append(r.Copies, host.CopyRate())
	return err
}

// rounds returns the figures by round.
func (r *results) rounds() []round {
	var all []round
	for i, sync := range r.Syncs {
		one := round{figures: make(map[key]figure), sync: sync}
		for _, f := range r.Figures {
			if f.Round == i+1 {
				one.figures[key{f.Work, f.System}] = f
			}
		}
		all = append(all, one)
	}
	return all
}

// perRound returns a value of every round that has it.
func perRound(rounds []round, value func(round) (float64, bool)) []float64 {
	var all []float64
	for _, one := range rounds {
		if v, ok := value(one); ok {
			all = append(all, v)
		}
	}
	return all
}

// outcome contains the medians of a workload on a system.
type outcome struct {
	// rounds is the number of rounds with a valid figure.
	rounds      int
	rate        float64
	least, most float64 // range of the rate
	p50, p99    time.Duration
	cpu         float64 // seconds per million calls
	written     float64 // bytes per call
	disk        float64 // bytes per call that reached the disk; negative if unknown
	peak        int64
	known       bool // whether cpu, written and peak are known
	refused     int64
}

// outcomeOf returns false if no round has a valid figure.
func outcomeOf(rounds []round, work, system string) (outcome, bool) {
	var figures []figure
	for _, one := range rounds {
		if f, ok := one.figure(work, system); ok {
			figures = append(figures, f)
		}
	}
	if len(figures) == 0 {
		return outcome{}, false
	}
	rates := column(figures, func(f figure) float64 { return f.Rate })
	o := outcome{
		rounds: len(figures), rate: report.Median(rates), least: slices.Min(rates), most: slices.Max(rates),
		p50:     report.Median(column(figures, func(f figure) time.Duration { return f.P50 })),
		p99:     report.Median(column(figures, func(f figure) time.Duration { return f.P99 })),
		cpu:     report.Median(column(figures, figure.cpuPerMillion)),
		written: report.Median(column(figures, figure.writtenPerCall)),
		disk:    report.Median(column(figures, figure.diskPerCall)),
		peak:    report.Median(column(figures, func(f figure) int64 { return f.Cost.Peak })),
		known:   !slices.ContainsFunc(figures, func(f figure) bool { return !f.Known }),
	}
	for _, f := range figures {
		o.refused += f.Refused
	}
	return o, true
}

func column[T any](figures []figure, value func(figure) T) []T {
	var all []T
	for _, f := range figures {
		all = append(all, value(f))
	}
	return all
}

// measured returns the workloads on plain loopback that have figures, in order.
func (r *results) measured() []workload { return r.among(workloads()) }

// among removes the workloads without figures from works.
func (r *results) among(works []workload) []workload {
	return slices.DeleteFunc(works, func(w workload) bool {
		return !slices.ContainsFunc(r.Figures, func(f figure) bool { return f.Work == w.name })
	})
}

// notes returns remarks on single figures.
func (r *results) notes() []string {
	var all []string
	figures := slices.Clone(r.Figures)
	slices.SortStableFunc(figures, func(a, b figure) int { return cmp.Compare(a.Round, b.Round) })
	for _, f := range figures {
		what := fmt.Sprintf("round %d, %s, %s: ", f.Round, f.Work, f.System)
		if f.Error != "" {
			all = append(all, what+"void: "+f.Error)
		}
		if f.Note != "" {
			all = append(all, what+f.Note)
		}
	}
	return all
}

// write prints the report and saves its files in a folder.
func write(r *results, folder string) error {
	page := markdown(r)
	fmt.Print(page)
	raw, err := report.JSON(r)
	if err != nil {
		return err
	}
	files := map[string][]byte{"peers.md": []byte(page), "peers.json": raw}
	if len(r.measured()) == 0 {
		return report.Save(folder, files) // the chart has no scenes
	}
	for name, form := range chartForms {
		if files[name], err = chart(r, form); err != nil {
			return fmt.Errorf("draw %s: %w", name, err)
		}
	}
	return report.Save(folder, files)
}
