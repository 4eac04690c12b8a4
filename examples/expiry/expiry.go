// Package expiry acts when a row ends. A row with a TTL would be gone by then, so an index finds it by its time.
package expiry

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/examples/outbox"
	"github.com/quorate/quorate/node"
)

// Sessions holds when each session ends, and Ending finds those that have.
var (
	Sessions = quorate.NewTable[string, time.Time]("sessions")
	Ending   = quorate.NewIndex(Sessions, "sessions.ending", func(_ string, ends time.Time) (time.Time, bool) { return ends, true })
)

// Run ends up to 1,000 sessions ten times a second. A session and its message are one transaction.
func Run(ctx context.Context, n *node.Node) error {
	return n.RunOnLeader(ctx, func(ctx context.Context, _ uint64) (err error) {
		for tick := time.Tick(100 * time.Millisecond); err == nil; {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-tick:
				err = n.Update(ctx, endSessions)
			}
		}
		return err
	})
}

func endSessions(tx *quorate.Tx) error {
	ended := 0
	for id := range Ending.Range(tx, quorate.UpTo(tx.Now())) {
		Sessions.Delete(tx, id)
		outbox.Pending.Put(tx, id, outbox.Message{To: id, Body: "Your session has ended."})
		ended++
		if ended == 1000 {
			break
		}
	}
	return nil
}
