// Package outbox delivers messages to other systems, after the transactions that have queued them are committed. It is how a command,
// which must have no side effects, sends a mail or calls a webhook.
//
//	var mail = outbox.New[Mail]("mail") // list it in quorate.Define
//
//	mail.Send(tx, order.Customer, Mail{Subject: "Thank you"}) // in a transaction
//
//	cli.Task(func(ctx context.Context, n *node.Node) error { // in main
//		return mail.Deliver(ctx, n, func(ctx context.Context, m outbox.Message[Mail]) error {
//			return post(ctx, m.ID, m.Body)
//		})
//	})
//
// Each message is delivered at least once. Messages with the same key are delivered one at a time, in the order of their commits.
// A message that fails is retried until it succeeds or an operator deletes it, and holds up only its own key.
//
// An outbox is a table with its name, whose rows are the bodies. So its messages are in backups, a user needs the right to write that table,
// and the commands of package rows list, correct and delete them. The type of the bodies may change as that of a row does without a
// migration. For any other change, declare an outbox with another name, and deliver both until the old one is empty.
package outbox

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
)

// Outbox holds the messages with bodies of type M that are not delivered yet. It is a quorate.Part.
type Outbox[M any] struct {
	part
	table quorate.Table[position, M]
	queue *queue
}

// part has an unexported name, so that an Outbox can embed it.
type part = quorate.Part

// Message is a message that is being delivered.
type Message[M any] struct {
	// ID is random, and the same in each attempt, also after a failover or the restore of the message. Pass it on as an idempotency key.
	ID  string
	Key string
	// Queued is about the Tx.Now of Send. Within a key, it rises with each message that is still waiting.
	Queued time.Time
	Body   M
}

// position is the key of a message in its table.
type position struct {
	Key    string
	Queued time.Time
	ID     string
}

// New returns the outbox with a name of 1 to 56 bytes. List it in quorate.Define. Like quorate.NewTable, it panics if M is not supported.
func New[M any](name string) Outbox[M] {
	table := quorate.NewTable[position, M](name)
	count := quorate.NewTotals(table, name+".backlog", func(position, M) (bool, int64, bool) { return true, 0, true })
	q := &queue{name: name, table: bridge.Table(table)}
	return Outbox[M]{q.declare(count), table, q}
}

// Send queues a message, and returns its id. The message exists only if the transaction is committed. Its key names what must stay in
// order, such as a customer. If the order does not matter, give each message its own key, such as the number of an invoice.
func (o Outbox[M]) Send(tx *quorate.Tx, key string, body M) (id string) {
	at := o.queue.next(tx, key)
	o.table.Overwrite(tx, at, body)
	return at.ID
}

// Deliver calls send for each message while the node leads, until ctx ends or the node closes. It returns nil when ctx has
// ended. Call it once on every node, as from a server.Task.
//
// A message is deleted after send has returned nil for it, and only then does the next message with its key follow. So after a failover,
// the first message of a key may be delivered again. A leader that is paused or cut off may even repeat that message after its
// successor has delivered later ones: a receiver that must never go back ignores an ID that it has seen.
//
// If send returns an error or panics, the message is retried after a pause that grows from 1 s to 30 s, and immediately by a new
// leader. The status names it meanwhile. To give a message up, return nil.
//
// Send is called on several goroutines, and must return when its context ends: see Concurrency and Timeout. A call that
// does not return is named in the status, holds up its key, and no longer counts toward the concurrency. Deliver waits for it for at
// most a second.
func (o Outbox[M]) Deliver(ctx context.Context, n Node, send func(ctx context.Context, m Message[M]) error, options ...Option) error {
	if send == nil {
		return o.queue.deliver(ctx, n, nil, options)
	}
	return o.queue.deliver(ctx, n, func(ctx context.Context, row *core.Slot) error {
		return send(ctx, messageAt(*row.Key.(*position), *row.Row.(*M)))
	}, options)
}

// Take deletes all messages in one transaction, and returns them by key and then in their order. It is for tests, in place of Deliver.
func (o Outbox[M]) Take(ctx context.Context, db quorate.DB) ([]Message[M], error) {
	var taken []Message[M]
	err := db.Update(ctx, func(tx *quorate.Tx) error {
		taken = nil
		for at, body := range o.table.Range(tx) {
			taken = append(taken, messageAt(at, body))
			o.table.Delete(tx, at)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return taken, nil
}

func messageAt[M any](at position, body M) Message[M] {
	return Message[M]{ID: at.ID, Key: at.Key, Queued: at.Queued, Body: body}
}

// queue is an Outbox without its type parameter.
type queue struct {
	name  string
	table *core.Table
	// nodes is the set of the Nodes on which Deliver is running.
	nodes sync.Map
}

// declare returns the parts of the outbox. count has all its messages in the group true.
func (q *queue) declare(count quorate.Totals[bool]) quorate.Part {
	backlog := core.Backlog{Kind: core.OutboxKind, Name: q.name, Count: func(h *core.Handle) uint64 {
		if view := bridge.View(h); count.Ready(view) {
			return uint64(count.Get(view, true).Count)
		}
		return 0
	}}
	return quorate.Define("outbox "+q.name, count, bridge.Extend(*backlog.Extension()))
}

// next returns the position of a new message. It follows the last message with its key, whatever the clock says: the transactions
// of one entry have the same time, and an Update on a follower has an older one. Two such Updates for one key conflict on that read.
func (q *queue) next(tx *quorate.Tx, key string) position {
	at := position{Key: key, Queued: tx.Now(), ID: rand.Text()}
	if q == nil {
		return at // the zero Outbox has the zero Table, whose use fails
	}
	if last := q.table.LastKey(bridge.Handle(&tx.View), within(key)); last != nil {
		if queued := last.Key.(*position).Queued; !at.Queued.After(queued) {
			at.Queued = queued.Add(time.Nanosecond)
		}
		last.Release()
	}
	return at
}

// within returns the bounds of the messages with a key.
func within(key string) []core.Bound {
	return bridge.Bounds([]quorate.Bound[position]{quorate.PrefixFields(position{Key: key}, 1)})
}

// slotAt returns a slot with the key of a message.
func (q *queue) slotAt(at position) *core.Slot {
	s := q.table.Slot()
	*s.Key.(*position) = at
	return s
}
