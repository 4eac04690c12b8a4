// Package clocksync carries log time between the members and across restarts.
//
// Log time is the clock that a leader stamps into log entries, and by which keys expire. It must never go back, and
// must never jump ahead, or a key would expire before its TTL is over. Wall clocks guarantee neither. So each leader
// continues the log time of its predecessor, and stamps no entry before a majority has told it that time.
//
// Package logtime has the arithmetic and the argument. This package adds the messages and decides when to save:
// clocksync.go is the part of every member, and syncer.go the part that asks other members.
//
// Most tests run in clusters:
//
//	go test ./internal/replication/clocksync ./internal/base/logtime
//	go test ./node -run '^Test(LogTime|Now|ClockAhead|Expiry|ExpireAt)_'
package clocksync

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"time"

	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Any member may have to tell the next leader the log time, even after a restart. So each member keeps two things:
//
//   - Its estimate, in memory: the log time that it last learned from a leader, plus the time that has passed since
//     on a monotonic clock.
//   - Its note, on disk: a log time, and what its own wall clock showed at that moment. After a restart of all
//     members no estimate is left, and only the notes tell how long the outage took.
//
// This file updates the estimate from the leader's messages, answers with both values, and keeps the note current.
//
// Invariants: no message moves the estimate to a term that raft on this node does not know. Notes are saved in the
// order in which they were made.
//
// Goroutines: the transport calls serve, one goroutine runs KeepNote, and a new leader also calls saveNote when it
// opens its term. logtime.Clock has a mutex for the estimate and the note, which is not held while a note is saved.

const (
	// syncInterval is how often the leader tells the other members the log time, and how often each node checks
	// whether its note is still accurate.
	syncInterval = time.Second
	// askAgainAfter is how long a new leader waits before it asks a member again.
	askAgainAfter = 10 * time.Millisecond
	// moreAnswersWait is how long a new leader waits for better answers than those of the first majority. That is
	// needed after a restart of all nodes, if the notes so far disagree on how long the outage took. Without more
	// answers, keys may outlive their TTL by the length of the outage.
	moreAnswersWait = 2 * time.Second
)

// Clock is the log time of this node. It keeps a note on disk, and answers the other members.
type Clock struct {
	*logtime.Clock
	log  *slog.Logger
	save func(logtime.Note) error
	// term returns the current raft term of this node.
	term func() uint64
	// saving is a lock that saveNote holds while it makes and saves a note, so that an older note cannot overwrite
	// a newer note.
	saving chan struct{}
}

// New returns a clock that saves its note with save. term returns the current raft term of this node.
func New(clock *logtime.Clock, save func(logtime.Note) error, term func() uint64, log *slog.Logger) *Clock {
	return &Clock{Clock: clock, log: log, save: save, term: term, saving: make(chan struct{}, 1)}
}

// Update passes the log time that a leader has reported to the estimate. It returns false, and changes nothing, if
// the reading is from a term that this node does not know yet.
func (c *Clock) Update(r logtime.Reading) bool {
	if r.Term > c.term() {
		// Raft has not vouched for that term, so it may be wrong. A leader stamps its entries with the term of
		// its estimate, and every node skips an entry whose stamp has another term than the entry itself. A
		// leader that believed a wrong term could therefore write nothing.
		return false
	}
	c.Clock.Update(r)
	return true
}

// One message serves both to tell the time and to ask for it. Numbers are little-endian.
//
//	request  reading | target i64
//	reply    estimate | note | wall clock i64
//
// The reading, the estimate and the note are each a logtime.Reading. The reading has the term 0 if the sender only
// asks. The target is the offset from log time to the time of day, by the median of the voters' wall clocks; 0 if
// it is unknown.

// Serve registers the handler of the clock.
func (c *Clock) Serve(port *transport.Transport) {
	port.Handle(transport.Control, transport.MethodTime, c.serve)
}

// serve takes the log time from a request, if it has one, and replies with what this node knows.
func (c *Clock) serve(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	reading, rest, err := logtime.ReadReading(body)
	if err == nil && len(rest) < 8 {
		err = errors.New("the log time request lacks the target")
	}
	if err != nil {
		reply(nil, err)
		return
	}
	termIsKnown := c.Update(reading)
	if termIsKnown && reading.Term != 0 { // only the target of a leader counts
		c.UpdateTarget(reading.Term, logtime.Offset(binary.LittleEndian.Uint64(rest)))
	}
	answer := c.Answer()
	data := answer.Estimate.Append(nil)
	data = answer.Note.Append(data)
	data = binary.LittleEndian.AppendUint64(data, uint64(answer.Wall))
	reply(data, nil)
}

// KeepNote keeps the note on disk accurate until ctx ends, so that this node knows the log time after a restart.
func (c *Clock) KeepNote(ctx context.Context) {
	for {
		c.saveNote()
		select {
		case <-ctx.Done():
			return
		case <-c.NoteChanged():
		case <-cadence.After(syncInterval):
		}
	}
}

// saveNote saves a new note if the note on disk is stale: it is old, it is from another term, or the wall clock
// was set.
func (c *Clock) saveNote() {
	c.saving <- struct{}{}
	defer func() { <-c.saving }()
	note, stale := c.StaleNote()
	if !stale {
		return
	}
	if err := c.save(note); err != nil {
		// The note stays stale, so KeepNote tries again.
		c.log.Debug("log time could not be saved", "error", err)
		return
	}
	c.NoteWritten(note)
}

// ResumeFrom continues the log time of a state that was restored or migrated, and so has no note. It saves the note
// that a node would have made at the newest entry of the state, so the time since then counts as an outage. It is
// called before raft starts.
func (c *Clock) ResumeFrom(state logtime.State) error {
	note := state.Note()
	c.NoteWritten(note)
	return c.save(note)
}
