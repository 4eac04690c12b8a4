package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/bench/internal/report"
	"github.com/quorate/quorate/bench/internal/usage"
)

const observerCostHow = "In each round, one cluster grows from 0 to 4 and 16 observers, which are then removed. Callers increment 1,000 keys on " +
	"the leader, over Redis connections. CPU is that of the leader alone, and includes what it uses when idle. The cost of one observer is a " +
	"sixteenth of the difference between 16 and none. The observers share the machine, so they lower the rate of the 64 callers."

const observerLatencyHow = "One caller writes on the leader 100 times a second. One observer is in turn near, frozen by SIGSTOP, and at a " +
	"round trip of 100 ms. The voters always reach it through a proxy, which adds that delay. The order of the turns rotates, and each ratio " +
	"is within one round."

const (
	observerCallers = 64
	// farRoundTrip is the distance of a far observer.
	farRoundTrip = 100 * time.Millisecond
)

// observed is a cluster with observers, whose leader gets the writes.
type observed struct {
	*runner
	cluster *cluster.Cluster
	leader  *cluster.Node
	term    uint64
	conn    inlineConn
}

// startObserved starts the voters. Its connection closes when ctx ends.
func startObserved(ctx context.Context, l *runner) (o *observed, err error) {
	if _, known := usage.Of(os.Getpid()); !known {
		return nil, fmt.Errorf("measure other processes: %w", errors.ErrUnsupported)
	}
	o = &observed{runner: l}
	if o.cluster, o.leader, err = l.quorateUnder(ctx, cluster.Conditions{}); err != nil {
		return nil, err
	}
	status, err := o.leader.Status(ctx)
	if err != nil {
		return nil, err
	}
	o.term = status.Term
	o.conn, err = dialInline(ctx, o.leader)
	return o, err
}

// checkLeader fails after an election, because the figures would be a follower's.
func (o *observed) checkLeader(ctx context.Context) error {
	status, err := o.leader.Status(ctx)
	if err == nil && status.Term != o.term {
		err = fmt.Errorf("there was an election: the term has changed from %d to %d", o.term, status.Term)
	}
	return err
}

func increment(conn inlineConn) error { return conn.do(fmt.Sprint("INCR c", rand.N(1000))) }

// writeLightly writes once in each lightInterval, and returns the latencies in milliseconds.
func (o *observed) writeLightly(length time.Duration) ([]float64, error) {
	ticker := time.NewTicker(lightInterval)
	defer ticker.Stop()
	latencies := make([]float64, length/lightInterval)
	for i := range latencies {
		<-ticker.C
		sent := time.Now()
		if err := increment(o.conn); err != nil {
			return nil, err
		}
		latencies[i] = time.Since(sent).Seconds() * 1000
	}
	return latencies, nil
}

// leaderCPU returns the microseconds that the leader has used.
func (o *observed) leaderCPU() float64 {
	used, _ := usage.Of(o.leader.PID())
	return float64(used.CPU.Microseconds())
}

// strainObserverCost measures what observers cost the leader.
func strainObserverCost(ctx context.Context, l *runner) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	o, err := startObserved(ctx, l)
	for range l.rounds {
		if err == nil {
			err = o.costRound(ctx)
		}
	}
	return err
}

// leaderCost is the CPU time of the leader, in microseconds: for an idle second, and for a write under each load.
type leaderCost struct{ idle, light, saturated float64 }

func (o *observed) showCost(of string, cost leaderCost) {
	o.out.add(of+": idle, CPU", "ms/s", cost.idle/1000)
	o.out.add(of+": 100 writes a second, CPU for each", "µs", cost.light)
	o.out.add(of+": 64 callers, CPU for each write", "µs", cost.saturated)
}

func (o *observed) costRound(ctx context.Context) error {
	var observers []*cluster.Observer
	var costs []leaderCost
	for _, count := range []int{0, 4, 16} {
		for len(observers) < count {
			added, err := o.cluster.AddObserver(ctx, false)
			if err != nil {
				return err
			}
			observers = append(observers, added)
		}
		cost, rate, err := o.measureCost(ctx)
		if err := errors.Join(err, o.checkLeader(ctx)); err != nil {
			return fmt.Errorf("%d observers: %w", count, err)
		}
		o.showCost(fmt.Sprint(count, " observers"), cost)
		o.out.add(fmt.Sprint(count, " observers: 64 callers, writes"), "/s", rate)
		costs = append(costs, cost)
	}
	none, all, count := costs[0], costs[len(costs)-1], float64(len(observers))
	o.showCost("each observer", leaderCost{(all.idle - none.idle) / count, (all.light - none.light) / count, (all.saturated - none.saturated) / count})
	for _, observer := range observers {
		if err := o.cluster.RemoveObserver(ctx, observer); err != nil {
			return err
		}
	}
	return nil
}

// measureCost also returns the writes per second of the callers.
func (o *observed) measureCost(ctx context.Context) (cost leaderCost, rate float64, err error) {
	length := o.duration * 3 / 8
	if err := sleep(ctx, o.warmup); err != nil {
		return cost, 0, err
	}
	before := o.leaderCPU()
	if err := sleep(ctx, length); err != nil {
		return cost, 0, err
	}
	cost.idle = (o.leaderCPU() - before) / length.Seconds()

	before = o.leaderCPU()
	latencies, err := o.writeLightly(length)
	if err != nil {
		return cost, 0, err
	}
	cost.light = (o.leaderCPU() - before) / float64(len(latencies))

	var after float64
	result, err := loop.Run(ctx, loop.Plan{
		Callers: observerCallers, Warmup: o.warmup / 2, Duration: length,
		Began: func() { before = o.leaderCPU() }, Ended: func() { after = o.leaderCPU() },
		Open: func(int) (loop.Call, func(), error) {
			conn, err := dialInline(ctx, o.leader)
			return func(context.Context) error { return increment(conn) }, func() { conn.Close() }, err
		},
	})
	if err == nil && result.Failed > 0 {
		err = result.Err()
	}
	cost.saturated = (after - before) / float64(max(result.Answered, 1))
	return cost, result.Rate(), err
}

// observerState is a condition of the observer in the latency scenario.
type observerState struct {
	name      string
	roundTrip time.Duration
	frozen    bool
}

// The other states are compared with the first.
var observerStates = []observerState{{name: "near"}, {name: "frozen", frozen: true}, {name: "100 ms away", roundTrip: farRoundTrip}}

// strainObserverLatency measures whether an observer in trouble delays the writes of the voters.
func strainObserverLatency(ctx context.Context, l *runner) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	o, err := startObserved(ctx, l)
	if err != nil {
		return err
	}
	observer, err := o.cluster.AddObserver(ctx, true)
	if err != nil {
		return err
	}
	medians := make([][]float64, len(observerStates))
	for round := range 2 * l.rounds {
		for turn := range observerStates {
			i := (round + turn) % len(observerStates)
			median, err := o.latencyTurn(ctx, observer, observerStates[i])
			if err != nil {
				return fmt.Errorf("%s: %w", observerStates[i].name, err)
			}
			medians[i] = append(medians[i], median)
		}
	}
	for i, state := range observerStates {
		l.out.show(state.name+": p50", "ms", medians[i]...)
		if i > 0 {
			l.out.show(state.name+" : near", "×", ratios(medians[i], medians[0])...)
		}
	}
	return o.checkLeader(ctx)
}

// awaitReplication waits until a new write has reached the observer.
func (o *observed) awaitReplication(ctx context.Context, observer *cluster.Observer) error {
	if err := increment(o.conn); err != nil {
		return err
	}
	leader, err := o.leader.Status(ctx)
	if err != nil {
		return err
	}
	_, err = timeUntil(ctx, time.Minute, func(ctx context.Context) error {
		own, err := observer.Status(ctx)
		if err == nil && own.LastIndex < leader.LastIndex {
			err = fmt.Errorf("the observer has %d of %d entries", own.LastIndex, leader.LastIndex)
		}
		return err
	})
	return err
}

// latencyTurn returns the median latency in milliseconds.
func (o *observed) latencyTurn(ctx context.Context, observer *cluster.Observer, state observerState) (median float64, err error) {
	if err := observer.Move(state.roundTrip); err != nil {
		return 0, err
	}
	if err := o.awaitReplication(ctx, observer); err != nil {
		return 0, err
	}
	if state.frozen {
		if err := observer.Pause(); err != nil {
			return 0, err
		}
		defer func() { err = errors.Join(err, observer.Resume()) }()
	}
	if _, err := o.writeLightly(o.warmup / 2); err != nil {
		return 0, err
	}
	latencies, err := o.writeLightly(o.duration / 4)
	if err != nil {
		return 0, err
	}
	asked := time.Now()
	if _, err := o.leader.Status(ctx); err != nil { // it asks each member
		return 0, err
	}
	if took := time.Since(asked); took < state.roundTrip {
		return 0, fmt.Errorf("the leader has reached the observer in %v, so not through the proxy", took)
	}
	return report.Median(latencies), nil
}
