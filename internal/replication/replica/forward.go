package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/types/packed"
	"github.com/quorate/quorate/internal/types/shape"
)

// Forwarded calls are a uvarint of the milliseconds until their deadline, their term (uvarint) and
// the tag of the first (u64), both 0 if any leader may execute them, then entry.AppendCalls, and the
// trace id for a leader that accepts no traces. The reply is entry.AppendReplies. That is MethodExecute, and forward_shapes.go has
// the form that names their shapes.

const (
	// forwardedBytesMax bounds the replies to forwarded calls, below what a frame carries.
	forwardedBytesMax = 24 << 20
	// droppedBytesMax is more than the error takes that replaces a reply which does not fit: a
	// code, a sentence and an index.
	droppedBytesMax = 128
)

// Even if no reply fits, their errors do.
const _ = uint(forwardedBytesMax - entry.CallsMax*droppedBytesMax)

// forward sends calls to the leader, or the first of them. They are not waited for once there may be another
// leader: this one may be paused. If they may not be repeated, the log then has their replies.
func (r *router) forward(ctx context.Context, leader transport.Member, calls []quorate.Call, changed <-chan struct{}) (replies []quorate.Reply) {
	for i := range calls {
		// The leader may return this much, and the message to the client must then hold it.
		if budget := bridge.Raw(&calls[i]).Budget; budget != nil && budget.Left() < forwardedBytesMax {
			return refuse(len(calls), budget.Full)
		}
	}
	defer func() {
		for i := range replies {
			r.counters.Forwarded[outcomeOf(replies[i].Err, true)].Add(1)
		}
	}()
	if r.repeatable(calls) {
		return r.send(ctx, leader, calls, sentCalls{stopWaiting: changed})
	}
	sent := r.tagCalls(calls)
	replies = r.send(ctx, leader, calls, sent)
	if slices.ContainsFunc(replies, retry.Lost) {
		r.findLost(ctx, sent, calls, replies)
	}
	return replies
}

// repeatable reports whether all calls may be sent again after their replies were lost.
func (r *router) repeatable(calls []quorate.Call) bool {
	for i := range calls {
		if !r.policy.Repeatable(&calls[i]) {
			return false
		}
	}
	return true
}

// requestBytesUsual holds a request with a small call.
const requestBytesUsual = 192

// send sends the first calls that have the same shapes to the leader, and returns its replies.
func (r *router) send(ctx context.Context, leader transport.Member, calls []quorate.Call, sent sentCalls) []quorate.Reply {
	calls, shapes := r.shapes.leading(calls)
	current := leaderTerm{leader.ID, r.group.Term.Index()}
	if r.shapes.legacy.is(current) {
		return r.sendLegacy(ctx, leader, calls, shapes, sent)
	}
	left, err := appendTimeLeft(ctx)
	if err != nil {
		return refuse(len(calls), err)
	}
	method, older := transport.MethodExecuteShaped, &r.shapes.legacy
	traced := entry.HasTrace(calls) && !r.untraced.is(current)
	if traced {
		method, older = transport.MethodExecuteTraced, &r.untraced
	}
	body := appendShapesHeader(make([]byte, 0, requestBytesUsual), shapes)
	body = sent.appendCalls(append(body, left...), calls, traced)
	began := time.Now()
	answer, err := callLeader(ctx, r.port, leader, transport.Calls, method, body, sent.stopWaiting)
	if err == nil && len(answer) == 0 {
		answer, err = callLeader(ctx, r.port, leader, transport.Calls, method, withShapes(body, shapes), sent.stopWaiting)
	}
	if err != nil && transport.IsNotServed(err, transport.Calls, method) {
		older.Store(new(current))
		return r.send(ctx, leader, calls, sent)
	}
	return r.readReplies(calls, answer, r.withLeaderProbe(ctx, leader, began, err))
}

// appendCalls appends the part of a request that follows the time until the deadline.
func (s sentCalls) appendCalls(dst []byte, calls []quorate.Call, traced bool) []byte {
	dst = binary.LittleEndian.AppendUint64(binary.AppendUvarint(dst, s.term), s.tag)
	dst = entry.AppendTraced(dst, calls, traced)
	if !traced {
		dst = append(dst, core.TraceID(calls[0].TraceParent)...)
	}
	return dst
}

// readReplies returns the replies to forwarded calls from the results of callLeader.
func (r *router) readReplies(calls []quorate.Call, answer []byte, err error) []quorate.Reply {
	if err != nil {
		failure := r.unansweredError(calls, !errors.Is(err, transport.ErrUnsent), err)
		if lost, ok := err.(lostRequest); ok {
			failure = core.WithCause(failure, lost.leader)
		}
		return refuse(len(calls), failure)
	}
	replies, err := entry.ReadReplies(answer)
	if err == nil && len(replies) != len(calls) {
		err = fmt.Errorf("received %d replies to %d calls", len(replies), len(calls))
	}
	if err != nil {
		return refuse(len(calls), r.unansweredError(calls, true, err))
	}
	for i := range replies {
		if writes(r.service, &calls[i]) {
			r.reader.acknowledged.Advance(replies[i].Revision)
		}
		if budget := bridge.Raw(&calls[i]).Budget; budget != nil {
			budget.Take(packed.Memory(replies[i].Value))
		}
		if call := &calls[i]; callreply.Hold(call, &replies[i]) {
			continue
		} else if replies[i].Err = callreply.ErrNoMemory; writes(r.service, call) {
			replies[i].Err = callreply.ErrReplyLost
		}
		replies[i] = quorate.Reply{Err: replies[i].Err}
	}
	return replies
}

// unansweredError returns the error of calls that were forwarded and not answered.
func (r *router) unansweredError(calls []quorate.Call, sent bool, err error) error {
	if sent && anyWrites(r.service, calls) {
		return retry.Unknown(err.Error())
	}
	return quorate.Errorf(quorate.CodeUnavailable, "the leader did not answer: %v", err)
}

// appendTimeLeft returns the beginning of a request to the leader: the milliseconds until the
// deadline of ctx, which has one.
func appendTimeLeft(ctx context.Context) ([]byte, error) {
	deadline, _ := ctx.Deadline()
	left := time.Until(deadline)
	if left <= 0 || ctx.Err() != nil {
		return nil, quorate.Errorf(quorate.CodeUnavailable, "%s before the call could be forwarded to the leader", retry.Ended(ctx))
	}
	return binary.AppendUvarint(nil, uint64(max(left.Milliseconds(), 1))), nil
}

// readTimeLeft reads what appendTimeLeft wrote.
func readTimeLeft(body []byte) (left time.Duration, rest []byte, err error) {
	ms, size := binary.Uvarint(body)
	if size <= 0 {
		return 0, nil, errors.New("truncated request")
	}
	return time.Duration(min(ms, uint64(callTimeMax.Milliseconds()))) * time.Millisecond, body[size:], nil
}

var errLeaderChanged = errors.New("the leader changed during the request")

// callLeader calls a method of the leader and waits for the reply, until ctx ends or changed is
// closed.
func callLeader(ctx context.Context, port *transport.Transport, leader transport.Member, class transport.Class,
	method transport.Method, body []byte, changed <-chan struct{}) ([]byte, error) {
	answer, err := port.CallUntil(ctx, changed, leader, class, method, body)
	if errors.Is(err, transport.ErrStopped) && !errors.Is(err, transport.ErrUnsent) {
		err = errLeaderChanged
	}
	return answer, err
}

// serveCalls executes calls that another node forwarded, if this node leads. It does not forward
// them again.
func (s *server) serveCalls(from transport.Member, shapes *shape.Calls, body []byte, reply func([]byte, error)) {
	if !s.calls.Run(func(ctx context.Context) { reply(s.executeForwarded(ctx, from, shapes, body), nil) }) {
		calls, _, _ := readForwarded(body)
		reply(entry.AppendReplies(nil, refuse(max(len(calls), 1), inflight.Closing())), nil)
	}
}

func readForwarded(body []byte) (calls []quorate.Call, left time.Duration, err error) {
	left, body, err = readTimeLeft(body)
	if err != nil {
		return nil, 0, err
	}
	term, size := binary.Uvarint(body)
	if size <= 0 || len(body) < size+8 {
		return nil, 0, errors.New("truncated request")
	}
	tag := binary.LittleEndian.Uint64(body[size:])
	calls, rest, err := entry.ReadCalls(body[size+8:])
	if err == nil && len(rest) > 0 && len(rest) != core.TraceIDBytes {
		err = fmt.Errorf("%d trailing bytes after the last call", len(rest))
	}
	for i := range calls {
		raw := bridge.Raw(&calls[i])
		raw.Term, raw.Tag = term, tag+uint64(i)
		calls[i].TraceParent = cmp.Or(calls[i].TraceParent, string(rest))
	}
	return calls, left, err
}

// executeForwarded executes calls as the leader and returns the encoded replies. The caller may
// give up meanwhile, but its calls are in the log.
func (s *server) executeForwarded(ctx context.Context, from transport.Member, shapes *shape.Calls, body []byte) []byte {
	began := time.Now()
	calls, left, err := readForwarded(body)
	if err != nil {
		return entry.AppendReplies(nil, refuse(1, quorate.Errorf(quorate.CodeInternal, "read calls: %v", err)))
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	replies := s.answerForwarded(ctx, from, shapes, calls, (*router).routeForwarded)
	s.counters.calls(stats.Peer, s.counters.tallyOf(calls), calls, replies, began)
	return appendForwarded(replies, anyWrites(s.service, calls))
}

// errMessageFull makes a node of any release forward the remaining calls again.
var errMessageFull = quorate.Errorf(quorate.CodeUnavailable, "earlier replies have filled the message from the leader; try again")

// answerForwarded checks the calls of another node, and passes the valid ones to route.
func (s *server) answerForwarded(ctx context.Context, from transport.Member, shapes *shape.Calls, calls []quorate.Call,
	route func(*router, context.Context, []quorate.Call) []quorate.Reply) []quorate.Reply {
	run, err := s.running()
	if err != nil {
		return refuse(len(calls), notLeader())
	}
	budget := new(core.ReplyBudget)
	budget.Init(forwardedBytesMax, len(calls), errMessageFull)
	for i := range calls {
		raw := bridge.Raw(&calls[i])
		raw.Shapes = shapes
		raw.Budget = budget
		if op, ok := bridge.Lookup(s.service, &calls[i]); ok {
			bridge.Bind(op, &calls[i]) // admission classifies a call by its operation
		}
		raw.Refusal = s.machine.CheckCall(&calls[i])
	}
	// The other node checked them, perhaps with another release of the service.
	supported, older := run.countSupported(from.ID, calls)
	if older != nil {
		// Last, so that the handover does not interrupt the calls before it.
		defer run.suggestSuccessor(from.ID, calls[supported])
	}
	valid, invalid := check(s.service, s.machine.Guard().Validate(s.service, calls[:supported]), nil)
	replies := invalid.Merge(route(run.router, ctx, valid))
	return s.withCachedReplies(ctx, calls, append(replies, refuse(len(calls)-supported, older)...))
}

// appendForwarded encodes replies. From the first reply on that does not fit, they are replaced by
// an error. That happens to queries: the results of commands have a budget.
func appendForwarded(replies []quorate.Reply, writes bool) []byte {
	if size := entry.RepliesSize(replies); size <= forwardedBytesMax {
		return entry.AppendReplies(make([]byte, 0, size), replies)
	}
	size, fit := 0, 0
	for size += entry.ReplySize(replies[0]); size+droppedBytesMax*(len(replies)-fit) <= forwardedBytesMax; fit++ {
		size += entry.ReplySize(replies[fit+1])
	}
	dropped := quorate.Errorf(quorate.CodeTooLarge, "the reply is too large to be sent through another node")
	dropped.OutcomeUnknown = writes
	for i := fit; i < len(replies); i++ {
		replies[i] = quorate.Reply{Revision: replies[i].Revision, Err: dropped}
	}
	return entry.AppendReplies(nil, replies)
}
