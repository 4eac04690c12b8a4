package respapi

import (
	"errors"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
)

// QUORATE POLL is for a call of the Go client that would wait, but has no connection of its own. While its operation is
// blocked, it fails with CodeUnavailable and leaves no cached reply, so that the client can repeat it under the same id.
// A query runs together with the other frames. A command waits on the leader for a moment, and is then withdrawn.

const (
	// pollWait is how long a command waits, which delays the later frames of its connection. A busy leader begins a log
	// entry within that time.
	pollWait = 25 * time.Millisecond
	// pollsMax bounds the commands that wait at the same time for one connection.
	pollsMax = 64
)

var errStillBlocked = quorate.Errorf(quorate.CodeUnavailable, "the operation is blocked, and the call has no connection on which to wait")

// addPollFrame adds the frame of QUORATE POLL, whose arguments are those of QUORATE EXECUTE-WAITING.
func addPollFrame(c *conn, args [][]byte) {
	f, wait := c.server.readWaitingFrame(args)
	f.polls = true
	if f.waits() {
		bridge.Raw(&f.calls[0]).Wait = wait
	} else if len(f.calls) > 0 {
		bridge.Raw(&f.calls[0]).Polls = true
	}
	c.addFrame(f)
}

// waits reports whether a frame is the poll of a command, which must be the only call of its Execute.
func (f *frame) waits() bool { return f.polls && f.writes }

// hideBlocked replaces the reply to the poll of a query that is blocked.
func (f *frame) hideBlocked() {
	if !f.polls || f.writes {
		return
	}
	if _, blocked := errors.AsType[*core.Blocked](f.replies[0].Err); blocked {
		f.replies[0] = quorate.Reply{Err: errStillBlocked}
	}
}
