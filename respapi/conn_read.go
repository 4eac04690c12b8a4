package respapi

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/share"
)

// connReader reads a connection and sets its read deadlines: none for an idle client unless
// Config.IdleTimeout is set, and arrivalTimeout for a call that has begun to arrive.
//
// After idleGrace a connection gives up its buffers and waits for a single byte. A busy one never
// does that, and needs one system call per read.
type connReader struct {
	// socket is net below TLS.
	net, socket net.Conn
	reader      *resp.Reader
	idleTimeout time.Duration

	// partial is true while a call is arriving.
	partial atomic.Bool
	// deadline is the current read deadline.
	deadline time.Time
	// early is input that reader has not got yet: the byte in first, which ended the idle time, or what arrived
	// while a command was blocked. earlyHeld is how much of memory it takes.
	early     []byte
	first     [1]byte
	earlyHeld int
	memory    *share.Account
}

// Read implements io.Reader for reader.
func (a *connReader) Read(p []byte) (int, error) {
	if len(a.early) > 0 {
		n := copy(p, a.early)
		a.early = a.early[n:]
		if len(a.early) == 0 {
			a.releaseEarly()
		}
		return n, nil
	}
	a.updateDeadline(time.Now())
	return a.net.Read(p)
}

// updateDeadline sets the deadline of the next read. Each change costs, so that of an idle client
// changes only when half of it has passed.
func (a *connReader) updateDeadline(now time.Time) {
	partial := !a.reader.Idle()
	began := partial && !a.partial.Load()
	a.partial.Store(partial)
	left := a.deadline.Sub(now)
	switch {
	case began:
		a.setDeadline(now.Add(arrivalTimeout))
	case !partial && (left < idleGrace/2 || left > idleGrace):
		a.setDeadline(now.Add(idleGrace))
	}
}

func (a *connReader) setDeadline(deadline time.Time) {
	a.deadline = deadline
	_ = a.net.SetReadDeadline(deadline) // if it fails, so does the read
}

// next waits for calls. After an error the connection ends.
func (a *connReader) next() ([]resp.Call, error) {
	for {
		calls, err := a.reader.Read()
		if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) {
			return calls, err
		}
		if !a.reader.Idle() {
			return nil, fmt.Errorf("a call did not arrive within %v: %w", arrivalTimeout, err)
		}
		a.reader.Shrink()
		if err := a.waitIdle(); err != nil {
			return nil, err
		}
	}
}

// waitIdle waits for one byte without a buffer.
func (a *connReader) waitIdle() error {
	var deadline time.Time
	if a.idleTimeout > 0 {
		deadline = time.Now().Add(a.idleTimeout)
	}
	a.setDeadline(deadline)
	n, err := a.net.Read(a.first[:])
	if n > 0 {
		a.early = a.first[:]
		return nil // the next read returns err again
	}
	return err
}
