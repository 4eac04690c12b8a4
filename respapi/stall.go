package respapi

import (
	"sync"
	"time"
)

// Many clients write a whole pipeline before they read a reply. If the server stopped reading while they take no
// replies, both would wait forever. So while a write stalls, the server reads ahead into the memory of the client.
// If that is full and the client still takes nothing, the server skips the rest of the pipeline, so that the
// client gets to read the replies: an error for each command that did not run.

const (
	// stallCheck is how often a write is checked. It has stalled if it is found twice.
	stallCheck = 250 * time.Millisecond
	// overflowAfter is how long a client whose memory is full may take no reply before its pipeline is skipped.
	overflowAfter = 5 * time.Second
	// overflowGrace is the pause in the input that ends such a pipeline.
	overflowGrace = 200 * time.Millisecond
)

var errPipelineTooLarge = errorf("pipeline exceeds this client's share of the memory; command not executed: " +
	"send shorter pipelines, or read replies while sending")

// refuseSkipped answers the calls that were skipped. The connection ends afterwards.
func (c *conn) refuseSkipped() {
	c.server.config.Log.Warn("a Redis pipeline exceeds its client's memory limit; the remaining commands are refused", "client", c.info.remote)
	c.reader.skipRest()
	refusal := ErrorReply(errPipelineTooLarge)
	_ = c.out.respond(func() { // the client may be gone
		for count := c.reader.takeSkipped(); count > 0 && !c.out.replyLost; count-- {
			c.reply(refusal)
		}
	})
}

// writeGuard checks the writes to a connection. It reads ahead while one stalls, and ends one during which the client
// neither reads nor sends for writeTimeout. A deadline could not do that: TLS cannot continue a write after one.
type writeGuard struct {
	reader *connReader

	mu sync.Mutex // guards the fields below
	// timer runs check while armed is true. It stays armed between writes, because each change costs.
	timer *time.Timer
	armed bool
	// writing is true during a write, and fresh if that has begun since the timer was set.
	writing, fresh bool
	// stall is nil unless the write has stalled.
	stall *stall
}

// stall is the state of a write that waits for the client.
type stall struct {
	// progress is when the client was last seen to read or send, by unsent and received.
	progress time.Time
	unsent   int
	received int64
	// input is nil while the reader is not available. skips is true once input is skipped.
	input *inputWatch
	skips bool
}

// begin is called before each write.
func (g *writeGuard) begin() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.writing, g.fresh = true, g.armed
	switch {
	case g.timer == nil:
		g.timer = time.AfterFunc(stallCheck, g.check)
	case !g.armed:
		g.timer.Reset(stallCheck)
	}
	g.armed = true
}

// end is called after each write.
func (g *writeGuard) end() {
	g.mu.Lock()
	s := g.stall
	g.writing, g.stall = false, nil
	g.mu.Unlock()
	if s != nil && s.input != nil {
		s.input.stop()
	}
}

func (g *writeGuard) check() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.armed = g.writing
	if !g.writing {
		return
	}
	g.timer.Reset(stallCheck)
	if g.fresh {
		g.fresh = false
		return
	}
	a, now := g.reader, time.Now()
	unsent, received := socketUnsent(a.socket), a.received()
	if g.stall == nil {
		g.stall = &stall{progress: now.Add(-stallCheck), unsent: unsent, received: received, skips: a.overflowed.Load()}
	}
	s := g.stall
	if unsent != s.unsent || received != s.received && !s.skips { // skipped input could go on forever
		s.progress, s.unsent, s.received = now, unsent, received
	}
	if waited := now.Sub(s.progress); waited >= writeTimeout {
		_ = a.net.SetWriteDeadline(now) // it fails only if the connection has ended
	} else if a.trusted.Load() {
		s.keepReading(a, waited)
	}
}

// keepReading starts an inputWatch unless one runs. After one without memory it tries again: others may have returned some.
func (s *stall) keepReading(a *connReader, waited time.Duration) {
	full := s.input != nil && s.input.full.Err() != nil
	if s.input != nil && !full || !a.mu.TryLock() {
		return
	}
	if full {
		s.input.stop()
		s.skips = waited >= overflowAfter
	}
	if s.skips {
		s.input = a.startWatch((*inputWatch).skipAll)
	} else {
		s.input = a.startWatch((*inputWatch).keepAll)
	}
}
