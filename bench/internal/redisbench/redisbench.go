// Package redisbench runs redis-benchmark and parses its output.
package redisbench

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
)

// Plan describes a run.
type Plan struct {
	// Addr is the address of the server.
	Addr string
	// Clients is the number of connections. Each sends Pipeline calls at once.
	Clients, Pipeline int
	// Calls is the number of calls.
	Calls int
	// Keys is the number of values of __rand_int__, which has 12 digits.
	Keys int
	// Command is the call to make.
	Command []string
}

// Result is the result of a run.
type Result struct {
	// Rate is in calls per second.
	Rate float64
	// P50 and P99 are the latencies of a whole pipeline.
	P50, P99 time.Duration
}

// Run runs redis-benchmark. It fails if a call is answered with an error.
func Run(ctx context.Context, p Plan) (Result, error) {
	host, port, err := net.SplitHostPort(p.Addr)
	if err != nil {
		return Result{}, err
	}
	args := append([]string{
		"-h", host, "-p", port, "-c", strconv.Itoa(p.Clients), "-P", strconv.Itoa(p.Pipeline),
		"-n", strconv.Itoa(p.Calls), "-r", strconv.Itoa(p.Keys), "--csv",
	}, p.Command...)
	cmd := procs.Command(ctx, "redis-benchmark", args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return Result{}, fmt.Errorf("run redis-benchmark: %w: %s", err, stderr.String())
	}
	return parse(string(out))
}

// parse parses the output of redis-benchmark --csv: a line of names and a line of values.
//
//	"test","rps","avg_latency_ms","min_latency_ms","p50_latency_ms","p95_latency_ms","p99_latency_ms","max_latency_ms"
//	"GET k:__rand_int__","17543.86","0.446","0.176","0.431","0.647","0.767","0.975"
func parse(text string) (Result, error) {
	lines, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil || len(lines) != 2 {
		return Result{}, errors.Join(fmt.Errorf("expected two lines from redis-benchmark --csv, got %q", text), err)
	}
	values := make(map[string]float64)
	for i, name := range lines[0] {
		if name == "test" {
			continue
		}
		if values[name], err = strconv.ParseFloat(lines[1][i], 64); err != nil {
			return Result{}, fmt.Errorf("read %s of redis-benchmark: %w", name, err)
		}
	}
	millis := func(name string) time.Duration { return time.Duration(values[name] * float64(time.Millisecond)) }
	r := Result{Rate: values["rps"], P50: millis("p50_latency_ms"), P99: millis("p99_latency_ms")}
	if r.Rate <= 0 || r.P50 <= 0 || r.P99 < r.P50 {
		return Result{}, fmt.Errorf("redis-benchmark printed impossible figures: %q", text)
	}
	return r, nil
}
