// Package clocksync carries log time between the members and across restarts. A new leader stamps no entry before a majority
// has told it the time. Package logtime has the arithmetic.
package clocksync

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

const (
	// timeInterval is how often the leader tells the other members the log time, and how often each
	// node checks whether its note is still valid.
	timeInterval = time.Second
	// timeRetry is how long a new leader waits before it asks a member again.
	timeRetry = 10 * time.Millisecond
	// timePatience is how long a new leader waits for more answers after a restart of all nodes, if
	// the answers so far do not agree on how long that took. Without them keys may live longer by
	// the time for which the nodes were down.
	timePatience = 2 * time.Second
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
// it comes from a leader that does not know the time yet. The reply is two readings, the estimate and
// the note of the node, and its wall clock as i64, little-endian.

// Serve registers the handler of the clock.
func (c *Clock) Serve(port *transport.Transport) {
	port.Handle(transport.Control, transport.MethodTime, c.serve)
}

// serve takes the log time of a leader, and replies with what this node knows.
func (c *Clock) serve(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	r, _, err := logtime.ReadReading(body)
	if err != nil {
		reply(nil, err)
		return
	}
	c.Update(r)
	a := c.Answer()
	reply(binary.LittleEndian.AppendUint64(a.Note.Append(a.Estimate.Append(nil)), uint64(a.Wall)), nil)
}

// Syncer keeps a clock in agreement with the clocks of the other voters.
type Syncer struct {
	*Clock
	Port *transport.Transport
	// Locate returns the address of a member.
	Locate func(transport.NodeID) string
}

// exchange tells another member what this node knows of log time, and returns what that one knows.
func (c Syncer) exchange(ctx context.Context, member transport.Member, known logtime.Reading) (a logtime.Answer, err error) {
	body, err := c.Port.Call(ctx, member, transport.Control, transport.MethodTime, known.Append(nil))
	if err != nil {
		return a, err
	}
	if a.Estimate, body, err = logtime.ReadReading(body); err != nil {
		return a, err
	}
	if a.Note, body, err = logtime.ReadReading(body); err != nil {
		return a, err
	}
	if len(body) != 8 {
		return a, fmt.Errorf("the log time reply has %d trailing bytes", len(body)-8)
	}
	a.Wall = logtime.Wall(binary.LittleEndian.Uint64(body))
	return c.Received(a), nil
}

// OpenTerm finds out the log time in a term that this node has begun to lead. Nothing is stamped until
// it returns. State is the log time of the state. See logtime.Choose.
func (c Syncer) OpenTerm(ctx context.Context, term uint64, state logtime.State, others []transport.Member) error {
	answers := c.collect(ctx, state, others)
	if err := ctx.Err(); err != nil {
		return err
	}
	choice, _ := c.Choose(state, answers, len(others)+1, true)
	c.StartTerm(term, choice.Anchor, state)
	c.AdjustOffset(answers, len(others)+1)
	if choice.Changed >= logtime.ChangedMin {
		c.log.Warn("the wall clocks do not agree on how long all nodes were down: some were adjusted in the meantime, and keys with a TTL may expire late or early by the difference",
			"difference", choice.Changed.Round(time.Millisecond))
	}
	// Before anything is stamped: if the power fails right after a stamp, this node must not
	// have forgotten the time.
	c.saveNote()
	return nil
}

// collect asks the other voters what they know of log time, until a majority has answered and more
// answers would not help, or timePatience has passed, or ctx ends.
func (c Syncer) collect(ctx context.Context, state logtime.State, others []transport.Member) []logtime.Answer {
	type heard struct {
		member int
		answer logtime.Answer
	}
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	arrived := make(chan heard)
	for i, other := range others {
		asking.Go(func() {
			for again := true; again; again = backoff.Sleep(ctx, timeRetry) {
				other.Addr = c.Locate(other.ID) // the member may have moved
				answer, err := c.exchange(ctx, other, logtime.Reading{})
				if err != nil {
					continue
				}
				select {
				case arrived <- heard{i, answer}:
				case <-ctx.Done():
				}
				if !answer.Behind(state) {
					return
				}
			}
		})
	}
	latest := make(map[int]logtime.Answer)
	patience := time.NewTimer(timePatience)
	defer patience.Stop()
	for late := false; ; {
		all, behind := []logtime.Answer{c.Answer()}, false
		for _, answer := range latest {
			all, behind = append(all, answer), behind || answer.Behind(state)
		}
		if voters := len(others) + 1; len(all) > voters/2 {
			choice, known := c.Choose(state, all, voters, !behind || late)
			if known && (choice.Sure || len(all) == voters || late) {
				return all
			}
		}
		select {
		case h := <-arrived:
			latest[h.member] = h.answer
		case <-patience.C:
			late = true
		case <-ctx.Done():
			return all
		}
	}
}

// Run tells the other voters the log time while this node leads, and corrects the time of
// day by their wall clocks. A node that has just started and follows asks the leader immediately: it may
// be the next leader.
func (c Syncer) Run(ctx context.Context, group *raftgroup.Group) {
	for ctx.Err() == nil {
		changed := group.Changed()
		again := time.After(timeInterval)
		if _, err := group.LeaderTerm(); err == nil {
			c.tellAll(ctx, group.OtherVoters())
		} else if leader := group.Leader(); leader.ID != "" && c.Reading().Term == 0 {
			asking, cancel := context.WithTimeout(ctx, timeInterval)
			if answer, err := c.exchange(asking, leader, logtime.Reading{}); err == nil {
				c.Update(answer.Estimate)
			}
			cancel()
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-again:
		}
	}
}

// tellAll is one round of synchronize on the leader. It waits for replies for timeInterval at most.
func (c Syncer) tellAll(ctx context.Context, others []transport.Member) {
	ctx, cancel := context.WithTimeout(ctx, timeInterval)
	defer cancel()
	arrived := make(chan logtime.Answer, len(others))
	var asking sync.WaitGroup
	for _, other := range others {
		asking.Go(func() {
			if answer, err := c.exchange(ctx, other, c.Reading()); err == nil {
				arrived <- answer
			}
		})
	}
	asking.Wait()
	close(arrived)
	answers := []logtime.Answer{c.Answer()}
	for answer := range arrived {
		answers = append(answers, answer)
	}
	c.AdjustOffset(answers, len(others)+1)
}

// KeepNote saves the log time until ctx ends, so that this node knows it after a restart.
func (c *Clock) KeepNote(ctx context.Context) {
	for running := true; running; {
		c.saveNote()
		select {
		case <-ctx.Done():
			running = false
		case <-c.NoteChanged():
		case <-time.After(timeInterval):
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
