package quorate

import (
	"time"

	"github.com/quorate/quorate/internal/core"
)

// Schedule returns a part of a service that calls run for each row of a table, once View.Now has reached the time that due returns.
// A row for which due returns false is not scheduled. Every service that has the table must list the schedule in Define.
//
//	var expire = quorate.Schedule(holds, "holds.expire",
//		func(_ int64, h Hold) (time.Time, bool) { return h.Until, true },
//		func(tx *quorate.Tx, id int64, h Hold) error {
//			holds.Delete(tx, id)
//			stock.Add(tx, h.Item, h.Quantity)
//			return nil
//		})
//
// The leader calls run in a transaction, with full rights and the limits of a command, and in the order of the times. Like a command, it
// may be called again if its writes were not committed, and takes effect exactly once. A row can still be read for a moment after its
// time, or for longer during a backlog.
//
// Run must delete the row, or store it so that due returns another time or false. For work that is too large for one transaction,
// it does a part and gives the row the time Tx.Now. The row then runs again after the other rows that are due.
//
// If run returns an error, panics, exceeds the time limit or leaves the row due at the same time, its writes are undone. The other rows
// continue, and the status names the row. It is retried after a pause that grows from 1 s to 30 s, or longer if the attempts are slow. A new
// leader that has not tried the row yet does so immediately.
//
// A schedule is an index of the times and a trigger, both with its name. So the rules of NewIndex apply to due. No row runs while the
// leader fills that index, or while the next row needs another index or a migration that is not ready.
func Schedule[K, V any](table Table[K, V], name string, due func(key K, row V) (time.Time, bool), run func(tx *Tx, key K, row V) error) Part {
	return part{core.NewSchedule(table.impl, name, indexFunc(due), rowFunc(run))}
}
