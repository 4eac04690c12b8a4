package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/usage"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/lease"
)

// keptSession is a session with a lock. The context of its hold ends if a renewal is ever too late.
type keptSession struct {
	*lease.Session
	hold *lease.Hold
}

// strainSessions measures the cost of sessions that only stay alive.
func strainSessions(ctx context.Context, l *runner) error {
	c, err := l.quorate(ctx)
	if err != nil {
		return err
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	on, err := dialNode(lease.Service, leader)
	if err != nil {
		return err
	}
	sessions := make([]keptSession, l.sessions)
	defer func() {
		_ = on.Close() // first, so that no session waits for a commit
		for _, s := range sessions {
			if s.Session != nil {
				_ = s.Close(ctx) // only stops the renewals
			}
		}
	}()
	if err := l.showUpkeep(ctx, "no session", c, leader, l.ttl/5); err != nil {
		return err
	}
	if err := openSessions(ctx, on, sessions, l.ttl); err != nil {
		return err
	}
	if err := l.showUpkeep(ctx, "all sessions", c, leader, 2*l.ttl); err != nil {
		return err
	}
	return l.showLosses(ctx, on, sessions)
}

// openSessions opens sessions evenly over the interval of their renewals.
func openSessions(ctx context.Context, on *client.Client, sessions []keptSession, ttl time.Duration) error {
	calls, ctx := errgroup.WithContext(ctx)
	began := time.Now()
	for i := range sessions {
		calls.Go(func() error {
			s := &sessions[i]
			err := sleep(ctx, time.Until(began.Add(ttl/3*time.Duration(i)/time.Duration(len(sessions)))))
			if err == nil {
				s.Session, err = lease.Keep(ctx, on, ttl)
			}
			if err == nil {
				s.hold, err = s.Lock(ctx, fmt.Sprint("lock-", i))
			}
			return err
		})
	}
	return calls.Wait()
}

// counters are the totals of a cluster and of this program at a time.
type counters struct {
	at                    time.Time
	nodes, leader, client usage.Usage
	logBytes              float64
	firstIndex, lastIndex uint64
}

func readCounters(ctx context.Context, c *cluster.Cluster, leader *cluster.Node) (counters, error) {
	status, statusErr := leader.Status(ctx)
	logBytes, metricErr := leader.Metric(ctx, "quorate_wal_bytes")
	now := counters{at: time.Now(), logBytes: logBytes, firstIndex: status.FirstIndex, lastIndex: status.LastIndex}
	var known bool
	now.nodes, known = usage.Of(c.PIDs()...)
	if !known {
		return now, errNoCPU
	}
	now.leader, _ = usage.Of(leader.PID())
	now.client, _ = usage.Of(os.Getpid())
	return now, errors.Join(statusErr, metricErr)
}

// showUpkeep shows what a cluster and this program use for some time.
func (l *runner) showUpkeep(ctx context.Context, name string, c *cluster.Cluster, leader *cluster.Node, lasts time.Duration) error {
	before, err := readCounters(ctx, c, leader)
	if err != nil {
		return err
	}
	if err := sleep(ctx, lasts); err != nil {
		return err
	}
	after, err := readCounters(ctx, c, leader)
	if err != nil {
		return err
	}
	// Entry 1 has no time, so the first snapshot removes it. That frees no file.
	if after.firstIndex > max(before.firstIndex, 2) {
		return fmt.Errorf("the log was truncated before entry %d, so its growth is not known: use a disk with more free space", after.firstIndex)
	}
	seconds := after.at.Sub(before.at).Seconds()
	l.out.show(name+": CPU of three nodes", "cores", after.nodes.Since(before.nodes).CPU.Seconds()/seconds)
	l.out.show(name+": CPU of the leader", "cores", after.leader.Since(before.leader).CPU.Seconds()/seconds)
	l.out.show(name+": CPU of the client", "cores", after.client.Since(before.client).CPU.Seconds()/seconds)
	l.out.show(name+": log entries", "/s", float64(after.lastIndex-before.lastIndex)/seconds)
	l.out.show(name+": log of one node", "kB/s", (after.logBytes-before.logBytes)/1000/seconds)
	return nil
}

// showLosses counts the holds that have ended, and asks the cluster for each session.
func (l *runner) showLosses(ctx context.Context, on *client.Client, sessions []keptSession) error {
	lapsed := 0
	for _, s := range sessions {
		if s.hold.Context().Err() != nil {
			lapsed++
		}
	}
	var expired atomic.Int64
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(256)
	for _, s := range sessions {
		calls.Go(func() error {
			_, err := quorate.Do(ctx, on, lease.Renew{Session: s.ID()})
			if errors.Is(err, lease.ErrEnded) {
				expired.Add(1)
				return nil
			}
			return err
		})
	}
	if err := calls.Wait(); err != nil {
		return err
	}
	l.out.show("sessions", "", float64(len(sessions)))
	l.out.show("holds that ended", "", float64(lapsed))
	l.out.show("sessions that expired", "", float64(expired.Load()))
	return nil
}
