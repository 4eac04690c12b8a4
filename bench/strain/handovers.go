package main

import (
	"context"
	"crypto/rand"
	"errors"
	"runtime"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/lease"
)

const contenders = 64

// contest is one lock with its checker.
type contest struct {
	name string
	ttl  time.Duration
	exclusion
}

// hold is the critical section. It yields, so that a second holder could run.
func (c *contest) hold(token uint64) {
	c.enter(token)
	runtime.Gosched()
	c.leave()
}

// lockSystem is a cluster with the function that opens a contender on one of its nodes.
type lockSystem struct {
	name string
	*cluster.Cluster
	open func(context.Context, *cluster.Node, *contest) (call loop.Call, end func(), err error)
}

// strainHandOvers compares the hand-overs of one lock with etcd's.
func strainHandOvers(ctx context.Context, l *runner) error {
	ours, err := l.quorate(ctx)
	if err != nil {
		return err
	}
	theirs, err := l.keep(cluster.Etcd(ctx, l.dir))
	if err != nil {
		return err
	}
	systems := [2]lockSystem{{"Quorate", ours, quorateContender}, {"etcd", theirs, etcdContender}}
	for _, row := range []struct {
		name   string
		spread bool
	}{{"clients on the leader", false}, {"clients on all nodes", true}} {
		var rates, cpus [2][]float64
		err := l.alternate(ctx, func(i int) error {
			total, err := l.contend(ctx, systems[i], row.spread)
			rates[i] = append(rates[i], total.rate())
			cpus[i] = append(cpus[i], total.microsPerCall())
			return err
		})
		if err != nil {
			return err
		}
		for i, system := range systems {
			l.out.show(row.name+": "+system.name, "/s", rates[i]...)
			l.out.show(row.name+": "+system.name+", CPU of three nodes for a hand-over", "µs", cpus[i]...)
		}
		l.out.show(row.name+": Quorate : etcd", "×", ratios(rates[0], rates[1])...)
	}
	return nil
}

// contend measures one turn of a system. The lock is new, so that no turn reads the deleted keys of an earlier one.
func (l *runner) contend(ctx context.Context, system lockSystem, spread bool) (total tally, err error) {
	leader, err := system.Leader(ctx)
	if err != nil {
		return total, err
	}
	nodes := []*cluster.Node{leader}
	if spread {
		nodes = system.Nodes
	}
	c := &contest{name: rand.Text(), ttl: l.ttl}
	err = total.measure(ctx, system.Cluster, loop.Plan{
		Callers: contenders, Warmup: l.warmup / 2, Duration: l.duration / 4,
		Open: func(i int) (loop.Call, func(), error) { return system.open(ctx, nodes[i%len(nodes)], c) },
	})
	return total, errors.Join(err, c.err())
}

func quorateContender(ctx context.Context, node *cluster.Node, c *contest) (loop.Call, func(), error) {
	on, err := dialNode(lease.Service, node)
	if err != nil {
		return nil, nil, err
	}
	session, err := lease.Keep(ctx, on, c.ttl)
	if err != nil {
		return nil, nil, errors.Join(err, on.Close())
	}
	end := func() {
		_ = session.Close(ctx) // otherwise it expires
		_ = on.Close()
	}
	return func(ctx context.Context) error {
		hold, err := session.Lock(ctx, c.name)
		if err != nil {
			return err
		}
		c.hold(hold.Token())
		return hold.Release(ctx)
	}, end, nil
}

func etcdContender(ctx context.Context, node *cluster.Node, c *contest) (loop.Call, func(), error) {
	on, err := clientv3.New(clientv3.Config{Endpoints: []string{node.Client}, Logger: zap.NewNop()})
	if err != nil {
		return nil, nil, err
	}
	session, err := concurrency.NewSession(on, concurrency.WithContext(ctx), concurrency.WithTTL(int(c.ttl.Seconds())))
	if err != nil {
		return nil, nil, errors.Join(err, on.Close())
	}
	end := func() {
		_ = session.Close() // otherwise it expires
		_ = on.Close()
	}
	mutex := concurrency.NewMutex(session, c.name)
	return func(ctx context.Context) error {
		if err := mutex.Lock(ctx); err != nil {
			return err
		}
		c.hold(uint64(mutex.Header().Revision))
		return mutex.Unlock(ctx)
	}, end, nil
}
