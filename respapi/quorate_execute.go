package respapi

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/packed"
)

// frame is one QUORATE EXECUTE.
type frame struct {
	calls   []quorate.Call
	timeout time.Duration
	writes  bool
	// upkeep is true if all calls are upkeep.
	upkeep bool
	// age is the age that its reads tolerate. It is 0 for a frame that writes, because its reads
	// must see its writes.
	age time.Duration
	// polls is set for QUORATE POLL.
	polls   bool
	refused error
	muted   bool
	replies []quorate.Reply
	budget  core.ReplyBudget
}

// compatible reports whether two frames may run as one Execute. A node takes the smallest age for
// all reads of an Execute, so one exact read would make all others fail without a leader. What one
// caller tolerates must not depend on another. Upkeep runs separately, because the queue of the leader accepts or
// refuses the calls of an Execute together.
func (f *frame) compatible(other *frame) bool {
	return f.writes == other.writes && f.age == other.age && f.upkeep == other.upkeep && !f.waits() && !other.waits()
}

// frames are consecutive frames. They are from independent callers and may run in any order. So all
// compatible ones run as one Execute, at the same time as the others. Replies are sent in the order
// of the frames.
type frames struct {
	list []*frame
	// groups holds the frames with calls, grouped by compatibility.
	groups [][]*frame
	calls  int
	// batchSize is how many calls may run next; 0 at first.
	batchSize int
}

const (
	// frameCallsMax bounds the calls of an Execute if replies are small; a single frame may have
	// more. With 4 KiB each, the replies are 64 MiB.
	frameCallsMax = 16 << 10
	// frameGroupsMax bounds what runs at the same time for one client: frames that write, exact
	// reads, and reads of two ages. Most callers tolerate the same age. Upkeep may add as many.
	frameGroupsMax = 4
	// frameReplyBytesMax bounds the reply to one frame. Clients accept 64 MiB.
	frameReplyBytesMax = 48 << 20
	// droppedBytesMax is more than the size of the error that replaces a reply that does not fit.
	droppedBytesMax = 128
)

// A frame fits if all replies are dropped but that of the largest transaction.
const _ = uint(frameReplyBytesMax - (entry.CallsMax+1)*droppedBytesMax - core.ResultsBytesMax)

// errFrameFull is retried by the client, in another frame, and not by the node.
var errFrameFull = quorate.Errorf(quorate.CodeOverloaded, "earlier replies have filled the message to the client; try again")

// errNoCalls refuses a frame without calls. Only the client of v0.1.0 sends one, as its greeting. It encodes
// arguments and replies differently, so its calls would be misread.
var errNoCalls = errorf("a frame without calls is the greeting of Quorate v0.1.0, which is not supported: upgrade the client")

// fits reports whether a frame may run together with the others.
func (fs *frames) fits(f *frame) bool {
	if len(f.calls) == 0 {
		return true
	}
	groups := 0
	for _, group := range fs.groups {
		if group[0].waits() == f.waits() && (f.waits() || group[0].upkeep == f.upkeep) {
			groups++
		}
	}
	grouped := groups < frameGroupsMax || fs.group(f) >= 0
	if f.waits() {
		grouped = groups < pollsMax
	}
	return grouped && fs.calls+len(f.calls) <= max(batchSizeMin, fs.batchSize)
}

// group returns the index of the group that is compatible with f, or -1.
func (fs *frames) group(f *frame) int {
	return slices.IndexFunc(fs.groups, func(group []*frame) bool { return group[0].compatible(f) })
}

// add adds a frame after the others.
func (fs *frames) add(f *frame) {
	fs.list = append(fs.list, f)
	if len(f.calls) == 0 {
		return
	}
	fs.calls += len(f.calls)
	if i := fs.group(f); i >= 0 {
		fs.groups[i] = append(fs.groups[i], f)
		return
	}
	fs.groups = append(fs.groups, []*frame{f})
}

// addFrame adds a frame. It runs together with those that follow.
func addFrame(c *conn, args [][]byte) { c.addFrame(c.server.readFrame(args)) }

func (c *conn) addFrame(f *frame) {
	if len(f.calls) == 0 && f.refused == nil {
		// The connection ends, so that no later frame of the client runs.
		f.refused, c.closing = errNoCalls, true
	} else if c.upkeepOnly && !c.server.isUpkeep(f) {
		f = &frame{refused: errFull}
	}
	for i := range f.calls {
		bridge.Raw(&f.calls[i]).Shapes = c.shapes
		bridge.Raw(&f.calls[i]).Packed = true
		bridge.Raw(&f.calls[i]).Overtime = refuseOvertime
	}
	f.muted = c.replyMode.muted()
	if len(c.pipeline.calls) > 0 || !c.pipeline.frames.fits(f) {
		c.flush()
	}
	c.pipeline.frames.add(f)
}

// readTimeout parses a number of milliseconds.
func readTimeout(text []byte) (time.Duration, error) {
	ms, err := strconv.ParseUint(string(text), 10, 32)
	timeout := time.Duration(ms) * time.Millisecond
	if err != nil || timeout == 0 || timeout > timeoutMax {
		return 0, errorf("the timeout must be a number of milliseconds from 1 to %d", timeoutMax.Milliseconds())
	}
	return timeout, nil
}

// readFrame parses QUORATE EXECUTE <timeout-ms> <calls>.
func (s *Server) readFrame(args [][]byte) *frame {
	f := new(frame)
	if f.timeout, f.refused = readTimeout(args[2]); f.refused != nil {
		return f
	}
	calls, rest, err := entry.ReadCalls(args[3])
	switch {
	case err != nil:
		f.refused = errorf("invalid calls: %v", err)
	case len(rest) > 0:
		f.refused = errorf("%d trailing bytes after the calls", len(rest))
	default:
		f.calls = calls
	}
	f.budget.Init(frameReplyBytesMax, len(f.calls), errFrameFull)
	for i := range f.calls {
		bridge.Raw(&f.calls[i]).Budget = &f.budget
		bridge.Raw(&f.calls[i]).Remote = true
		if isNodeSession(&f.calls[i]) {
			f.calls, f.refused = nil, errorf("only nodes may use a session whose name begins with %s", session.NodePrefix)
			return f
		}
	}
	f.classify(s.config.Service)
	f.upkeep = bridge.AllUpkeep(s.config.Service, f.calls)
	return f
}

// isNodeSession reports whether a call claims to be of the session of a node. Their cached replies
// have a limit of their own, which clients must not use up.
func isNodeSession(call *quorate.Call) bool {
	return strings.HasPrefix(string(call.ID), session.NodePrefix) && bridge.Raw(call).AckedBelow > 0
}

// classify sets writes and age from the operations of the calls. An unknown operation has no effect, but with an
// id it may get the cached reply of a command. That includes the lookups of clients.
func (f *frame) classify(service *quorate.Service) {
	reads := false
	for i := range f.calls {
		call := &f.calls[i]
		op, ok := bridge.Lookup(service, call)
		switch {
		case !ok && call.ID == "":
		case !ok || op.Writes():
			f.writes, f.age = true, 0
			return
		case !reads:
			reads, f.age = true, call.StaleMax
		default:
			f.age = min(f.age, call.StaleMax)
		}
	}
}

// runFrames runs the pending frames and sends their replies.
func (c *conn) runFrames() {
	fs := &c.pipeline.frames
	c.work.Pause()
	began := time.Now()
	c.runConcurrently(fs.groups)
	took := time.Since(began) / time.Duration(len(fs.list))
	c.work.Resume()
	bytes, calls := 0, 0
	stats := c.server.commands["QUORATE"].subcommands["EXECUTE"].stats
	for _, f := range fs.list {
		stats.ran(took, f.refused != nil)
		if f.muted {
			continue
		}
		bytes, calls = bytes+c.replyFrame(f), calls+len(f.calls)
		f.replies = nil // free the memory: the next reply may be as large
	}
	*fs = frames{batchSize: nextBatchSize(fs.batchSize, calls, bytes, frameCallsMax)}
}

// runConcurrently runs groups of frames at the same time, the last one on this goroutine. A panic
// in any of them is raised again here.
func (c *conn) runConcurrently(groups [][]*frame) {
	if len(groups) == 0 {
		return
	}
	last := len(groups) - 1
	ended := make(chan any, last)
	aside := func(group []*frame) {
		defer func() { ended <- recover() }()
		c.executeFrames(group)
	}
	for _, group := range groups[:last] {
		go aside(group)
	}
	defer func() {
		var panicked any
		for range last {
			if p := <-ended; p != nil {
				panicked = p
			}
		}
		if panicked != nil {
			panic(panicked)
		}
	}()
	c.executeFrames(groups[last])
}

// executeFrames runs the calls of frames as one Execute, with the longest of their timeouts. A
// caller with a shorter one no longer waits for the reply.
func (c *conn) executeFrames(frames []*frame) {
	var count int
	var timeout time.Duration
	for _, f := range frames {
		count, timeout = count+len(f.calls), max(timeout, f.timeout)
	}
	calls := make([]quorate.Call, 0, count)
	for _, f := range frames {
		calls = append(calls, f.calls...)
	}
	ctx, cancel := context.WithTimeout(c.server.base, timeout)
	defer cancel()
	if bridge.IsWatch(c.server.config.Service, calls) {
		var release func()
		ctx, release = c.server.member.EndWaitsWith(ctx, c.server.drained)
		defer release()
	}
	if frames[0].waits() {
		defer time.AfterFunc(pollWait, cancel).Stop() // a deadline would make the last run final
	}
	replies := c.executeUntil(ctx, calls)
	for _, f := range frames {
		f.replies, replies = replies[:len(f.calls)], replies[len(f.calls):]
		f.hideBlocked()
	}
}

// replyFrame sends the replies of a frame, or why it was refused, and returns the size of the
// replies.
func (c *conn) replyFrame(f *frame) int {
	if f.refused != nil {
		c.appendReply(ErrorReply(f.refused))
		return 0
	}
	for i := range f.replies {
		if err := entry.Check(f.replies[i]); err != nil {
			e := quorate.Errorf(quorate.CodeInternal, "encode the result: %v", err)
			e.OutcomeUnknown = true
			f.replies[i] = quorate.Reply{Revision: f.replies[i].Revision, Err: e}
		}
		f.replies[i] = c.server.forClient(&f.calls[i], f.replies[i])
	}
	size := f.fit()
	c.out.appendFrame(f.replies, size)
	return size
}

// forClient returns the reply to a call of a frame without its hidden fields. If the client has asked for it, the marshalers of
// the result run first.
func (s *Server) forClient(call *quorate.Call, reply quorate.Reply) quorate.Reply {
	if bridge.Raw(call).Whole && reply.Err == nil {
		retry.ReceiveLookup(call) // the reply to a lookup is the result of its operation
		// The feed has converted the rows of a watch.
		if op, ok := bridge.Lookup(s.config.Service, call); ok && bridge.Operation(op).Watched() == nil {
			reply.Value, reply.Err = s.guard.Shown(op, call, reply.Value)
			reply.Value = packed.ShownToWire(reply.Value)
		}
	}
	return callreply.ForClient(reply)
}

// fit makes the replies of a frame fit, and returns their encoded size. Replies that do not fit are replaced by an error; their
// calls may have taken effect. Replies as small as that error are kept, such as that a call was not
// applied.
func (f *frame) fit() int {
	if size := entry.RepliesSize(f.replies); size <= frameReplyBytesMax {
		return size
	}
	lost := quorate.Errorf(quorate.CodeTooLarge, "the replies exceed the limit of %d bytes", frameReplyBytesMax)
	left := frameReplyBytesMax - droppedBytesMax*(len(f.replies)+1) // one more for the count
	lost.OutcomeUnknown = f.writes
	for i, reply := range f.replies {
		switch more := max(0, entry.ReplySize(reply)-droppedBytesMax); {
		case more <= left:
			left -= more
		default:
			f.replies[i] = quorate.Reply{Revision: reply.Revision, Err: lost}
		}
	}
	return entry.RepliesSize(f.replies)
}
