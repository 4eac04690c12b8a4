// Package clocksync carries log time between the members and across restarts. A new leader stamps no entry before a majority
// has told it the time. Package logtime has the arithmetic.
package clocksync

import (
	"context"
	"encoding/binary"
	"log/slog"
	"time"

	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/replication/transport"
)

const (
	// syncInterval is how often the leader tells the other members the log time, and how often each
	// node checks whether its note is still valid.
	syncInterval = time.Second
	// askAgainAfter is how long a new leader waits before it asks a member again.
	askAgainAfter = 10 * time.Millisecond
	// moreAnswersWait is how long a new leader waits for more answers after a restart of all nodes, if
	// the answers so far do not agree on how long that took. Without them keys may live longer by
	// the time for which the nodes were down.
	moreAnswersWait = 2 * time.Second
)

// Clock is the log time of this node. It keeps a note on disk, and answers the other members.
type Clock struct {
	*logtime.Clock
	log  *slog.Logger
	save func(logtime.Note) error
	// term returns the current term.
	term func() uint64
	// saving has an element while the note is saved.
	saving chan struct{}
}

// New returns a clock that saves its note with save. term returns the current term.
func New(time *logtime.Clock, save func(logtime.Note) error, term func() uint64, log *slog.Logger) *Clock {
	return &Clock{Clock: time, log: log, save: save, term: term, saving: make(chan struct{}, 1)}
}

// Update takes in log time as the leader reported it, or returns false. A term that this node does not
// know yet may be wrong, and a leader that believed it would stamp entries that every node skips.
func (c *Clock) Update(r logtime.Reading) bool {
	if r.Term > c.term() {
		return false
	}
	c.Clock.Update(r)
	return true
}

// Members exchange what they know of log time. The request is a logtime.Reading, whose term is 0 if
// it comes from a leader that does not know the time yet. The sender's target offset follows as i64; releases
// up to v0.4.0 omit and ignore it. The reply is two readings, the estimate and the note of the node, and its
// wall clock as i64. Numbers are little-endian.

// Serve registers the handler of the clock.
func (c *Clock) Serve(port *transport.Transport) {
	port.Handle(transport.Control, transport.MethodTime, c.serve)
}

// serve takes the log time of a leader, and replies with what this node knows.
func (c *Clock) serve(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	r, rest, err := logtime.ReadReading(body)
	if err != nil {
		reply(nil, err)
		return
	}
	if c.Update(r) && r.Term != 0 {
		var target logtime.Offset
		if len(rest) >= 8 {
			target = logtime.Offset(binary.LittleEndian.Uint64(rest))
		}
		c.UpdateTarget(r.Term, target)
	}
	a := c.Answer()
	reply(binary.LittleEndian.AppendUint64(a.Note.Append(a.Estimate.Append(nil)), uint64(a.Wall)), nil)
}

// KeepNote saves the log time until ctx ends, so that this node knows it after a restart.
func (c *Clock) KeepNote(ctx context.Context) {
	for running := true; running; {
		c.saveNote()
		select {
		case <-ctx.Done():
			running = false
		case <-c.NoteChanged():
		case <-cadence.After(syncInterval):
		}
	}
}

// saveNote saves a new note if the one on disk is not valid any more.
func (c *Clock) saveNote() {
	c.saving <- struct{}{}
	defer func() { <-c.saving }()
	note, expired := c.StaleNote()
	if !expired {
		return
	}
	if err := c.save(note); err != nil {
		c.log.Debug("log time could not be saved", "error", err)
		return
	}
	c.NoteWritten(note)
}

// ResumeFrom continues the time of a state from elsewhere, as after an outage since its newest stamp. The wall clock says how
// long that outage took.
func (c *Clock) ResumeFrom(state logtime.State) error {
	note := state.Note()
	c.NoteWritten(note)
	return c.save(note)
}
