package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"

	library "github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// measureClient runs a workload with one Go client of Quorate, as measureEtcd does with those of etcd. Each write
// has an id, and takes effect exactly once.
func measureClient(ctx context.Context, c *cluster.Cluster, w workload, p pace, m *meter) (figure, error) {
	leader, err := c.Leader(ctx)
	if err != nil {
		return figure{}, err
	}
	on, err := client.Dial(kv.Service, leader.RESP)
	if err != nil {
		return figure{}, err
	}
	defer on.Close()
	random := func() kv.Key { return kv.Key(fmt.Sprintf(keyFormat, rand.IntN(keyCount))) }
	call := func(ctx context.Context) error {
		_, err := library.Do(ctx, on, kv.Put{Key: random(), Value: values.Bytes(value)})
		return err
	}
	if w.op == opRead {
		call = func(ctx context.Context) error {
			got, err := library.Ask(ctx, on, kv.Get{Key: random()})
			if err == nil && strconv.FormatInt(got.Int(), 10) != value { // SET has stored a number
				err = errors.New("a stored key has another value")
			}
			return err
		}
	}
	return measureLoop(ctx, w, p, m, func(int) (loop.Call, func(), error) { return call, nil, nil })
}
