package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/report"
	"github.com/quorate/quorate/bench/internal/shop"
)

// results contains all results. Its JSON form is commands.json.
type results struct {
	Machine       host.Description
	Keys, Callers int
	Measurements  []measurement
}

// measurement is one round of a command. All measurements of a part have the same figures in the same order.
type measurement struct {
	Part    string
	Command shop.Command
	Figures []figure
}

// figure is one measured value.
type figure struct {
	What  string
	Value float64
}

// String formats the figure for the progress log.
func (f figure) String() string { return f.What + " " + report.Three(f.Value) + ";" }

func (r *results) markdown() string {
	var b strings.Builder
	m := r.Machine
	fmt.Fprintf(&b, "# Three commands of a service\n\n`%s`, commit %s, %s\n\n", m.Command, m.Commit, m.Date)
	fmt.Fprintf(&b, "%d cores of %s, %s of memory, %s, %s.\n", m.Cores, m.CPU, m.Memory, m.Kernel, m.Go)
	fmt.Fprintf(&b, "%d callers on %d keys. Medians over the rounds, with their ranges.\n", r.Callers, r.Keys)
	for _, p := range parts() {
		if rows := r.table(p.name); len(rows) > 1 {
			fmt.Fprintf(&b, "\n## %s\n\n%s\n\n", p.name, p.how)
			report.Table(&b, rows)
		}
	}
	return b.String()
}

// table returns a header, and a row for each measured command of a part.
func (r *results) table(part string) [][]string {
	rows := [][]string{nil}
	for _, command := range shop.Commands() {
		rounds := slices.DeleteFunc(slices.Clone(r.Measurements), func(m measurement) bool { return m.Part != part || m.Command != command })
		if len(rounds) == 0 {
			continue
		}
		header, row := []string{"command"}, []string{string(command)}
		for i, f := range rounds[0].Figures {
			header = append(header, f.What)
			row = append(row, cell(rounds, i))
		}
		rows[0] = header
		rows = append(rows, row)
	}
	return rows
}

// cell returns the median and the range of a figure.
func cell(rounds []measurement, figure int) string {
	var values []float64
	for _, m := range rounds {
		values = append(values, m.Figures[figure].Value)
	}
	median := report.Three(report.Median(values))
	if len(values) == 1 {
		return median
	}
	return fmt.Sprintf("%s (%s to %s)", median, report.Three(slices.Min(values)), report.Three(slices.Max(values)))
}
