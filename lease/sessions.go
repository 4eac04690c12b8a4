package lease

import (
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
)

// ID identifies a session. No id is used twice.
type ID uint64

// session is a row of sessions.
type session struct {
	TTL time.Duration
	// Deadline is the tick with which the session expires. The table deadlines has it too.
	Deadline int64
	// Parts counts its claims and attached rows.
	Parts int
	// Token is the newest one that it was granted.
	Token uint64
}

var sessions = quorate.NewTable[ID, session]("lease.sessions")

// Open opens a session and returns its id. See Keep.
type Open struct {
	TTL time.Duration `doc:"how long the session lives without a renewal" default:"10s"`
}

// Validate implements quorate.Validator.
func (o Open) Validate() error {
	if o.TTL < TTLMin || o.TTL > TTLMax {
		return quorate.Errorf(quorate.CodeInvalid, "the TTL is %v, and must be from %v to %v", o.TTL, TTLMin, TTLMax)
	}
	return nil
}

// Apply implements quorate.Command.
func (o Open) Apply(tx *quorate.Tx) (ID, error) {
	internal.BeginSpan(&tx.View)
	defer internal.EndSpan(&tx.View)
	id := ID(nextNumber(tx))
	s := session{TTL: o.TTL, Deadline: deadlineAfter(tx, o.TTL)}
	sessions.Put(tx, id, s)
	deadlines.Put(tx, deadlineKey{s.Deadline, id}, true)
	return id, nil
}

// Renew renews a session and returns its TTL, or fails with ErrEnded.
type Renew struct {
	Session ID     `doc:"id of the session"`
	Token   uint64 `doc:"newest token of the session; if a restore has lost that grant, the session counts as ended" default:"0"`
}

// Apply implements quorate.Command.
func (r Renew) Apply(tx *quorate.Tx) (time.Duration, error) {
	internal.BeginSpan(&tx.View)
	defer internal.EndSpan(&tx.View)
	s, ok := sessions.Get(tx, r.Session)
	if !ok || s.Token < r.Token {
		return 0, ErrEnded
	}
	deadlines.Delete(tx, deadlineKey{s.Deadline, r.Session})
	s.Deadline = deadlineAfter(tx, s.TTL)
	sessions.Put(tx, r.Session, s)
	deadlines.Put(tx, deadlineKey{s.Deadline, r.Session}, true)
	return s.TTL, nil
}

// Close ends a session, and reports whether it existed.
type Close struct {
	Session ID `doc:"id of the session"`
}

// Apply implements quorate.Command.
func (c Close) Apply(tx *quorate.Tx) (bool, error) {
	internal.BeginSpan(&tx.View)
	defer internal.EndSpan(&tx.View)
	s, ok := sessions.Get(tx, c.Session)
	if ok {
		endSession(tx, c.Session, s, partsPerRun)
	}
	return ok, nil
}

// endSession deletes a session with its attached rows. It releases its claims until it has deleted so many parts, and
// leaves the other claims to expire. It returns the number of deleted parts.
func endSession(tx *quorate.Tx, id ID, s session, most int) (parts int) {
	deadlines.Delete(tx, deadlineKey{s.Deadline, id})
	sessions.Delete(tx, id)
	for key := range attachments.Keys(tx, quorate.PrefixFields(attachmentKey{Session: id}, 1)) {
		deleteAttached(tx, key)
		parts++
	}
	for key := range claims.Keys(tx, quorate.PrefixFields(claimKey{Session: id}, 1)) {
		if parts >= most {
			deadlines.Put(tx, deadlineKey{Session: id}, true)
			break
		}
		release(tx, key)
		parts++
	}
	return parts
}

// addPart counts one more part of a session.
func addPart(tx *quorate.Tx, id ID) error {
	s, ok := sessions.Get(tx, id)
	if !ok {
		return ErrEnded
	}
	if s.Parts >= PartsMax {
		return quorate.Errorf(quorate.CodeTooLarge, "session %d has %d claims and attached rows, which is the limit: open another session", id, s.Parts)
	}
	s.Parts++
	sessions.Put(tx, id, s)
	return nil
}

// removePart undoes addPart.
func removePart(tx *quorate.Tx, id ID) {
	if s, lives := sessions.Get(tx, id); lives {
		s.Parts--
		sessions.Put(tx, id, s)
	}
}
