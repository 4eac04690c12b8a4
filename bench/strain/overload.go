package main

import (
	"context"
	"fmt"
	"os/exec"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/member"
	"github.com/quorate/quorate/bench/internal/redisbench"
	"github.com/quorate/quorate/bench/internal/report"
)

const (
	// overloadTimes multiplies the callers that saturate a cluster.
	overloadTimes = 10
	// nearBest is the share of the best throughput that counts as saturated.
	nearBest = 0.97
	// overloadKeys is the number of keys.
	overloadKeys = 100_000
	// clientsMax allows for overloadTimes the highest number of callers, and for connections that
	// watch.
	clientsMax = 20_000
)

func overloadHow(api string) string {
	return fmt.Sprintf("`quorate bench` writes 8 bytes to random ones of 100,000 keys on the leader, in a closed loop over %s. "+
		"It alternates between the fewest callers that reach 97 %% of the best throughput, and ten times as many. Callers do not pause after a refusal.", api)
}

// callersResult is the result of a number of callers.
type callersResult struct {
	rate, p99 float64 // calls answered in a second, and milliseconds
	refused   int64   // without effect
	// uncertain counts failed calls that may have taken effect. first is the first error of them.
	uncertain int64
	first     string
}

// overload returns the scenario for one API.
func overload(proto string) func(ctx context.Context, l *runner) error {
	return func(ctx context.Context, l *runner) error {
		c, err := l.quorate(ctx, "--resp-max-clients", fmt.Sprint(clientsMax))
		if err != nil {
			return err
		}
		leader, err := c.Leader(ctx)
		if err != nil {
			return err
		}
		addr := leader.RESP
		if proto == "http" {
			addr = leader.HTTP
		}
		began := time.Now()
		before, err := terms(ctx, c)
		if err != nil {
			return err
		}
		counts, err := l.overload(ctx, l.callers, func(callers int, lasts time.Duration) (callersResult, error) {
			m, err := l.bench(ctx, load{
				proto: proto, addr: addr, clients: callers, keys: overloadKeys, warmup: l.warmup, duration: lasts,
			})
			b := callersResult{rate: m.Rate, p99: m.Latency["p99"], refused: m.Failed[notApplied].Calls}
			b.uncertain, b.first = m.uncertain()
			return b, err
		})
		if err == nil && proto == "resp" {
			err = l.overloadPing(ctx, addr, counts)
		}
		if err != nil {
			return err
		}
		after, err := terms(ctx, c)
		if err != nil {
			return err
		}
		elections := 0.0
		for i := range after {
			elections = max(elections, float64(after[i]-before[i]))
		}
		l.out.show("elections", "", elections)
		if elections > 0 {
			for _, n := range c.Nodes {
				for _, line := range linesSince(n, began) {
					l.notef("log of node %s: %s", n.RESP, line)
				}
			}
		}
		return nil
	}
}

// pingCalls is how many PINGs are sent for each second of a measurement.
const pingCalls = 50_000

// overloadPing shows what the sockets alone lose with the same numbers of callers.
func (l *runner) overloadPing(ctx context.Context, addr string, counts [2]int) error {
	if _, err := exec.LookPath("redis-benchmark"); err != nil {
		l.notef("install redis-tools to compare with PING")
		return nil
	}
	var rates [2][]float64
	err := l.alternate(ctx, func(which int) error {
		r, err := redisbench.Run(ctx, redisbench.Plan{
			Addr: addr, Clients: counts[which], Pipeline: 1, Keys: 1, Calls: int(pingCalls * l.duration.Seconds()), Command: []string{"PING"},
		})
		rates[which] = append(rates[which], r.Rate)
		return err
	})
	l.out.show("limit of the machine: the same ratio for PING", "×", ratios(rates[1], rates[0])...)
	return err
}

// terms returns the term of each node.
func terms(ctx context.Context, c *cluster.Cluster) (all []uint64, err error) {
	for _, n := range c.Nodes {
		status, err := n.Status(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, status.Term)
	}
	return all, nil
}

// overload finds the number of callers that saturate a system, and measures it with ten times as
// many. It returns both numbers.
func (l *runner) overload(ctx context.Context, callers []int, call func(callers int, lasts time.Duration) (callersResult, error)) (counts [2]int, err error) {
	rates, err := l.search(callers, call)
	if err != nil {
		return counts, err
	}
	enough := callers[saturated(rates)]
	l.out.show("callers at saturation", "", float64(enough))
	if enough == callers[len(callers)-1] {
		l.notef("the highest number of callers was the best: more may be better")
	}
	counts = [2]int{enough, enough * overloadTimes}
	var all [2][]callersResult
	err = l.alternate(ctx, func(which int) error {
		b, err := call(counts[which], l.duration)
		if err != nil {
			return err
		}
		l.logf("%d callers: %s/s, p99 %s ms, %d refused, %d failed %s", counts[which], report.Count(b.rate), report.Three(b.p99), b.refused, b.uncertain, b.first)
		all[which] = append(all[which], b)
		return nil
	})
	l.showOverload(counts, all)
	if err != nil || l.hold == 0 {
		return counts, err
	}
	l.logf("%d callers for %v", counts[1], l.hold)
	held, err := call(counts[1], l.hold)
	if err == nil {
		l.showHeld(counts[1], held)
	}
	return counts, err
}

// showHeld shows the result of the long measurement under overload.
func (l *runner) showHeld(callers int, held callersResult) {
	name := fmt.Sprintf("%s callers for %v", report.Count(float64(callers)), l.hold)
	l.out.show(name, "/s", held.rate)
	l.out.show(name+": p99", "ms", held.p99)
	l.out.show(name+": refused, "+notApplied, "", float64(held.refused))
	l.out.show(name+": failed with unknown outcome", "", float64(held.uncertain))
	if held.uncertain > 0 {
		l.notef("%s: first call with unknown outcome: %s", name, held.first)
	}
}

// search returns the median throughput for each number of callers.
func (l *runner) search(callers []int, call func(callers int, lasts time.Duration) (callersResult, error)) (medians []float64, err error) {
	all := make([][]float64, len(callers))
	for range l.rounds {
		for i, n := range callers {
			b, err := call(n, l.duration/time.Duration(l.rounds))
			if err != nil {
				return nil, err
			}
			l.logf("%d callers: %s/s, p99 %s ms", n, report.Count(b.rate), report.Three(b.p99))
			all[i] = append(all[i], b.rate)
		}
	}
	for i, n := range callers {
		l.out.show(report.Count(float64(n))+" callers", "/s", all[i]...)
		medians = append(medians, report.Median(all[i]))
	}
	return medians, nil
}

// showOverload shows the results at saturation and with ten times as many callers.
func (l *runner) showOverload(counts [2]int, all [2][]callersResult) {
	var goodput [2][]float64
	var dubious []float64
	for i, n := range counts {
		var late, refused []float64
		for _, b := range all[i] {
			goodput[i] = append(goodput[i], b.rate)
			late = append(late, b.p99)
			refused = append(refused, float64(b.refused))
			dubious = append(dubious, float64(b.uncertain))
			if b.uncertain > 0 {
				l.notef("%d callers: %d calls failed with unknown outcome, first: %s", n, b.uncertain, b.first)
			}
		}
		name := report.Count(float64(n)) + " callers"
		l.out.show(name+", alternating", "/s", goodput[i]...)
		l.out.show(name+": p99", "ms", late...)
		l.out.show(name+": refused, "+notApplied, "", refused...)
	}
	l.out.show("throughput under overload : at saturation", "×", ratios(goodput[1], goodput[0])...)
	if len(dubious) > 0 {
		l.out.show("failed with unknown outcome", "", sum(dubious))
	}
}

func sum(values []float64) (all float64) {
	for _, v := range values {
		all += v
	}
	return all
}

// saturated returns the index of the first rate that is near the best.
func saturated(rates []float64) int {
	best := 0.0
	for _, rate := range rates {
		best = max(best, rate)
	}
	for i, rate := range rates {
		if rate >= nearBest*best {
			return i
		}
	}
	return 0
}

// inProcessMore multiplies the callers, because callers without sockets need more to saturate a
// cluster.
const inProcessMore = 4

// overloadInProcess is the scenario with callers in the process of the leader.
func overloadInProcess(ctx context.Context, l *runner) error {
	c, err := l.keep(cluster.QuorateInProcess(ctx, l.dir))
	if err != nil {
		return err
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	var callers []int
	for _, n := range l.callers {
		callers = append(callers, n*inProcessMore)
	}
	_, err = l.overload(ctx, callers, func(callers int, lasts time.Duration) (callersResult, error) {
		r, err := leader.Load(ctx, member.Load{Callers: callers, Warmup: l.warmup, Duration: lasts, Keys: overloadKeys}, func() {})
		return callersResult{rate: r.Rate(), p99: float64(r.P99) / float64(time.Millisecond), refused: r.Refused, uncertain: r.Failed, first: r.Error}, err
	})
	if err != nil {
		return err
	}
	after, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	changed := 0.0
	if after != leader {
		changed = 1
	}
	l.out.show("leader changes", "", changed)
	return nil
}
