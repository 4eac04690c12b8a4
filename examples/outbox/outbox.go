// Package outbox delivers the messages that a transaction has queued, after the transaction commits.
package outbox

import (
	"context"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
)

// Message is a row of the outbox. A command stores it under a new key, together with its other writes.
type Message struct{ To, Body string }

// Pending holds the messages that have not been delivered yet.
var Pending = quorate.NewTable[string, Message]("outbox")

// Relay delivers each message at least once, from the leader. A redelivered message has the same key.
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
				err := n.Update(ctx, func(tx *quorate.Tx) error {
					Pending.Delete(tx, c.Key)
					return nil
				})
				if err != nil {
					return err
				}
			}
		}
		return nil
	})
}
