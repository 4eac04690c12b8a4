// Package expiry runs code when a row expires. A row with a TTL would already be deleted by then, so the row stores its
// expiry time instead, and an index finds the rows that are due. Trigger does this for any table, and Run shows the
// same with a task on the leader. The file trigger.go is meant to be copied into your program.
package expiry

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/examples/outbox"
	"github.com/quorate/quorate/node"
)

// Sessions holds the expiry time of each session, and Ending indexes the sessions by that time.
var (
	Sessions = quorate.NewTable[string, time.Time]("sessions")
	Ending   = quorate.NewIndex(Sessions, "sessions.ending", func(_ string, ends time.Time) (time.Time, bool) { return ends, true })
)

// Run deletes up to 1,000 expired sessions ten times a second. The transaction that deletes a session also queues its
// message.
func Run(ctx context.Context, n *node.Node) error {
	return n.RunOnLeader(ctx, func(ctx context.Context, _ uint64) error {
		tick := time.Tick(100 * time.Millisecond)
		for {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-tick:
				if err := n.Update(ctx, endSessions); err != nil {
					return err
				}
			}
		}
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
