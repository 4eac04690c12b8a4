package main

import (
	"os"
	"strings"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
)

// linesMax limits the log lines in the report.
const linesMax = 30

// linesSince returns the log lines of a node since a time.
func linesSince(n *cluster.Node, since time.Time) (lines []string) {
	printed, err := os.ReadFile(n.Log)
	if err != nil {
		return []string{err.Error()}
	}
	return linesAfter(string(printed), since)
}

func linesAfter(log string, since time.Time) (lines []string) {
	for line := range strings.Lines(log) {
		stamp, _, _ := strings.Cut(strings.TrimPrefix(line, "time="), " ")
		at, err := time.Parse(time.RFC3339Nano, stamp)
		if err == nil && !at.Before(since.Truncate(time.Millisecond)) && len(lines) < linesMax {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}
