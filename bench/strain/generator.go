package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
)

// load describes a run of `quorate bench`, which writes 8 bytes to random keys in a closed loop.
type load struct {
	// proto is resp, go or http, and addr the address of that server.
	proto, addr string
	clients     int
	keys        int
	// warmup is the time before the measurement, and duration its length.
	warmup, duration time.Duration
	// flags are more flags of the command.
	flags []string
}

// loadResult is the result of `quorate bench`.
type loadResult struct {
	Answered int64
	Rate     float64
	Failed   map[string]failures
}

// failures counts the failed calls with one outcome.
type failures struct {
	Calls int64
	First string
}

// notApplied is the outcome of calls without effect.
const notApplied = "not_applied"

// uncertain counts the failed calls that may have taken effect, and returns the first error of one
// kind.
func (m loadResult) uncertain() (calls int64, first string) {
	for outcome, f := range m.Failed {
		if outcome != notApplied && f.Calls > 0 {
			calls += f.Calls
			first = f.First
		}
	}
	return calls, first
}

// bench runs `quorate bench`.
func (l *runner) bench(ctx context.Context, load load) (loadResult, error) {
	cmd := procs.Command(ctx, l.binary, "bench", "-o", "json",
		"--proto", load.proto, "--addr", load.addr, "--clients", strconv.Itoa(load.clients),
		"--key-space", strconv.Itoa(load.keys),
		"--warmup", load.warmup.String(), "--duration", load.duration.String())
	cmd.Args = append(cmd.Args, load.flags...)
	var complaints bytes.Buffer
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		return loadResult{}, fmt.Errorf("run quorate bench with %d clients: %w: %s", load.clients, err, complaints.String())
	}
	var m loadResult
	if err := json.Unmarshal(out, &m); err != nil {
		return loadResult{}, fmt.Errorf("parse the output of quorate bench: %w", err)
	}
	return m, nil
}
