package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/bench/internal/report"
)

// markdown returns the report.
func markdown(r *results) string {
	var b strings.Builder
	rounds := r.rounds()
	head(&b, r)
	if len(r.measured()) > 0 {
		throughput(&b, r, rounds)
		machineRatios(&b, rounds)
		costs(&b, r, rounds)
	}
	sceneTable(&b, r, rounds)
	how(&b, r)
	return b.String()
}

func head(b *strings.Builder, r *results) {
	m := r.Machine
	fmt.Fprint(b, "# Quorate and its alternatives\n\n")
	fmt.Fprintf(b, "`%s`, commit %s, %s, %s\n\n", m.Command, m.Commit, m.Date, r.Took)
	fmt.Fprintf(b, "%d cores of %s, %s of memory, %s, %s; the load runs on the same machine.\n", m.Cores, m.CPU, m.Memory, m.Kernel, m.Go)
	fmt.Fprintf(b, "Three nodes unless stated otherwise, every write synced before the answer, 100,000 keys, values of 8 bytes, %g s each.\n", m.Seconds)
	fmt.Fprintf(b, "The disk's own limit: %s to write and fdatasync 4 KiB in a preallocated file.\n", syncs(r.Syncs))
	if len(r.Copies) > 0 {
		fmt.Fprintf(b, "The memory's own limit: a core copies %s GB a second.\n", report.Three(report.Median(r.Copies)/1e9))
	}
	fmt.Fprintf(b, "Other processes used %s.\n", others(r.Figures))
	fmt.Fprintf(b, "Medians of %s, with the range in parentheses.\n", roundsOf(len(r.Syncs)))
}

// roundsOf returns "n rounds".
func roundsOf(n int) string {
	if n == 1 {
		return "one round"
	}
	return fmt.Sprintf("%d rounds", n)
}

// syncs returns the median and the range of the sync times.
func syncs(all []time.Duration) string {
	if slices.Contains(all, 0) {
		return "unknown"
	}
	return fmt.Sprintf("%s ms (%s to %s)", report.Millis(report.Median(all)), report.Millis(slices.Min(all)), report.Millis(slices.Max(all)))
}

// othersMax is the number of cores that others may use before the report warns: a tenth of a
// machine with two.
const othersMax = 0.2

// others describes the CPU usage of other processes.
func others(figures []figure) string {
	cores := column(figures, func(f figure) float64 { return f.Others })
	if slices.Min(cores) < 0 {
		return "an unknown share of the machine"
	}
	text := fmt.Sprintf("%.2f cores (%.2f to %.2f)", report.Median(cores), slices.Min(cores), slices.Max(cores))
	if report.Median(cores) > othersMax {
		text += ": **the machine was busy, so these figures are unreliable**"
	}
	return text
}

// columns contains the systems in the table of throughput. Quorate has one column for all its APIs.
var columns = []string{quorate, etcd, dragonboat, redis}

// inColumn returns the outcome of a workload in a column of the table.
func inColumn(rounds []round, work, column string) (outcome, bool) {
	o, ok := outcomeOf(rounds, work, column)
	if !ok && column == quorate {
		return outcomeOf(rounds, work, quorateInProcess)
	}
	return o, ok
}

func throughput(b *strings.Builder, r *results, rounds []round) {
	fmt.Fprint(b, "\n## Calls a second, and p50 / p99 in ms\n\n")
	header := []string{"workload and callers"}
	for _, name := range columns {
		if name == redis {
			name += ", not replicated"
		}
		header = append(header, name)
	}
	rows := [][]string{append(header, "Quorate : etcd", ": dragonboat", ": redis-server")}
	for _, w := range r.measured() {
		row := []string{w.name}
		for _, name := range columns {
			row = append(row, cell(inColumn(rounds, w.name, name)))
		}
		for _, peer := range columns[1:] {
			row = append(row, ratioCell(rounds, w.name, peer))
		}
		rows = append(rows, row)
	}
	report.Table(b, rows)
	fmt.Fprint(b, "\nThe latency of a pipeline is that of all its calls. With a load generator on each node, it is that of the slowest one. ",
		"The ratios are medians of the ratios in each round. etcd has neither pipelines nor plain HTTP: pipelines are compared with its best write, and HTTP and the Go client with its calls with as many callers.\n")
}

func cell(o outcome, ok bool) string {
	if !ok {
		return report.Dash
	}
	text := fmt.Sprintf("**%s** (%s to %s) %s / %s", report.Count(o.rate), report.Count(o.least), report.Count(o.most), report.Millis(o.p50), report.Millis(o.p99))
	if o.refused > 0 {
		text += fmt.Sprintf("; refused %s", report.Count(float64(o.refused)))
	}
	return text
}

func ratioCell(rounds []round, work, peer string) string {
	return medianRatio(perRound(rounds, func(one round) (float64, bool) { return one.ratio(work, peer) }))
}

// medianRatio returns the median of ratios with their range.
func medianRatio(ratios []float64) string {
	if len(ratios) == 0 {
		return report.Dash
	}
	return fmt.Sprintf("%s × (%s to %s)", report.Three(report.Median(ratios)), report.Three(slices.Min(ratios)), report.Three(slices.Max(ratios)))
}

// machineRatios compares Quorate with limits of the same machine in the same round, because a ratio to etcd
// says as much about the machine as about Quorate.
func machineRatios(b *strings.Builder, rounds []round) {
	rows := [][]string{{"ratio", "measured"}}
	add := func(name string, value func(round) (float64, bool)) {
		if ratios := perRound(rounds, value); len(ratios) > 0 {
			rows = append(rows, []string{name, medianRatio(ratios)})
		}
	}
	add("p50 of write 1 : fdatasync", func(r round) (float64, bool) { return r.inSyncs("write 1") })
	add("rate of write 256 : PING", func(r round) (float64, bool) { return r.ofPing("write 256", pingWrite) })
	add("rate of read 256 : PING", func(r round) (float64, bool) { return r.ofPing("read 256", pingRead) })
	for _, work := range []string{"write 256", "write 64 pipeline 64"} {
		add("CPU for "+work+", three nodes : redis-server", func(r round) (float64, bool) { return r.cpuOfRedis(work) })
	}
	if len(rows) > 1 {
		fmt.Fprint(b, "\n## Quorate and the limits of the machine\n\n")
		report.Table(b, rows)
	}
}

func costs(b *strings.Builder, r *results, rounds []round) {
	fmt.Fprint(b, "\n## Resource usage\n\nCPU seconds of all server processes for a million calls; peak memory of the largest process; bytes that the machine wrote to its disk per call; ",
		"and in parentheses the bytes that the kernel counted for the server processes per call, which can be more, because a few bytes count as a whole page.\n\n")
	rows := [][]string{append([]string{"workload and callers"}, columns...)}
	for _, w := range r.measured() {
		row := []string{w.name}
		for _, name := range columns {
			row = append(row, costCell(inColumn(rounds, w.name, name)))
		}
		rows = append(rows, row)
	}
	report.Table(b, rows)
	fmt.Fprint(b, "\nThe in-process workloads include the callers.\n")
}

func costCell(o outcome, ok bool) string {
	if !ok || !o.known {
		return report.Dash
	}
	disk := report.Dash
	if o.disk >= 0 {
		disk = report.Count(o.disk)
	}
	return fmt.Sprintf("%s s, %s MiB, %s B (%s)", report.Three(o.cpu), report.Count(float64(o.peak)/(1<<20)), disk, report.Count(o.written))
}

func how(b *strings.Builder, r *results) {
	fmt.Fprint(b, "\n## Configuration\n\n")
	for _, s := range r.Systems {
		fmt.Fprintf(b, "- %s: %s.\n", s.System, s.Run)
	}
	for _, line := range r.Without {
		fmt.Fprintf(b, "- %s.\n", line)
	}
	if notes := r.notes(); len(notes) > 0 {
		fmt.Fprint(b, "\n## Notes\n\n")
		for _, note := range notes {
			fmt.Fprintf(b, "- %s\n", strings.ReplaceAll(strings.TrimSpace(note), "\n", " "))
		}
	}
}

// line describes a figure in the log.
func line(f figure) string {
	text := fmt.Sprintf("round %d  %-54s %-18s ", f.Round, f.Work, f.System)
	if f.Error != "" {
		return text + "void: " + f.Error
	}
	text += fmt.Sprintf("%9s/s  p50 %s ms  p99 %s ms", report.Count(f.Rate), report.Millis(f.P50), report.Millis(f.P99))
	if f.Refused > 0 {
		text += fmt.Sprintf("  refused %d", f.Refused)
	}
	return text
}
