package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/bench/internal/report"
	"github.com/quorate/quorate/bench/internal/usage"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/examples/jobs"
)

const (
	// unrelatedWriters is the number of callers beside the waiters.
	unrelatedWriters = 256
	// waitersPerStep is how many waiters connect at a time. More could overflow the backlog of a listener.
	waitersPerStep = 1000
)

// waiterLayout says on how many queues the waiters wait, and through which nodes.
type waiterLayout struct {
	name      string
	queues    int
	followers bool
}

func queueName(number int) string { return fmt.Sprintf("queue-%06d", number) }

// strainWaiters compares unrelated writes with and without idle waiters.
func strainWaiters(ctx context.Context, l *runner) error {
	var pair [2]busyQueue
	for i := range pair {
		q, err := l.jobQueue(ctx)
		if err != nil {
			return err
		}
		defer q.client.Close()
		pair[i], err = startJobs(ctx, q, l.waiters)
		if err != nil {
			return err
		}
	}
	many := report.Count(float64(l.waiters)) + " queues"
	for _, layout := range []waiterLayout{
		{"one queue, on the leader", 1, false},
		{many + ", on the leader", l.waiters, false},
		{many + ", through the followers", l.waiters, true},
	} {
		var rates, cpus [2][]float64
		var peaks []float64
		// Two clusters are never equally fast, so each has the waiters once.
		for round := range pair {
			usage.ResetPeak(pair[round].PIDs()...)
			totals, err := l.compareWrites(ctx, layout, pair[round], pair[1-round])
			if err != nil {
				return fmt.Errorf("%s, round %d: %w", layout.name, round+1, err)
			}
			used, _ := usage.Of(pair[round].PIDs()...) // compareWrites fails if it is not known
			peaks = append(peaks, float64(used.Peak)/(1<<20))
			for i, total := range totals {
				rates[i] = append(rates[i], total.rate())
				cpus[i] = append(cpus[i], total.microsPerCall())
			}
		}
		l.out.show(layout.name+": writes without waiters", "/s", rates[1]...)
		l.out.show(layout.name+": CPU for a write without waiters", "µs", cpus[1]...)
		l.out.show(layout.name+": CPU for a write, with : without", "×", ratios(cpus[0], cpus[1])...)
		l.out.show(layout.name+": rate, with : without", "×", ratios(rates[0], rates[1])...)
		l.out.show(layout.name+": peak memory of a node with waiters", "MiB", peaks...)
	}
	return nil
}

// compareWrites runs one round, and returns the totals with waiters and without. It adds up short turns, because
// their median would leave out rare costs such as a garbage collection.
func (l *runner) compareWrites(ctx context.Context, layout waiterLayout, with, without busyQueue) (totals [2]tally, err error) {
	stop, err := startWaiters(ctx, with.jobQueue, layout, l.waiters)
	defer func() { err = errors.Join(err, stop()) }()
	if err != nil {
		return totals, err
	}
	pair := [2]busyQueue{with, without}
	warmup := 3 * l.duration / 2 // a heap takes a whole cycle of the collector to adapt to the waiters that came or left
	for turn := range 2 * l.rounds * pairsPerRound {
		for _, i := range []int{turn % 2, 1 - turn%2} {
			err := totals[i].measure(ctx, pair[i].Cluster, loop.Plan{
				Callers: unrelatedWriters, Warmup: warmup, Duration: l.duration / 16,
				Open: func(int) (loop.Call, func(), error) { return pair[i].renewLease, nil, nil },
			})
			if err != nil {
				return totals, err
			}
		}
		warmup = l.warmup / 20
	}
	return totals, with.awaitBlocked(ctx, l.waiters)
}

// busyQueue is a job queue with a running job between each two queues of the waiters.
type busyQueue struct {
	jobQueue
	running []jobs.Job
}

func startJobs(ctx context.Context, q jobQueue, count int) (busyQueue, error) {
	running := make([]jobs.Job, count)
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(unrelatedWriters)
	for i := range running {
		calls.Go(func() error {
			queue := queueName(i) + "-busy"
			_, err := q.push(ctx, queue)
			if err == nil {
				running[i], err = claim(ctx, q.client, queue)
			}
			return err
		})
	}
	return busyQueue{q, running}, calls.Wait()
}

// renewLease is the unrelated write. It moves a job within the index that the waiters have read, and the state does not grow.
func (q busyQueue) renewLease(ctx context.Context) error {
	job := &q.running[rand.IntN(len(q.running))]
	_, err := quorate.Do(ctx, q.client, jobs.Heartbeat{ID: job.ID, Token: job.Token, Lease: jobLease})
	return err
}

// startWaiters returns when all waiters are blocked. stop ends them, and fails if one had ended before.
// Half of them use HTTP, because one server accepts fewer than 10,000 connections with 20,000 file descriptors.
func startWaiters(ctx context.Context, q jobQueue, layout waiterLayout, count int) (stop func() error, err error) {
	nodes := []*cluster.Node{q.leader}
	if layout.followers {
		nodes = q.Others(q.leader)
	}
	waiting, cancel := context.WithCancelCause(ctx)
	var clients []*client.Client
	var waiters sync.WaitGroup
	stop = func() error {
		early := context.Cause(waiting)
		for _, on := range clients {
			_ = on.Close() // always nil
		}
		cancel(nil)
		waiters.Wait()
		return errors.Join(early, q.awaitBlocked(ctx, 0))
	}
	for _, node := range nodes {
		on, err := dialNode(jobs.Service, node)
		if err != nil {
			return stop, err
		}
		clients = append(clients, on)
	}
	for i := range count {
		node, queue := i/2%len(nodes), queueName(i%layout.queues)
		waiters.Go(func() {
			var err error
			if i%2 == 0 {
				_, err = claim(waiting, clients[node], queue)
			} else {
				err = claimOverHTTP(waiting, nodes[node], queue)
			}
			cancel(errors.Join(errors.New("an idle waiter was answered"), err))
		})
		if started := i + 1; started%waitersPerStep == 0 || started == count {
			if err := q.awaitBlocked(waiting, started); err != nil {
				return stop, err
			}
		}
	}
	return stop, nil
}

// claimOverHTTP waits for a job of a queue.
func claimOverHTTP(ctx context.Context, node *cluster.Node, queue string) error {
	body := strings.NewReader(fmt.Sprintf(`{"queue": %q}`, queue))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+node.HTTP+"/v1/JOBS.CLAIM", body)
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Quorate-Wait", quorate.WaitMax.String())
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("claim a job: %s: %s", response.Status, answer)
	}
	return err
}
