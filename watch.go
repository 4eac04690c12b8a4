package quorate

import (
	"context"
	"iter"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/core/watchstep"
)

// Changes holds the writes of one or more whole transactions to a table, or one page of a full
// listing of its rows.
type Changes[K, V any] struct {
	Revision uint64         // where Watch resumes; 0 until the last page of a full listing
	Reset    bool           // first page of a full listing: discard all earlier rows
	Rows     []Change[K, V] // in the order of the log; may be empty
}

// Change is a row that was put or deleted.
// The key of a deleted row may not have existed before. A change does not have the expiry time of its row.
type Change[K, V any] struct {
	Key     K
	Row     *V // nil if the row was deleted or has expired
	Expired bool
}

// FromNow is passed to Table.Watch instead of a revision, for the changes after all writes that were acknowledged before. The
// watch reads no rows, and first yields Changes with only that revision.
const FromNow uint64 = 1<<64 - 1

// This compiles only if the internal package agrees.
var _ [0]int = [FromNow - watchstep.FromNow]int{}

// Watch yields the changes after a revision, each once, through any node or client. If the revision is
// 0 or no longer in the log, it first yields all rows as of a single revision. The same happens if the log
// has rows of a version that the table no longer converts: see AtVersion. A slow loop does not delay
// writers: changes are read from the log on demand. Transactions that were committed together show only
// the last value of each row. A field that is tagged json:"-" is zero in the rows that a client gets.
//
// Writes outside the bounds neither wake the watch nor show in it. After 15 s without a change, it yields only a revision, so
// that the revision which you have stored stays in the log.
//
// A listing comes in pages of 256 KiB. It restarts if its node is lost, if it has several pages and takes more
// than ten minutes, or if the changes since it began have left the log by its end (node.Config.LogRetention).
// Before a listing that is likely to fail again, and at the fourth restart in a row at the latest, Watch yields
// an error that names the limit: CodeTooSlow, or CodeUnavailable for a lost node.
//
// Watch also yields an error once its node has been unable to serve for about 4 s, or 10 s before the first changes.
// A client moves to another node instead, and yields an error after 15 s without a usable node. If the loop
// continues after any of these errors, so does the watch. The watch ends with the error of ctx or with a permanent
// error, such as CodeForbidden, or ErrClosed once the node has begun to stop.
//
// To resume, pass Changes.Revision or View.Revision, also after a restore or a recovery. From the revision of a single
// write, the first changes may include other writes that were committed together with it. A node that has received a
// snapshot has no older log.
//
// If a row of 1 KiB or more changes again before the watch reads it, the watch yields only the later value, together with
// all transactions in between. If those exceed 28 MiB, it lists all rows again. During a listing, the node does not free the
// disk space of rows that are deleted or overwritten.
//
// Rights are checked for each page. When the keys that its user may read change, the watch lists all rows again. So may a
// watch that is behind when its user changes in another way, such as by a new password. A watch that a rate limit has refused for 10 s yields CodeOverloaded.
func (t Table[K, V]) Watch(ctx context.Context, on Executor, after uint64, bounds ...Bound[K]) iter.Seq2[Changes[K, V], error] {
	return typedChanges[K, V](changesOf(ctx, on, t.impl, after, bounds))
}

// WithoutPacing returns a context in which Table.Watch on a node is never delayed for the sake of writers. It then also yields
// whenever the revision has moved, and yields errors immediately. It is for the few watches by which a server of your
// own keeps its clients up to date. A watch through a client is still paced.
func WithoutPacing(ctx context.Context) context.Context {
	return context.WithValue(ctx, core.EagerKey{}, true)
}

// Watch declares an operation by which clients can watch a table. Without such an operation, a table
// can be watched only from within a node's process. See Write.
func Watch[K, V any](table Table[K, V], name, doc string) Operation {
	return Operation(core.NewWatch(table.impl, name, doc))
}
