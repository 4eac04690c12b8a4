package respapi

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/legacy"
)

// Legacy(v0.1.0): this file translates the calls and replies of the Go client of that release.

// dialect is the form of the calls and replies of QUORATE EXECUTE on a connection. The greeting of a client decides
// it, before any call is sent: a client of the first release, v0.1.0, begins each connection with a frame
// without calls, and later ones begin with QUORATE CLUSTER and never send such a frame.
type dialect uint8

const (
	undecided dialect = iota
	current
	firstRelease
)

// decide sets the dialect, unless it is set already.
func (d *dialect) decide(to dialect) {
	if *d == undecided {
		*d = to
	}
}

// legacyFrame is what a frame of the first release needs to be answered.
//
// Deprecated: clients of later releases send the current form.
type legacyFrame struct {
	// invalid has the calls that have no current form. They are not among the calls of the frame.
	invalid retry.Refused
}

// translateFrame gives the calls of a frame their current form, if the client is of the first release.
func (c *conn) translateFrame(f *frame) {
	if len(f.calls) == 0 && f.refused == nil {
		c.dialect.decide(firstRelease)
	}
	c.dialect.decide(current)
	if c.dialect != firstRelease {
		return
	}
	f.legacy = new(legacyFrame)
	valid := f.calls[:0]
	for i, call := range f.calls {
		if op, ok := bridge.Lookup(c.server.config.Service, &call); ok {
			args, err := legacy.Args(op, bridge.Raw(&call).Args)
			if err != nil {
				f.legacy.invalid.Add(i, err)
				continue
			}
			bridge.Raw(&call).Args = args
		}
		valid = append(valid, call)
	}
	f.calls = valid
}

// translateResults gives an old frame a reply for each call that the client sent, with its result in the old form.
func (s *Server) translateResults(f *frame) {
	for i := range f.replies {
		f.replies[i].Value = legacy.Result(s.config.Service, &f.calls[i], f.replies[i].Value)
	}
	f.replies = f.legacy.invalid.Merge(f.replies)
}

// replyLegacyFrame is the end of replyFrame for an old frame, whose replies are encoded in a copy.
func (c *conn) replyLegacyFrame(f *frame) int {
	size := entry.RepliesSize(f.replies)
	if f.upkeep {
		size = 0 // as in executeUntil
	}
	fits := c.replies.Grow(size)
	f.fit(fits)
	body := c.server.appendLegacyReplies(nil, f)
	c.out.appendBulk(body)
	if fits {
		c.replies.Shrink(size)
	}
	return len(body)
}

// appendLegacyReplies appends the replies of an old frame to dst. The addresses of the leader fit the 16 MiB that
// clients accept beyond frameReplyBytesMax: each has less than 256 bytes.
func (s *Server) appendLegacyReplies(dst []byte, f *frame) []byte {
	return entry.AppendLegacyReplies(dst, f.replies, func(reply quorate.Reply) string {
		return legacy.Leader(s.member.Member, reply)
	})
}
