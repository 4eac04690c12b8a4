// Package lease provides sessions that end when their process dies, and the features built on them: attached
// rows, a fair lock with a fencing token, leader election and a semaphore. List Service in the Define of your
// service. Everything works through a node and through a client.
//
//	session, err := lease.Keep(ctx, db, 10*time.Second)
//	…
//	defer session.Close(ctx)
//
//	hold, err := session.Lock(ctx, "report")
//	…
//	defer hold.Release(ctx)
//	err = writeReport(hold.Context(), hold.Token())
//
// What it guarantees:
//
//   - A lock has one holder, and a semaphore no more than its limit. Claims are granted in the order in which they were
//     committed, even across a leader change.
//   - Each grant has a higher token than all earlier grants, even after a restore.
//   - The context of a Hold ends before the session can expire. It also ends if the holder cannot confirm that
//     the session is alive, as in a cluster outage that outlasts the TTL. Only a restore, a Break, or a Close
//     or Release sent by another caller revokes a lock sooner. The context then ends with the next renewal.
//   - A session lives for at least its TTL after a renewal was sent, and up to a second longer. A period in which the
//     cluster commits nothing counts as at most one second, so an outage alone never expires a session.
//
// The commands and queries are exported for callers that renew a session themselves. HTTP, the Redis protocol
// and the command line use the same operations. A direct call of Open.Apply also accepts a TTL above TTLMax.
package lease

import (
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/extension"
)

// Limits. They ensure that the attached rows of a session can be deleted in one transaction.
const (
	TTLMin        = time.Second
	TTLMax        = 24 * time.Hour
	HoldMinMax    = 24 * time.Hour
	PartsMax      = 1000    // claims and attached rows of one session
	HoldersMax    = 1000    // limit of a semaphore
	NameBytesMax  = 1 << 10 // name of a lock; key of an entry; table and key of an attached row
	ValueBytesMax = 4 << 10 // value of a claim or an entry
	HostBytesMax  = 255     // name of the host of a claim
)

// Errors of the operations.
var (
	ErrEnded = quorate.Errorf("session_ended", "the session has expired or was closed")
	ErrHeld  = quorate.Errorf("held", "the lock is held by another claim")
)

// Service is the part to list in Define. All its tables and operations begin with "lease.".
var Service = quorate.Define("lease", definitions, commandLine)

// definitions is apart from Service because commandLine refers to it.
var definitions = quorate.Define("lease",
	numbers, clock, currentTick, sessions, deadlines, attachments, owners, locks, claims, queue, withdrawn, Entries, events, auditSource,
	attachmentHook, idleClock,
	quorate.OnRestore("lease.record_gap", recordGap),
	bridge.UpkeepTrigger(extension.SessionTrigger, expire),
	bridge.UpkeepTrigger("lease.on_end", expireWithFuncs),
	bridge.UpkeepTrigger("lease.expire_overdue", expireOverdue),
	bridge.BuiltInWrite[Open]("LEASE.OPEN", "Open a session and return its id. It expires unless it is renewed within its TTL."),
	bridge.Upkeep(bridge.BuiltInWrite[Renew]("LEASE.RENEW", "Renew a session and return its TTL.")),
	bridge.Upkeep(bridge.BuiltInWrite[Close]("LEASE.CLOSE", "End a session, releasing its locks and deleting its entries.")),
	bridge.BuiltInWrite[Acquire]("LEASE.ACQUIRE", "Claim a lock or a slot in a semaphore. Return the fencing token, or 0 if the claim is queued."),
	bridge.Upkeep(bridge.BuiltInRead[Await]("LEASE.AWAIT", "Return the fencing token of a claim. The call is blocked while the claim is queued.")),
	bridge.Upkeep(bridge.BuiltInWrite[Release]("LEASE.RELEASE", "Release a lock, or leave its queue.")),
	bridge.BuiltInRead[Holders]("LEASE.HOLDERS", "Return the holders of a lock. With a version, the call is blocked until the holders change."),
	bridge.BuiltInRead[Held]("LEASE.HELD", "Return whether a fencing token holds a lock. As a condition of TXN, it lets only the holder write."),
	bridge.BuiltInWrite[Put]("LEASE.PUT", "Store an entry that is deleted when a session ends."),
	bridge.BuiltInWrite[Delete]("LEASE.DELETE", "Delete an entry."),
	bridge.BuiltInRead[List]("LEASE.LIST", "Return one page of the entries with a prefix."),
	bridge.Upkeep(reconcileOperation()),
	bridge.BuiltInRead[Remaining]("LEASE.REMAINING", "Return the TTL of a session, and the time until it expires."),
	bridge.BuiltInRead[Locks]("LEASE.LOCKS", "Return one page of the holders and queued claims of the locks with a prefix."),
	bridge.BuiltInRead[Overview]("LEASE.OVERVIEW", "Count the locks with a prefix, and return those with the longest waits."),
	bridge.Upkeep(bridge.BuiltInWrite[Break]("LEASE.BREAK", "Take a lock away from its holders, and return them. They learn of it with their next renewal.")),
	quorate.Watch(Entries, "LEASE.WATCH", "Follow the entries."),
)

// numbers has the newest result of nextNumber under the empty key, and the lost ranges of lost.go.
var numbers = bridge.BuiltInTable(quorate.NewTable[string, uint64]("lease.numbers"))

// nextNumber returns an id, a ticket or a token. It is the revision if it can be, since that also rises across a restore.
func nextNumber(tx *quorate.Tx) uint64 {
	last, _ := numbers.Get(tx, "")
	next := max(last+1, bridge.Revision(tx))
	numbers.Put(tx, "", next)
	return next
}

// checkSizes refuses a name or a value over its limit.
func checkSizes(name, value string) error {
	switch {
	case name == "":
		return quorate.Errorf(quorate.CodeInvalid, "the name or key is empty")
	case len(name) > NameBytesMax:
		return quorate.Errorf(quorate.CodeTooLarge, "a name or key of %d bytes is over the limit of %d", len(name), NameBytesMax)
	case len(value) > ValueBytesMax:
		return quorate.Errorf(quorate.CodeTooLarge, "a value of %d bytes is over the limit of %d", len(value), ValueBytesMax)
	}
	return nil
}
