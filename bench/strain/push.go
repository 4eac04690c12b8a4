package main

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/examples/jobs"
)

// strainPush measures the time from a push until a waiting worker has the job.
func strainPush(ctx context.Context, l *runner) error {
	q, err := l.jobQueue(ctx)
	if err != nil {
		return err
	}
	defer q.client.Close()
	err = l.showDeliveries(ctx, q, "worker on the leader", q.leader)
	if err != nil {
		return err
	}
	return l.showDeliveries(ctx, q, "worker on a follower", q.Others(q.leader)[0])
}

func (l *runner) showDeliveries(ctx context.Context, q jobQueue, name string, node *cluster.Node) error {
	worker, err := dialNode(jobs.Service, node)
	if err != nil {
		return err
	}
	defer worker.Close()
	var pushed, claimed, entries []float64
	for range l.pushes {
		d, err := deliver(ctx, q, worker)
		if err != nil {
			return err
		}
		pushed = append(pushed, d.pushed.Seconds()*1000)
		claimed = append(claimed, d.claimed.Seconds()*1000)
		entries = append(entries, float64(d.entries))
	}
	l.out.show(name+": until the push is answered", "ms", pushed...)
	l.out.show(name+": until the worker has the job", "ms", claimed...)
	l.out.show(name+": job : push", "×", ratios(claimed, pushed)...)
	l.out.show(name+": log entries", "", entries...)
	return nil
}

// delivery is the cost of one job. The times begin when its push is sent.
type delivery struct {
	pushed, claimed time.Duration
	entries         uint64
}

// deliver pushes a job while a worker waits.
func deliver(ctx context.Context, q jobQueue, worker *client.Client) (d delivery, err error) {
	const queue = "mail"
	var id int64
	var job jobs.Job
	var before cluster.Status
	var sent, received time.Time
	calls, calling := errgroup.WithContext(ctx)
	calls.Go(func() (err error) {
		job, err = claim(calling, worker, queue)
		received = time.Now()
		return err
	})
	calls.Go(func() (err error) {
		before, err = q.awaitIdleWaiter(calling)
		if err != nil {
			return err
		}
		sent = time.Now()
		id, err = q.push(calling, queue)
		d.pushed = time.Since(sent)
		return err
	})
	if err := calls.Wait(); err != nil {
		return d, err
	}
	if job.ID != id {
		return d, fmt.Errorf("job %d was pushed, but the worker got job %d", id, job.ID)
	}
	after, err := q.leader.Status(ctx)
	d.claimed = received.Sub(sent)
	d.entries = after.LastIndex - before.LastIndex
	return d, err
}

// awaitIdleWaiter waits until one call waits, and returns the status of the leader.
func (q jobQueue) awaitIdleWaiter(ctx context.Context) (cluster.Status, error) {
	if err := q.awaitBlocked(ctx, 1); err != nil {
		return cluster.Status{}, err
	}
	// A waiter is counted before the log entry of its first run is committed.
	if err := sleep(ctx, 5*time.Millisecond); err != nil {
		return cluster.Status{}, err
	}
	return q.leader.Status(ctx)
}
