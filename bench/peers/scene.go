package main

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/loop"
)

const (
	// sceneKeys is the number of keys in a scene. It is small, because large values fill them.
	sceneKeys = 2000
	// slowSync is about the time that a sync takes on a network disk under load.
	slowSync = 5 * time.Millisecond
)

// scenes returns the workloads of clusters as they run in production: between zones, on slow disks,
// with mixed sizes, and after deletes. Their names begin with their group, for -only.
//
// Quorate and etcd get the same loop of callers, which reach their node without a delay. Each caller
// of Quorate has a connection with the Redis protocol, and etcd's callers share 16 of its clients.
// Package delay describes the round trips and the slow syncs. The mix of sizes runs twice, once for
// the figure of each side.
func scenes() []workload {
	var all []workload
	add := func(group string, under cluster.Conditions, works ...workload) {
		for _, w := range works {
			w.name, w.group, w.under = group+": "+w.name, group, under
			w.api, w.pipeline = apiScene, 1
			all = append(all, w)
		}
	}
	single := workload{name: "write 1", op: opWrite, callers: 1}
	small := workload{name: "write 64 independent", op: opWrite, callers: 64, independent: true}
	large := workload{name: "write 32 of 64 KiB", op: opWrite, callers: 32, valueBytes: 64 << 10}
	read := workload{name: "read 64 independent", op: opRead, callers: 64, independent: true}
	for _, ms := range []time.Duration{2, 10, 40} {
		// Large values follow small ones at once, so that a limit that adapts slowly shows.
		add(fmt.Sprintf("round trip %d ms", ms), cluster.Conditions{RoundTrip: ms * time.Millisecond},
			read, read.onFollower(), single, small, small.onFollower(),
			workload{name: "write 256 of 4 KiB", op: opWrite, callers: 256, valueBytes: 4 << 10}, large)
	}
	add("slow sync", cluster.Conditions{Sync: slowSync}, single, small, workload{name: "write 256", op: opWrite, callers: 256})
	add("mixed sizes", cluster.Conditions{}, small, small.besides(large, "large"), large.besides(small, "small"))
	add("queue", cluster.Conditions{},
		workload{name: "1,000 rows", op: opJob, callers: 1, rows: 1000},
		workload{name: "100,000 rows", op: opJob, callers: 1, rows: 100_000})
	return all
}

func (w workload) onFollower() workload {
	w.name, w.follower = w.name+" on a follower", true
	return w
}

func (w workload) besides(other workload, what string) workload {
	w.name, w.beside = w.name+" beside "+what+" ones", &other
	return w
}

// pause returns the mean time between the calls of a caller. It is several times the latency, so
// that independent callers do not fall into step with the batches.
func (w workload) pause() time.Duration {
	if !w.independent {
		return 0
	}
	return 20*time.Millisecond + 4*(w.under.RoundTrip+w.under.Sync)
}

// measureScene runs a scene on the store that open returns for a node.
func measureScene(ctx context.Context, c *cluster.Cluster, w workload, p pace, m *meter, open func(*cluster.Node) (store, error)) (figure, error) {
	node, err := c.Leader(ctx)
	if err != nil {
		return figure{}, err
	}
	if w.follower {
		node = c.Nodes[(slices.Index(c.Nodes, node)+1)%len(c.Nodes)]
	}
	s, err := open(node)
	if err != nil {
		return figure{}, err
	}
	defer s.close()
	callers, err := prepare(ctx, s, w)
	if err != nil {
		return figure{}, fmt.Errorf("prepare the keys: %w", err)
	}
	var beside sync.WaitGroup
	var besideErr error
	if w.beside != nil {
		beside.Go(func() { _, besideErr = measureLoop(ctx, *w.beside, p, new(meter), writers(ctx, s, *w.beside)) })
	}
	f, err := measureLoop(ctx, w, p, m, callers)
	beside.Wait()
	return f, errors.Join(err, besideErr)
}

// opener prepares a caller, as loop.Plan.Open does.
type opener = func(caller int) (loop.Call, func(), error)

// prepare stores the keys that a scene needs, and returns its callers.
func prepare(ctx context.Context, s store, w workload) (opener, error) {
	switch w.op {
	case opRead:
		keys := stored()
		keys.Keys = sceneKeys
		return readers(ctx, s), s.fill(ctx, keys)
	case opJob:
		q, err := newQueue(ctx, s, w.rows)
		return func(int) (loop.Call, func(), error) { return q.job, nil, nil }, err
	}
	return writers(ctx, s, w), nil
}

func readers(ctx context.Context, s store) opener {
	return func(caller int) (loop.Call, func(), error) {
		on, end, err := s.connect(ctx, caller)
		return func(ctx context.Context) error {
			got, err := on.get(ctx, fmt.Sprintf(keyFormat, rand.IntN(sceneKeys)))
			if err == nil && got != value {
				err = errors.New("a stored key has another value")
			}
			return err
		}, end, err
	}
}

func writers(ctx context.Context, s store, w workload) opener {
	return func(caller int) (loop.Call, func(), error) {
		on, end, err := s.connect(ctx, caller)
		var seed [32]byte
		_, _ = cryptorand.Read(seed[:]) // never fails
		noise := rand.NewChaCha8(seed)
		data := make([]byte, cmp.Or(w.valueBytes, len(value)))
		return func(ctx context.Context) error {
			_, _ = noise.Read(data) // never fails; no system gains by compression
			return on.put(ctx, fmt.Sprintf("w%d:%012d", len(data), rand.IntN(sceneKeys)), data)
		}, end, err
	}
}
