//go:build long

package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// BenchmarkImportExport imports keys into a new node and exports them, each with a process of the program. It logs the
// time, the processor time of the command and of the node, and the peak memory of the command. The speed of a machine
// drifts, so a run with a million keys is compared with the mean of runs with 100,000 before and after it.
//
//	go test -tags=long ./cmd/quorate -run=- -bench=ImportExport -benchtime=1x
func BenchmarkImportExport(b *testing.B) {
	for _, order := range []struct {
		name   string
		factor uint32
	}{{"sorted", 1}, {"scattered", 2654435761}} { // as from an export, and as from Redis
		b.Run(order.name, func(b *testing.B) { compareSizes(b, order.factor) })
	}
}

func compareSizes(b *testing.B, factor uint32) {
	const few, many = 100_000, 1_000_000
	costs := map[int]*[len(benchedCommands)]cost{few: {}, many: {}}
	for b.Loop() {
		for _, keys := range []int{few, few, few, many, few, few, few} {
			importAndExport(b, keys, factor, costs[keys])
		}
	}
	for i, command := range benchedCommands {
		small, large := costs[few][i], costs[many][i]
		b.Logf("%s of %d keys: %v; of %d keys: %v", command, few, small, many, large)
		b.ReportMetric(large.mean(large.elapsed)/small.mean(small.elapsed), command+"-time-ratio")
		b.ReportMetric(large.peakMiB/small.peakMiB, command+"-memory-ratio")
	}
	b.ReportMetric(0, "ns/op")
}

var benchedCommands = [...]string{"import", "export"}

// cost sums up the runs of a command.
type cost struct {
	runs                  int
	elapsed, cpu, nodeCPU time.Duration
	peakMiB               float64
}

// mean returns the seconds of one run.
func (c cost) mean(sum time.Duration) float64 { return sum.Seconds() / float64(c.runs) }

func (c cost) String() string {
	return fmt.Sprintf("%.1f s, CPU %.1f s, node's CPU %.1f s, %.0f MiB", c.mean(c.elapsed), c.mean(c.cpu), c.mean(c.nodeCPU), c.peakMiB)
}

func importAndExport(b *testing.B, keys int, factor uint32, costs *[len(benchedCommands)]cost) {
	in, out := filepath.Join(b.TempDir(), "in.json"), filepath.Join(b.TempDir(), "out.json")
	writeKeys(b, in, keys, factor)
	node := startEmptyNode(b)
	defer func() { _ = node.Kill() }() // its compactions would slow down the next run
	for i, file := range [...]string{in, out} {
		costs[i].measure(b, node, benchedCommands[i], file)
	}
	if lines := countLines(b, out); lines != keys {
		b.Fatalf("the export has %d lines", lines)
	}
}

// writeKeys writes lines whose keys are numbered with an odd factor, which repeats no number. Of ten, eight are strings
// of 100 bytes, one of them with a TTL; one is an integer and one a hash.
func writeKeys(b *testing.B, name string, count int, factor uint32) {
	file, err := os.Create(name)
	if err != nil {
		b.Fatal(err)
	}
	w := bufio.NewWriter(file)
	for i := range count {
		key := fmt.Sprintf("user:%08x", uint32(i)*factor)
		switch i % 10 {
		case 0:
			fmt.Fprintf(w, `{"then":[{"delete":{"key":%q}},{"redis":{"args":["HSET",%[1]q,"name","ann","visits","%d"]}}]}`+"\n", key, i)
		case 1:
			fmt.Fprintf(w, `{"key":%q,"value":%d}`+"\n", key, i)
		case 2:
			fmt.Fprintf(w, `{"key":%q,"value":"%0100d","ttl":86400000}`+"\n", key, i)
		default:
			fmt.Fprintf(w, `{"key":%q,"value":"%0100d"}`+"\n", key, i)
		}
	}
	if err := errors.Join(w.Flush(), file.Close()); err != nil {
		b.Fatal(err)
	}
}

// countLines reads little at once: the peak memory of a process is at least that of its parent.
func countLines(b *testing.B, name string) (count int) {
	file, err := os.Open(name)
	if err != nil {
		b.Fatal(err)
	}
	defer file.Close()
	for lines := bufio.NewScanner(file); lines.Scan(); {
		count++
	}
	return count
}

func (c *cost) measure(b *testing.B, node process, command, file string) {
	began, nodeBefore := time.Now(), processorTime(b, node)
	state := node.mustRun(b, "", command, file).cmd.ProcessState
	c.runs++
	c.elapsed += time.Since(began)
	c.cpu += state.UserTime() + state.SystemTime()
	c.nodeCPU += processorTime(b, node) - nodeBefore
	c.peakMiB = max(c.peakMiB, float64(state.SysUsage().(*syscall.Rusage).Maxrss)/1024)
}

// processorTime returns the user and system time of a running process.
func processorTime(b *testing.B, p process) (sum time.Duration) {
	const tick, userField = 10 * time.Millisecond, 13
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.PID()))
	if err != nil {
		b.Fatal(err)
	}
	for _, field := range strings.Fields(string(stat))[userField : userField+2] {
		ticks, err := strconv.Atoi(field)
		if err != nil {
			b.Fatal(err)
		}
		sum += time.Duration(ticks) * tick
	}
	return sum
}
