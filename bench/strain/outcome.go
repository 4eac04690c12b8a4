package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/report"
)

// results contains all results. Its JSON form is strain.json.
type results struct {
	Machine  host.Description
	Binary   string
	Took     string
	Outcomes []outcome
}

// outcome is the result of a scenario.
type outcome struct {
	Name, How, Took string
	Figures         []figure
	Notes           []string `json:",omitempty"`
	// Error is the error that ended the scenario, or empty.
	Error string `json:",omitempty"`
}

// figure is one measured value per round.
type figure struct {
	What   string
	Values []float64
	Unit   string `json:",omitempty"`
}

// show adds a figure. It does nothing without values.
func (o *outcome) show(what, unit string, values ...float64) {
	if len(values) > 0 {
		o.Figures = append(o.Figures, figure{what, values, unit})
	}
}

// add adds the value of one round to a figure, which may be new.
func (o *outcome) add(what, unit string, value float64) {
	if i := slices.IndexFunc(o.Figures, func(f figure) bool { return f.What == what }); i >= 0 {
		o.Figures[i].Values = append(o.Figures[i].Values, value)
	} else {
		o.show(what, unit, value)
	}
}

// ratios returns first divided by second for each round.
func ratios(first, second []float64) []float64 {
	var all []float64
	for i := range min(len(first), len(second)) {
		if second[i] > 0 {
			all = append(all, first[i]/second[i])
		}
	}
	return all
}

// row returns the figure as a row of the report.
func (f figure) row() []string {
	row := []string{f.What, strings.TrimSpace(report.Three(report.Median(f.Values)) + " " + f.Unit), report.Dash}
	if len(f.Values) > 1 {
		row[2] = report.Three(slices.Min(f.Values)) + " to " + report.Three(slices.Max(f.Values))
	}
	return row
}

// markdown returns the report.
func (r *results) markdown() string {
	var b strings.Builder
	m := r.Machine
	fmt.Fprint(&b, "# The limits of Quorate\n\n")
	fmt.Fprintf(&b, "`%s`, commit %s, %s, %s\n\n", m.Command, m.Commit, m.Date, r.Took)
	fmt.Fprintf(&b, "%d cores of %s, %s of memory, %s, %s; the load runs on the same machine.\n", m.Cores, m.CPU, m.Memory, m.Kernel, m.Go)
	fmt.Fprint(&b, "Three nodes, every write synced before it is answered. Medians over the rounds.\n")
	for _, o := range r.Outcomes {
		o.markdown(&b)
	}
	return b.String()
}

func (o outcome) markdown(b *strings.Builder) {
	fmt.Fprintf(b, "\n## %s\n\n%s (%s)\n\n", o.Name, o.How, o.Took)
	if o.Error != "" {
		fmt.Fprintf(b, "**Failed:** %s\n\n", oneLine(o.Error))
	}
	rows := [][]string{{"figure", "measured", "range"}}
	for _, f := range o.Figures {
		rows = append(rows, f.row())
	}
	if len(rows) > 1 {
		report.Table(b, rows)
	}
	if len(o.Notes) > 0 {
		fmt.Fprintln(b)
	}
	for _, note := range o.Notes {
		fmt.Fprintf(b, "- %s\n", oneLine(note))
	}
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
