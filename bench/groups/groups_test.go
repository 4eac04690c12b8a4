package main

import (
	"math"
	"testing"
)

// Where one limit dominates, the simulation agrees with arithmetic.
func TestModel_Run_Limits(t *testing.T) {
	base := model{callers: 1000, serve: 10, execute: 1, replicate: 0.5, merge: 0.5, entryWork: 100, entryWait: 100, entryCallsMax: 100}
	for _, tt := range []struct {
		name          string
		cores, groups int
		serve, want   float64
	}{
		{"the executor", 64, 1, 10, 1e6 / (1 + 0.5 + 0.5 + 200.0/100)},
		{"two executors", 64, 2, 10, 2e6 / (1 + 0.5 + 0.5 + 200.0/100)},
		{"the cores", 4, 1, 10_000, 4e6 / 10_000},
	} {
		m := base
		m.cores, m.groups, m.serve = tt.cores, tt.groups, tt.serve
		if rate, _ := m.run(); math.Abs(rate/tt.want-1) > 0.1 {
			t.Errorf("limited by %s: %.0f calls a second, want %.0f", tt.name, rate, tt.want)
		}
	}
}
