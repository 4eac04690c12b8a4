package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/fill"
	"github.com/quorate/quorate/bench/internal/loop"
)

// etcdConns is the number of connections that the callers share. One is a bottleneck, and more than
// this do not help.
const etcdConns = 16

// openEtcd returns one client per connection, spread over the nodes.
func openEtcd(nodes []*cluster.Node) (clients []*clientv3.Client, end func(), err error) {
	end = func() {
		for _, client := range clients {
			_ = client.Close() // no calls are running
		}
	}
	for i := range etcdConns {
		addr := nodes[i%len(nodes)].Client
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{addr}, Logger: zap.NewNop()})
		if err != nil {
			end()
			return nil, end, fmt.Errorf("connect to %s: %w", addr, err)
		}
		clients = append(clients, client)
	}
	return clients, end, nil
}

func measureEtcd(ctx context.Context, c *cluster.Cluster, w workload, p pace, m *meter) (figure, error) {
	if w.api == apiScene {
		return measureScene(ctx, c, w, p, m, openEtcdStore)
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		return figure{}, err
	}
	nodes := []*cluster.Node{leader}
	if w.spread {
		nodes = c.Nodes
	}
	clients, end, err := openEtcd(nodes)
	if err != nil {
		return figure{}, err
	}
	defer end()
	return measureLoop(ctx, w, p, m, func(caller int) (loop.Call, func(), error) {
		return etcdCall(clients[caller%len(clients)], w.op), nil, nil
	})
}

// etcdCall returns the calls of a user of etcd for an operation.
func etcdCall(on *clientv3.Client, o op) loop.Call {
	random := func(format string) string { return fmt.Sprintf(format, rand.IntN(keyCount)) }
	switch o {
	case opRead:
		return func(ctx context.Context) error {
			got, err := on.Get(ctx, random(keyFormat))
			if err == nil && (got.Count != 1 || string(got.Kvs[0].Value) != value) {
				err = errors.New("a stored key is missing")
			}
			return err
		}
	case opHot:
		return func(ctx context.Context) error { return etcdIncrement(ctx, on, "hot") }
	case opMany:
		return func(ctx context.Context) error { return etcdIncrement(ctx, on, random("c:%012d")) }
	}
	return func(ctx context.Context) error {
		_, err := on.Put(ctx, random(keyFormat), value)
		return err
	}
}

// etcdIncrement adds one to a counter with a compare-and-swap. If another caller changed the
// counter first, it retries with the current value, which the refusal contains.
func etcdIncrement(ctx context.Context, on *clientv3.Client, counter string) error {
	got, err := on.Get(ctx, counter)
	if err != nil {
		return err
	}
	for {
		var revision, count int64
		if len(got.Kvs) > 0 {
			revision = got.Kvs[0].ModRevision
			if count, err = strconv.ParseInt(string(got.Kvs[0].Value), 10, 64); err != nil {
				return fmt.Errorf("read counter %s: %w", counter, err)
			}
		}
		done, err := on.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(counter), "=", revision)).
			Then(clientv3.OpPut(counter, strconv.FormatInt(count+1, 10))).
			Else(clientv3.OpGet(counter)).
			Commit()
		if err != nil {
			return err
		}
		if done.Succeeded {
			return nil
		}
		got = (*clientv3.GetResponse)(done.Responses[0].GetResponseRange())
	}
}

func fillEtcd(ctx context.Context, c *cluster.Cluster) error {
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	return fill.Etcd(ctx, leader.Client, stored())
}
