// Package outbox sends what a transaction decided to send, after it has committed.
package outbox

import (
	"context"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
)

// Message is a row of the outbox. Commands put it beside their other writes, under a new key.
type Message struct{ To, Body string }

// Pending holds the messages that were not delivered yet.
var Pending = quorate.NewTable[string, Message]("outbox")

// Relay delivers each message at least once, on the node that leads, and always with the same key.
func Relay(ctx context.Context, n *node.Node, deliver func(ctx context.Context, key string, m Message) error) error {
	return n.RunOnLeader(ctx, func(ctx context.Context, _ uint64) error {
		for changes, err := range Pending.Watch(ctx, n, 0) {
			if err != nil {
				return err
			}
			for _, c := range changes.Rows {
				if c.Row == nil {
					continue
				}
				if err := deliver(ctx, c.Key, *c.Row); err != nil {
					return err
				}
				if err := n.Update(ctx, func(tx *quorate.Tx) error { Pending.Delete(tx, c.Key); return nil }); err != nil {
					return err
				}
			}
		}
		return nil
	})
}
