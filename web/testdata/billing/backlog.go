package main

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/outbox"
)

// With BACKLOG in its environment, the service has a schedule and an outbox, in which every row fails.
var (
	reminders = quorate.NewTable[string, time.Time]("reminders")
	remind    = quorate.Schedule(reminders, "reminders.send",
		func(_ string, at time.Time) (time.Time, bool) { return at, true },
		func(*quorate.Tx, string, time.Time) error { return errors.New("the tenant has no contact") })

	mail = outbox.New[string]("mail")
)

// dun gives a tenant a reminder that is due, and three messages.
type dun struct{ Tenant string }

func (d dun) Apply(tx *quorate.Tx) (bool, error) {
	reminders.Put(tx, d.Tenant, tx.Now())
	for range 3 {
		mail.Send(tx, d.Tenant, "Please pay.")
	}
	return true, nil
}

func deliverMail(ctx context.Context, n *node.Node) error {
	return mail.Deliver(ctx, n, func(context.Context, outbox.Message[string]) error { return errors.New("the mailbox is full") })
}
