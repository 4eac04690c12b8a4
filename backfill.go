package quorate

import "github.com/quorate/quorate/internal/core"

// Backfill runs a function for each row of a table, in the background. With it, a release gives existing data a new form
// while all calls continue, and while the previous release can still run or return.
//
// The release that declares a backfill writes both forms in its own transactions, because the function may not be called
// for the rows that this release stores. It reads the old form until the backfill is Complete.
type Backfill struct{ impl *core.Backfill }

// NewBackfill returns a backfill, which takes effect in the services that list it in Define. The leader calls fn for each row
// in key order, several rows in one short transaction, with full rights and the limits of a command. A new leader or a
// restored cluster continues where the last one stopped.
//
// The function may write any table, and may change or delete its own row. It may be called again for any row, so it must be
// idempotent. It must also correct what an earlier call has written, since the row may have changed. To run a changed
// function for all rows, change the name too. A row that a call leaves as it was is not written, and reaches no watch.
//
// An error or a panic undoes the writes for that row alone. The status names the row, and the leader continues with the
// others. It then retries the failed rows, with pauses of up to 30 seconds, until each has succeeded or is deleted. A row that
// exceeds the time limit is retried only when it or the leader changes. The backfill stops at a row that ends the process twice.
//
// A backfill waits for a Move or Rename into its table, and for an index or a migration that its function needs. On an empty
// table it is complete immediately.
//
// A release is refused if its backfill writes a table that a release without it has since written without the backfill's table,
// because the function would overwrite those newer rows. A node that is already running keeps serving, but its backfills stop,
// and the status reports a failing job. Newer rows are not detected if:
//
//   - the new form is a field in the backfill's own table;
//   - the release that wrote them lacks the last fields of their table, and so counts as an earlier release;
//   - their transaction also wrote the backfill's table, even if it wrote an unrelated row;
//   - they are in a table of package kv or lease, or their release was built with a version of Quorate before v0.7.0.
func NewBackfill[K, V any](table Table[K, V], name string, fn func(tx *Tx, key K, row V) error) Backfill {
	return Backfill{core.NewBackfill(table.impl, name, rowFunc(fn))}
}

func (b Backfill) corePart() core.Part { return b.impl }

// Complete reports whether the function has succeeded for every row that may lack the new form. Ask in the transaction or
// view that reads the new form, because the answer can become false again.
//
// The backfill begins again when a release without it begins to lead, when the Update of such a release writes to any
// table, and when package rows stores or deletes a row of a table that the function has used. Complete is false from that same write on.
//
// The function is not called for deleted rows. If it writes to another table, declare a second backfill over that table,
// which makes each of its rows agree with the source: it deletes the row if the source is gone, and otherwise copies the source's
// expiry, since the source may expire before the first backfill reaches it. The table is exact while both are complete.
func (b Backfill) Complete(from Reader) bool { return b.impl.IsComplete(from.handle()) }
