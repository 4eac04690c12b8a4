package node_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// incompressible returns bytes that keep their size in the log.
func incompressible(size int) []byte {
	value := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(value)
	return value
}

// The write takes over a minute in each direction. The follower sends it once, and waits as long as its caller does.
func TestForward_SlowCommit_IsSentOnce(t *testing.T) {
	const size, rate = 1_000_000, 15_000
	put := func(ctx context.Context, n *node.Node, options ...quorate.Option) error {
		_, err := quorate.Do(ctx, n, kv.Put{Key: "large", Value: values.Bytes(incompressible(size))}, options...)
		return err
	}
	for name, write := range map[string]func(context.Context, *node.Node) error{
		"command":         func(ctx context.Context, n *node.Node) error { return put(ctx, n) },
		"waiting command": func(ctx context.Context, n *node.Node) error { return put(ctx, n, quorate.Wait(time.Second)) },
		"Update": func(ctx context.Context, n *node.Node) error {
			return n.Update(ctx, func(tx *quorate.Tx) error {
				locks.Put(tx, "large", incompressible(size))
				return nil
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startBank(t, 3, 1, 0)
				defer c.close()
				leader, through := c.routed()
				c.net.LimitBandwidth(host(leader), rate)
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()
				err := write(ctx, c.nodes[through])
				if sent, _ := c.net.Traffic(host(through)); err != nil || sent > size*3/2 {
					t.Errorf("the follower sent %d bytes for a value of %d: %v", sent, size, err)
				}
			})
		})
	}
}

// Under steady writes, a follower on a slow link is always behind. It still reaches each index that it waits for.
func TestFollower_AlwaysBehind_Serves(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startBank(t, 3, 1, 0)
		defer c.close()
		leader, through := c.routed()
		c.net.LimitBandwidth(host(through), 100_000)
		var writer sync.WaitGroup
		defer writer.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
		defer cancel()
		writer.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				quorate.Do(ctx, c.nodes[leader], kv.Put{Key: kv.Key(account(i)), Value: values.Bytes(incompressible(22_000))})
				time.Sleep(200 * time.Millisecond)
			}
		})
		time.Sleep(20 * time.Second)
		n, read := c.nodes[through], func(*quorate.View) error { return nil }
		if err := n.View(ctx, read, quorate.Stale(12*time.Second)); err != nil {
			t.Errorf("stale View: %v", err)
		}
		if err := n.View(ctx, read); err != nil {
			t.Errorf("View: %v", err)
		}
		if err := n.Update(ctx, func(tx *quorate.Tx) error { return transfer(tx, account(0), account(1), 0) }); err != nil {
			t.Errorf("Update: %v", err)
		}
	})
}
