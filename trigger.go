package quorate

import "github.com/quorate/quorate/internal/core"

// Trigger returns a part of a service whose function the leader runs as a transaction, without a caller: once when it
// becomes leader, and again whenever a row or range that the last run read changes, even if that run made the change. To
// also run at a given time, the function returns BlockedUntil with a nil error. That commits the writes of the run, which
// then wake the trigger only if they add a key to a range that it has read. For rows that become due, use Schedule.
//
// A trigger has full rights, is subject to the limits of a command, and usually runs in the log entry of the
// write that wakes it. It must not write when it has nothing to do. One that keeps waking itself has a backlog:
// while callers write, the leader pauses between its runs, so that it takes about an eighth of the time.
//
// A panic or an error other than Blocked undoes the writes of the run. The function then runs again after a second, or
// after a minute if it has exceeded the time limit of a command. Writes do not wake it meanwhile, but a new leader runs it
// immediately. Until a run succeeds, the status, the metrics and the leader's log report the failure.
//
// A function that returns Blocked with an error, or the error of a blocked DoIn or AskIn, waits too. But its writes are
// undone, which is reported as a failure if there were any. To undo writes on purpose, use Tx.Savepoint.
//
// No trigger runs while exported rows are restored.
func Trigger(name string, fn func(tx *Tx) error) Part {
	return part{&core.Trigger{Name: name, Run: onHandle(fn)}}
}

// OnRestore returns a part of a service whose function runs as a transaction when a restore or a recovery begins a new
// cluster, before that serves any call. Its Tx.Revision is above every revision of the earlier clusters. So a service with
// numbers of its own can skip those that a lost write may have given out.
//
// The function has full rights and the limits of a command. Several functions run in the order of Define. They may run more
// than once for one restore. Tx.Now is the time of the last write before it. An error fails the restore, or the start of the node.
// No migration has run yet, so a function cannot use a table that this release would have to migrate first: restore with the
// earlier release then.
func OnRestore(name string, fn func(tx *Tx) error) Part {
	return part{core.OnRestore(name, onHandle(fn))}
}

// onHandle converts a function, which may be nil.
func onHandle(fn func(*Tx) error) func(*core.Handle) (Value, error) {
	if fn == nil {
		return nil
	}
	return func(h *core.Handle) (Value, error) { return Value{}, fn(h.Tx().(*Tx)) }
}
