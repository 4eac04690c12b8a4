// Package backlog is a service whose work is done in the background: by a schedule, by a trigger and by an outbox.
package backlog

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/orders"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/outbox"
)

// Kind is a kind of work.
type Kind string

// The kinds.
const (
	Scheduled Kind = "scheduled"
	Triggered Kind = "triggered"
	Messages  Kind = "messages"
)

// Senders is the number of messages that are sent at a time.
const Senders = 16

type customerKey struct {
	Customer int64
	Placed   time.Time
}

// newOrders returns a table with the two indexes of package orders.
func newOrders(name string) (quorate.Table[int64, orders.Order], quorate.Part) {
	table := quorate.NewTable[int64, orders.Order](name)
	return table, quorate.Define(name,
		quorate.NewIndex(table, name+".status", func(_ int64, o orders.Order) (string, bool) { return o.Status, true }),
		quorate.NewIndex(table, name+".customer", func(_ int64, o orders.Order) (customerKey, bool) { return customerKey{o.Customer, o.Placed}, true }))
}

var (
	started = quorate.NewTable[Kind, bool]("started")

	// Each of the two tables has three indexes, of which the schedule is one.
	scheduled, scheduledIndexes = newOrders("scheduled")
	triggered, triggeredIndexes = newOrders("triggered")

	byCents = quorate.NewIndex(triggered, "triggered.cents", func(_ int64, o orders.Order) (int64, bool) { return o.Cents, true })
	expire  = quorate.Schedule(scheduled, "expire",
		func(_ int64, o orders.Order) (time.Time, bool) { return o.Placed, true },
		func(tx *quorate.Tx, number int64, _ orders.Order) error {
			scheduled.Delete(tx, number)
			return nil
		})
	erase = quorate.Trigger("erase", func(tx *quorate.Tx) error {
		if on, _ := started.Get(tx, Triggered); !on {
			return nil
		}
		deleted := 0
		for number := range triggered.Keys(tx) {
			triggered.Delete(tx, number)
			deleted++
			if deleted == 100 {
				break
			}
		}
		return nil
	})
	mail = outbox.New[orders.Order]("mail")
)

// Service is the service.
var Service = quorate.Define("backlog", started, scheduledIndexes, triggeredIndexes, byCents, expire, erase, mail,
	quorate.Write[Add]("ADD", "Add work."),
	quorate.Write[Start]("START", "Start the trigger or the delivery."),
	quorate.Read[Undelivered]("UNDELIVERED", "Count the messages."),
	quorate.Read[Await]("AWAIT", "Wait until work has started or is done."))

// Add adds the rows or messages from First to before End. Rows are due at Due. Messages have Keys different keys.
type Add struct {
	Kind             Kind
	First, End, Keys int64
	Due              time.Time
}

// Apply implements quorate.Command.
func (c Add) Apply(tx *quorate.Tx) (struct{}, error) {
	for number := c.First; number < c.End; number++ {
		order := orders.OrderOf(number)
		order.Placed = c.Due.Add(time.Duration(number))
		switch c.Kind {
		case Scheduled:
			scheduled.Put(tx, number, order)
		case Triggered:
			triggered.Put(tx, number, order)
		case Messages:
			mail.Send(tx, fmt.Sprint(number%c.Keys), order)
		}
	}
	return struct{}{}, nil
}

// Start lets the trigger or the delivery begin.
type Start struct{ Kind Kind }

// Apply implements quorate.Command.
func (c Start) Apply(tx *quorate.Tx) (struct{}, error) {
	started.Put(tx, c.Kind, true)
	return struct{}{}, nil
}

// Await is blocked until the delivery may begin, or until a table has lost the row Last.
type Await struct {
	Kind Kind
	Last int64
}

// Read implements quorate.Query.
func (q Await) Read(view *quorate.View) (struct{}, error) {
	var waits bool
	switch q.Kind {
	case Scheduled:
		_, waits = scheduled.Get(view, q.Last)
	case Triggered:
		_, waits = triggered.Get(view, q.Last)
	case Messages:
		on, _ := started.Get(view, Messages)
		waits = !on
	}
	if waits {
		return struct{}{}, quorate.Blocked(quorate.Errorf(quorate.CodeConflict, "not yet"))
	}
	return struct{}{}, nil
}

// Deliver is a server.Task. Once it is started, it delivers the messages to nowhere.
func Deliver(ctx context.Context, n *node.Node) error {
	for {
		_, err := quorate.Ask(ctx, n, Await{Kind: Messages}, quorate.Wait(time.Minute))
		if err == nil {
			return mail.Deliver(ctx, n, func(context.Context, outbox.Message[orders.Order]) error { return nil }, outbox.Concurrency(Senders))
		}
		if !backoff.Sleep(ctx, time.Second) {
			return nil
		}
	}
}

// Undelivered returns the number of messages in the outbox.
type Undelivered struct{}

// Read implements quorate.Query. It counts as the status does, which may be a second late.
func (Undelivered) Read(view *quorate.View) (uint64, error) {
	for _, backlog := range bridge.Extensions[core.Backlog](bridge.ServiceOf(view)) {
		if backlog.Kind == core.OutboxKind {
			return backlog.Count(bridge.Handle(view)), nil
		}
	}
	return 0, quorate.Errorf(quorate.CodeInternal, "the service has no outbox")
}
