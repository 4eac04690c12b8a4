package main

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/usage"
)

// versions is the name of the scenario that needs -before.
const versions = "versions"

// pairsPerRound is into how many pairs a round is cut. The speed of a shared machine changes within seconds.
const pairsPerRound = 4

// strainVersions compares the program with an earlier one.
func strainVersions(ctx context.Context, l *runner) error {
	binaries := [2]string{l.before, l.binary}
	var leaders [2]*cluster.Node
	var pids [2][]int
	for i := range binaries {
		l.binary = binaries[i]
		c, err := l.quorate(ctx)
		if err == nil {
			leaders[i], err = c.Leader(ctx)
		}
		if err != nil {
			return err
		}
		pids[i] = c.PIDs()
	}
	for _, row := range []struct {
		name, proto string
		clients     int
		flags       []string
	}{
		{"SET, 64 pipelines of 64", "resp", 64, []string{"--pipeline", "64"}},
		{"SET, 1 connection", "resp", 1, nil},
		{"SET, 256 connections", "resp", 256, nil},
		{"GET, 256 connections", "resp", 256, []string{"--mix", "get"}},
		{"Go client, 256 writers", "go", 256, nil},
		{"Go client, 256 readers", "go", 256, []string{"--mix", "get"}},
		{"HTTP, 256 writers", "http", 256, nil},
	} {
		var rates, cpus, peaks [2][]float64
		for pair := range l.rounds * pairsPerRound {
			for _, i := range []int{pair % 2, 1 - pair%2} {
				l.binary = binaries[i]
				usage.ResetPeak(pids[i]...)
				began, _ := usage.Of(pids[i]...)
				result, err := l.bench(ctx, load{
					proto: row.proto, addr: map[string]string{"resp": leaders[i].RESP, "go": leaders[i].RESP, "http": leaders[i].HTTP}[row.proto],
					clients: row.clients, keys: l.keysLoad, duration: l.duration / pairsPerRound, flags: row.flags,
				})
				if err != nil {
					return err
				}
				if calls, first := result.uncertain(); calls > 0 {
					return fmt.Errorf("%s: %d calls failed: %s", row.name, calls, first)
				}
				ended, known := usage.Of(pids[i]...)
				if !known {
					return errNoCPU
				}
				rates[i] = append(rates[i], result.Rate)
				cpus[i] = append(cpus[i], ended.Since(began).CPU.Seconds()/float64(result.Answered))
				peaks[i] = append(peaks[i], float64(ended.Peak))
			}
		}
		l.out.show(row.name+": rate, now : before", "×", ratios(rates[1], rates[0])...)
		l.out.show(row.name+": CPU, now : before", "×", ratios(cpus[1], cpus[0])...)
		l.out.show(row.name+": peak memory, now : before", "×", ratios(peaks[1], peaks[0])...)
	}
	return nil
}
