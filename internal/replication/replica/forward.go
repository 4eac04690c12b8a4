package replica

import (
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

// This file forwards calls from a follower to the leader. The methods of router are the follower's side, and the
// methods of server are the leader's side.
//
// The hard case is a request that gets no reply, because the leader may have committed its commands or not. A query
// can simply be sent again. So can a command with an id, because the replicated state caches the first reply to each
// id. Other commands are bound to the leader's term and get a tag: a number under which the leader records the reply in
// the log entry. The follower then finds the outcome in its own log (lost.go).
//
// Invariants:
//
//   - Without an answer from the leader, a command is reported as "not applied" only if its request surely never left
//     this node, or if the log proves it. Otherwise its outcome is unknown.
//   - This file sends a request again only if the leader has answered that it executed nothing.
//   - A node never forwards the calls that it has received from another node.
//   - The replies to one request fit one message. The leader rolls back a command whose result would not fit.
//
// Goroutines: the follower's side runs on the goroutine of the caller. On the leader, serveCalls runs on the goroutine
// that reads the connection, so it starts a goroutine for each request. Requests share no state in this file.
//
// A request of MethodExecuteShaped or MethodExecuteTraced has a header (forward_shapes.go), and then:
//
//	┌───────────────────┬─────────┬───────────────────────┬────────────────────┐
//	│ milliseconds left │ term    │ tag of the first call │ calls              │
//	│ uvarint           │ uvarint │ u64, little-endian    │ entry.AppendTraced │
//	└───────────────────┴─────────┴───────────────────────┴────────────────────┘
//
// The term and the tag are 0 if any leader may execute the calls. The reply is entry.AppendReplies. The header names the
// shapes of the calls: a description of the Go types with which the arguments were encoded, which can differ between
// releases.

const (
	// forwardedBytesMax bounds the replies to the calls of one request. It is less than a message between nodes holds.
	forwardedBytesMax = 24 << 20
	// droppedBytesMax bounds the error that replaces a reply which does not fit: a code, a sentence and a revision.
	droppedBytesMax = 128
)

// This fails to compile unless the errors fit even if they replace all replies.
const _ = uint(forwardedBytesMax - entry.CallsMax*droppedBytesMax)

// forward sends calls to the leader and returns their replies. It may send and answer only the first calls.
//
// It stops waiting once there may be another leader, because a leader that is paused or cut off would keep the calls
// until their deadline. changed is closed at the next change of leader.
func (r *router) forward(ctx context.Context, leader transport.Member, calls []quorate.Call, changed <-chan struct{}) (replies []quorate.Reply) {
	for i := range calls {
		// The budget is the space that is left in the message to the client. The leader does not know it, and may
		// return up to forwardedBytesMax. With less space, a committed command could lose its reply.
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
	// A second attempt could apply a command twice, so a lost reply must be found in the log.
	sent := r.tagCalls(calls)
	replies = r.send(ctx, leader, calls, sent)
	if slices.ContainsFunc(replies, retry.Lost) {
		r.findLost(ctx, sent, calls, replies)
	}
	return replies
}

// repeatable reports whether all calls may be sent again after their replies were lost: each is a query or has an id.
func (r *router) repeatable(calls []quorate.Call) bool {
	for i := range calls {
		if !r.policy.Repeatable(&calls[i]) {
			return false
		}
	}
	return true
}

// requestBytesUsual is the initial capacity of a request. It is enough for one small call.
const requestBytesUsual = 192

// send sends one request to the leader, and returns the replies. A request names one set of shapes, so it takes only
// the first calls that have the same shapes.
func (r *router) send(ctx context.Context, leader transport.Member, calls []quorate.Call, sent sentCalls) []quorate.Reply {
	calls, shapes := r.shapes.leading(calls)
	timeLeft, err := appendTimeLeft(ctx)
	if err != nil {
		return refuse(len(calls), err)
	}
	began := time.Now()
	answer, err := r.postCalls(ctx, forwardRequest{leader, shapes, timeLeft, sent}, calls)
	return r.readReplies(calls, answer, r.withLeaderProbe(ctx, leader, &calls[0], began, err))
}

// forwardRequest is what a request has besides its calls.
type forwardRequest struct {
	leader   transport.Member
	shapes   *shape.Calls
	timeLeft []byte
	sent     sentCalls
}

// post encodes and sends a request, and returns the answer of the leader. scripts may be nil: see forward_scripts.go.
func (r *router) post(ctx context.Context, request forwardRequest, calls []quorate.Call, scripts []namedScript) ([]byte, error) {
	method := transport.MethodExecuteShaped
	traced := entry.HasTrace(calls)
	if traced {
		method = transport.MethodExecuteTraced
	}
	body := appendShapesHeader(make([]byte, 0, requestBytesUsual), request.shapes)
	if scripts != nil {
		method = transport.MethodExecuteScripts
		body = appendScripts(body, scripts)
	}
	body = append(body, request.timeLeft...)
	body = request.sent.appendCalls(body, calls, traced)

	answer, err := callLeader(ctx, r.port, request.leader, transport.Calls, method, body, request.sent.stopWaiting)
	if err == nil && len(answer) == 0 {
		// The header had only a digest of the shapes. An empty answer means that the leader does not know the digest
		// and has executed nothing, so it is safe to send the calls again, with the shapes in full.
		return callLeader(ctx, r.port, request.leader, transport.Calls, method, withShapes(body, request.shapes), request.sent.stopWaiting)
	}
	return answer, err
}

// appendCalls appends the part of a request that follows the milliseconds left.
func (s sentCalls) appendCalls(dst []byte, calls []quorate.Call, traced bool) []byte {
	dst = binary.AppendUvarint(dst, s.term)
	dst = binary.LittleEndian.AppendUint64(dst, s.tag)
	return entry.AppendTraced(dst, calls, traced)
}

// readReplies turns the results of callLeader into one reply for each forwarded call.
func (r *router) readReplies(calls []quorate.Call, answer []byte, err error) []quorate.Reply {
	if err != nil {
		mayHaveArrived := !errors.Is(err, transport.ErrUnsent)
		failure := r.unansweredError(calls, mayHaveArrived, err)
		if lost, ok := err.(lostRequest); ok {
			failure = core.WithCause(failure, lost.leader) // lets the retry loop notice a call that crashes leaders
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
		call := &calls[i]
		isCommand := writes(r.service, call)
		if isCommand {
			// The state of this node may not have the write yet. A stale read on this node waits for this revision,
			// so that the caller sees its own write.
			r.reader.acknowledged.Advance(replies[i].Revision)
		}
		if budget := bridge.Raw(&calls[i]).Budget; budget != nil {
			budget.Take(packed.Memory(replies[i].Value))
		}
		if callreply.Hold(call, &replies[i]) {
			continue
		}
		// The reply exceeds the memory that its client may hold. A command has already run on the leader, so its error
		// must not say "not applied".
		if isCommand {
			replies[i] = quorate.Reply{Err: callreply.ErrReplyLost}
		} else {
			replies[i] = quorate.Reply{Err: callreply.ErrNoMemory}
		}
	}
	return replies
}

// unansweredError returns the error of forwarded calls that got no usable answer. If the request has a command and may
// have arrived, the leader may have committed it or may still do so, and the outcome is unknown.
func (r *router) unansweredError(calls []quorate.Call, mayHaveArrived bool, err error) error {
	if mayHaveArrived && anyWrites(r.service, calls) {
		return retry.Unknown(err.Error())
	}
	return quorate.Errorf(quorate.CodeUnavailable, "the leader did not answer: %v", err)
}

// appendTimeLeft returns the beginning of a request to the leader: the milliseconds until the deadline of ctx, which
// must have one. It is a duration, because the clocks of the two nodes may differ.
func appendTimeLeft(ctx context.Context) ([]byte, error) {
	deadline, _ := ctx.Deadline()
	left := time.Until(deadline)
	if left <= 0 || ctx.Err() != nil {
		return nil, quorate.Errorf(quorate.CodeUnavailable, "%s before the call could be forwarded to the leader", retry.Ended(ctx))
	}
	return binary.AppendUvarint(nil, uint64(max(left.Milliseconds(), 1))), nil
}

// readTimeLeft reads what appendTimeLeft wrote, and limits it to callTimeMax.
func readTimeLeft(body []byte) (left time.Duration, rest []byte, err error) {
	ms, size := binary.Uvarint(body)
	if size <= 0 {
		return 0, nil, errors.New("truncated request")
	}
	ms = min(ms, uint64(callTimeMax.Milliseconds()))
	return time.Duration(ms) * time.Millisecond, body[size:], nil
}

var errLeaderChanged = errors.New("the leader changed during the request")

// callLeader calls a method of the leader, and waits for the reply until ctx ends or changed is closed. The error wraps
// transport.ErrUnsent if the request surely never left this node.
func callLeader(ctx context.Context, port *transport.Transport, leader transport.Member, class transport.Class,
	method transport.Method, body []byte, changed <-chan struct{}) ([]byte, error) {
	answer, err := port.CallUntil(ctx, changed, leader, class, method, body)
	if errors.Is(err, transport.ErrStopped) && !errors.Is(err, transport.ErrUnsent) {
		err = errLeaderChanged
	}
	return answer, err
}

// serveCalls answers a request of another node from a new goroutine. If the replica is closing, it refuses each call.
func (s *server) serveCalls(from transport.Member, shapes *shape.Calls, scripts []namedScript, body []byte, reply func([]byte, error)) {
	accepted := s.calls.Run(func(ctx context.Context) {
		reply(s.executeForwarded(ctx, from, shapes, scripts, body), nil)
	})
	if !accepted {
		// The sender needs a reply for each call. From an error of the whole request it could not tell that nothing
		// was applied.
		calls, _, _ := readForwarded(body)
		reply(entry.AppendReplies(nil, refuse(max(len(calls), 1), inflight.Closing())), nil)
	}
}

// readForwarded decodes a request after its header. Each call gets the term and its own tag: the state machine refuses
// the call in any other term, and records the reply in the log entry under the tag.
func readForwarded(body []byte) (calls []quorate.Call, left time.Duration, err error) {
	left, body, err = readTimeLeft(body)
	if err != nil {
		return nil, 0, err
	}
	term, size := binary.Uvarint(body)
	if size <= 0 || len(body) < size+8 {
		return nil, 0, errors.New("truncated request")
	}
	firstTag := binary.LittleEndian.Uint64(body[size:])
	calls, rest, err := entry.ReadCalls(body[size+8:])
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d trailing bytes after the last call", len(rest))
	}
	for i := range calls {
		raw := bridge.Raw(&calls[i])
		raw.Term = term
		raw.Tag = firstTag + uint64(i)
	}
	return calls, left, err
}

// executeForwarded executes the calls of a request, and returns the encoded replies. It continues if the sender stops
// waiting, so the calls may still be committed then.
func (s *server) executeForwarded(ctx context.Context, from transport.Member, shapes *shape.Calls, scripts []namedScript, body []byte) []byte {
	began := time.Now()
	calls, left, err := readForwarded(body)
	if err == nil {
		err = restoreScripts(calls, scripts)
	}
	if err != nil {
		return entry.AppendReplies(nil, refuse(1, quorate.Errorf(quorate.CodeInternal, "read calls: %v", err)))
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	replies := s.answerForwarded(ctx, from, shapes, calls, (*router).routeForwarded)
	s.counters.calls(stats.Peer, s.counters.tallyOf(calls), calls, replies, began)
	return appendForwarded(replies, anyWrites(s.service, calls))
}

// errMessageFull refuses the calls whose replies no longer fit the message. Its code makes the follower
// forward them again.
var errMessageFull = quorate.Errorf(quorate.CodeUnavailable, "earlier replies have filled the message from the leader; try again")

// answerForwarded checks the calls of another node, passes the valid calls to route, and returns one reply for each
// call. The sender has checked the calls too, but perhaps with another release of the service.
func (s *server) answerForwarded(ctx context.Context, from transport.Member, shapes *shape.Calls, calls []quorate.Call,
	route func(*router, context.Context, []quorate.Call) []quorate.Reply) []quorate.Reply {
	run, err := s.running()
	if err != nil {
		return refuse(len(calls), notLeader())
	}
	// The state machine counts each result against the budget before it accepts the writes of the command.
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
	// The first call that this release does not know is refused with all calls after it, which must not overtake it.
	supported, errUnsupported := run.countSupported(from.ID, calls)
	if errUnsupported != nil {
		// This is deferred so that the leadership transfer does not interrupt the supported calls.
		defer run.suggestSuccessor(from.ID, calls[supported])
	}
	validated := s.machine.Guard().Validate(s.service, calls[:supported], s.decoded)
	valid, invalid := check(s.service, validated, s.decoded, nil)
	defer dropDecoded(valid)
	replies := invalid.Merge(route(run.router, ctx, valid))
	replies = append(replies, refuse(len(calls)-supported, errUnsupported)...)
	// A call that is refused now may be the retry of a call that an earlier leader applied.
	return dropUnneededHidden(s.service, calls, s.withCachedReplies(ctx, calls, replies))
}

// appendForwarded encodes replies in at most forwardedBytesMax. The first reply that does not fit, and all replies
// after it, are replaced by an error. That happens to the results of queries; the budget limits those of commands.
func appendForwarded(replies []quorate.Reply, hasCommands bool) []byte {
	if size := entry.RepliesSize(replies); size <= forwardedBytesMax {
		return entry.AppendReplies(make([]byte, 0, size), replies)
	}
	fit := 0
	for size := 0; fit < len(replies); fit++ {
		size += entry.ReplySize(replies[fit])
		roomForErrors := droppedBytesMax * (len(replies) - fit)
		if size+roomForErrors > forwardedBytesMax {
			break
		}
	}
	dropped := quorate.Errorf(quorate.CodeTooLarge, "the reply is too large to be sent through another node")
	dropped.OutcomeUnknown = hasCommands // a dropped reply may belong to a command that was applied
	for i := fit; i < len(replies); i++ {
		replies[i] = quorate.Reply{Revision: replies[i].Revision, Err: dropped}
	}
	return entry.AppendReplies(nil, replies)
}
