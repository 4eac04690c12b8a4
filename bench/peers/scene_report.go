package main

import (
	"fmt"
	"strings"

	"github.com/quorate/quorate/bench/internal/report"
)

// sceneTable writes the table of the scenes, if any was measured.
func sceneTable(b *strings.Builder, r *results, rounds []round) {
	rows := [][]string{{"workload and callers", quorate, etcd, "p50 in round trips, Quorate", etcd, "rate, Quorate : etcd", "p50, Quorate : etcd"}}
	for _, w := range r.among(scenes()) {
		rate := ratioCell(rounds, w.name, etcd)
		if w.independent {
			rate = report.Dash // the pauses set the rate
		}
		rows = append(rows, []string{
			w.name, cell(outcomeOf(rounds, w.name, quorate)), cell(outcomeOf(rounds, w.name, etcd)),
			tripsCell(rounds, w, quorate), tripsCell(rounds, w, etcd), rate, latencyRatioCell(rounds, w.name),
		})
	}
	if len(rows) == 1 {
		return
	}
	fmt.Fprint(b, "\n## Distant nodes, slow syncs, mixed sizes and a queue\n\n")
	fmt.Fprintf(b, "Calls a second, and p50 / p99 in ms, on %s keys. Independent callers pause at random, so only their latency counts. ", report.Count(sceneKeys))
	fmt.Fprintf(b, "A slow sync takes %v longer. A call of a queue is a job: a push, a read of the first row, and its delete.\n\n", slowSync)
	report.Table(b, rows)
}

// tripsCell returns the p50 of a system in round trips between its nodes.
func tripsCell(rounds []round, w workload, system string) string {
	o, ok := outcomeOf(rounds, w.name, system)
	if !ok || w.under.RoundTrip == 0 {
		return report.Dash
	}
	return report.Three(float64(o.p50) / float64(w.under.RoundTrip))
}

func latencyRatioCell(rounds []round, work string) string {
	return medianRatio(perRound(rounds, func(one round) (float64, bool) {
		ours, measured := one.figure(work, quorate)
		theirs, known := one.figure(work, etcd)
		return float64(ours.P50) / float64(theirs.P50), measured && known
	}))
}
