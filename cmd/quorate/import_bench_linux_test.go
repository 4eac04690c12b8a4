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

// BenchmarkImportExport imports keys into a new node and exports them, each with a process of the program. It reports
// the time, the processor time of the command and of the node, and the peak memory of the command.
//
//	go test -tags=long ./cmd/quorate -run=- -bench=ImportExport -benchtime=1x
func BenchmarkImportExport(b *testing.B) {
	for _, order := range []struct {
		name   string
		factor uint32
	}{{"sorted", 1}, {"scattered", 2654435761}} { // as from an export, and as from Redis
		for _, keys := range []int{100_000, 1_000_000} {
			b.Run(fmt.Sprint(order.name, "/keys=", keys), func(b *testing.B) { importAndExport(b, keys, order.factor) })
		}
	}
}

func importAndExport(b *testing.B, keys int, factor uint32) {
	in, out := filepath.Join(b.TempDir(), "in.json"), filepath.Join(b.TempDir(), "out.json")
	writeKeys(b, in, keys, factor)
	for b.Loop() {
		node := startEmptyNode(b)
		measure(b, node, "import", in)
		measure(b, node, "export", out)
		if lines := countLines(b, out); lines != keys {
			b.Fatalf("the export has %d lines", lines)
		}
	}
	b.ReportMetric(0, "ns/op")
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

func measure(b *testing.B, node process, command, file string) {
	began, nodeBefore := time.Now(), processorTime(b, node)
	state := node.mustRun(b, "", command, file).cmd.ProcessState
	b.ReportMetric(time.Since(began).Seconds(), command+"-s")
	b.ReportMetric((state.UserTime() + state.SystemTime()).Seconds(), command+"-cpu-s")
	b.ReportMetric((processorTime(b, node) - nodeBefore).Seconds(), command+"-node-cpu-s")
	b.ReportMetric(float64(state.SysUsage().(*syscall.Rusage).Maxrss)/1024, command+"-MiB")
}

// processorTime returns the user and system time of a running process.
func processorTime(b *testing.B, p process) (sum time.Duration) {
	const tick, userField = 10 * time.Millisecond, 13
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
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
