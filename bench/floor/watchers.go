package main

import (
	"context"
	"sync"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/bare"
	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/kv"
)

// watch follows the writes of a system until it fails or ctx ends. It calls seen once it follows them, and then after each.
type watch func(ctx context.Context, leader *cluster.Node, seen func()) error

func watchBare(ctx context.Context, leader *cluster.Node, seen func()) error {
	conn, end, err := dial(ctx, leader.Client)
	if err != nil {
		return err
	}
	defer end()
	m := bare.NewMessage(bare.Watch, 0)
	for err = m.Call(conn); err == nil; err = m.Await(conn) {
		seen()
	}
	return err
}

func watchClient(ctx context.Context, leader *cluster.Node, seen func()) error {
	on, err := client.Dial(kv.Service, leader.RESP)
	if err != nil {
		return err
	}
	defer on.Close()
	for changes, err := range kv.Watch(ctx, on, 0, quorate.Prefix[kv.Key](key)) {
		if err != nil {
			return err
		}
		if len(changes.Rows) > 0 { // the first listing has the key too
			seen()
		}
	}
	return ctx.Err()
}

// openWatched is open, with a call that also waits for the watchers of the load.
func (s system) openWatched(ctx context.Context, leader *cluster.Node, l load) (loop.Call, func(), error) {
	write, endWriter, err := s.open(ctx, leader, l)
	if err != nil || l.watchers == 0 {
		return write, endWriter, err
	}
	watching, stop := context.WithCancelCause(ctx)
	var watchers sync.WaitGroup
	end := func() {
		stop(nil)
		watchers.Wait()
		endWriter()
	}
	seen := make(chan struct{}, l.watchers)
	await := func(count int) error {
		for range count {
			select {
			case <-seen:
			case <-watching.Done():
				return context.Cause(watching)
			}
		}
		return nil
	}
	notify := func() {
		select {
		case seen <- struct{}{}:
		case <-watching.Done():
		}
	}
	for range l.watchers {
		watchers.Go(func() { stop(s.watch(watching, leader, notify)) })
		if err := await(1); err != nil {
			end()
			return nil, nil, err
		}
	}
	call := func(ctx context.Context) error {
		if err := write(ctx); err != nil {
			return err
		}
		return await(l.watchers)
	}
	return call, end, nil
}
