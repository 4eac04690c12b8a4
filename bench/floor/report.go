package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/report"
)

// results contains all results. Its JSON form is floor.json.
type results struct {
	Machine host.Description
	Loads   []comparison
}

// comparison has the figures of a load. The first system is the floor.
type comparison struct {
	Name    string
	Systems []series
}

// series has the figures of one system at one load.
type series struct {
	Name  string
	Turns []figures
}

// figures is one turn. All turns have the same length. CPU is the time of the three nodes.
type figures struct {
	Calls         int64
	P50, P99, CPU time.Duration
}

func (r *results) markdown() string {
	var b strings.Builder
	m := r.Machine
	fmt.Fprintf(&b, "# One caller and the floor\n\n`%s`, commit %s, %s\n\n", m.Command, m.Commit, m.Date)
	fmt.Fprintf(&b, "%d cores of %s, %s of memory, %s, %s.\n", m.Cores, m.CPU, m.Memory, m.Kernel, m.Go)
	b.WriteString("Latencies are medians of the turns. The last column has the median and the range of the ratios within a turn.\n\n")
	rows := [][]string{{"load", "p50, µs", "p99, µs", "CPU of the nodes, µs", "mean time : the floor's"}}
	for _, c := range r.Loads {
		for _, s := range c.Systems {
			rows = append(rows, append([]string{c.Name + ": " + s.Name}, s.cells(c.Systems[0])...))
		}
	}
	report.Table(&b, rows)
	return b.String()
}

// cells formats the figures of a series. The kernel counts CPU time too coarsely for one turn, so that is the mean of all turns.
func (s series) cells(floor series) []string {
	var p50, p99 []time.Duration
	var ratios []float64
	var total figures
	for i, f := range s.Turns {
		p50 = append(p50, f.P50)
		p99 = append(p99, f.P99)
		ratios = append(ratios, float64(floor.Turns[i].Calls)/float64(f.Calls))
		total.Calls += f.Calls
		total.CPU += f.CPU
	}
	micros := func(d time.Duration) string { return report.Three(d.Seconds() * 1e6) }
	return []string{micros(report.Median(p50)), micros(report.Median(p99)), micros(total.CPU / time.Duration(total.Calls)), report.Spread(ratios)}
}
