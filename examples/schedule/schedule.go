// Package schedule runs tasks at intervals, each on one node of the cluster. It is meant to be copied into your program.
package schedule

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
)

// Next holds the time at which each task is next due.
var Next = quorate.NewTable[string, time.Time]("schedule")

// Every starts task at most once in each interval, on whichever node is the leader.
func Every(ctx context.Context, n *node.Node, name string, interval time.Duration, task func(context.Context)) error {
	return n.RunOnLeader(ctx, func(ctx context.Context, _ uint64) error {
		for {
			var wait time.Duration
			err := n.Update(ctx, func(tx *quorate.Tx) error {
				due, _ := Next.Get(tx, name)
				wait = due.Sub(tx.Now())
				if wait <= 0 {
					Next.Put(tx, name, tx.Now().Add(interval))
				}
				return nil
			})
			if err != nil {
				return err
			}
			if wait <= 0 {
				task(ctx)
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(wait):
			}
		}
	})
}
