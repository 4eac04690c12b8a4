package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/legacy"
	"github.com/quorate/quorate/internal/replication/readindex"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/types/shape"
)

// Legacy(v0.3.0): this file talks to members that lack a method. That release lacks the methods with traces, and most of
// the file is for v0.2.0.

// Members of release v0.2.0 use MethodExecute and MethodReadIndex instead of MethodExecuteShaped and MethodReadIndexInTerm.

// leaderTerm is a leader in one term, during which its release stays the same.
type leaderTerm struct {
	leader transport.NodeID
	term   uint64
}

// legacyLeader is the last leader that did not serve a method. The zero value is none.
type legacyLeader struct{ atomic.Pointer[leaderTerm] }

func (l *legacyLeader) is(leader leaderTerm) bool {
	last := l.Load()
	return last != nil && *last == leader
}

// sendLegacy is send for a leader that serves only MethodExecute.
func (r *router) sendLegacy(ctx context.Context, leader transport.Member, calls []quorate.Call, shapes *shape.Calls, sent sentCalls) []quorate.Reply {
	left, err := appendTimeLeft(ctx)
	if err == nil {
		calls, err = r.readableByLegacy(calls, shapes)
	}
	if err != nil {
		return refuse(len(calls), err)
	}
	body := sent.appendCalls(append(make([]byte, 0, requestBytesUsual), left...), calls, false)
	began := time.Now()
	answer, err := callLeader(ctx, r.port, leader, transport.Calls, transport.MethodExecute, body, sent.stopWaiting)
	return r.readReplies(calls, answer, r.withLeaderProbe(ctx, leader, began, err))
}

// readableByLegacy returns the first calls that a leader which is told no shapes reads as they were meant. It is
// taken to have the recorded ones. If there are no such calls, it returns the error of the first.
func (r *router) readableByLegacy(calls []quorate.Call, sent *shape.Calls) ([]quorate.Call, error) {
	recorded := r.proposer.machine.RecordedCalls()
	for i := range calls {
		err := core.ShapeConflict(calls[i].Name, bridge.Raw(&calls[i]).Args, sent, shape.Untold, recorded)
		if err != nil && i == 0 {
			return calls[:1], err
		}
		if err != nil {
			return calls[:i], nil
		}
	}
	return calls, nil
}

// serveExecute serves the calls of a node that tells no shapes.
func (s *server) serveExecute(_ context.Context, from transport.Member, body []byte, reply func([]byte, error)) {
	s.serveCalls(from, shape.Untold, body, reply)
}

// serveReadIndex answers a follower of an older release, which does not name its term.
func (s *server) serveReadIndex(_ context.Context, from transport.Member, _ []byte, reply func([]byte, error)) {
	s.answerReadIndex(readindex.Witness{Member: string(from.ID)}, reply)
}

// askLegacyToHandOver answers a call that cannot wait on a leader of release v0.2.0. That leader transfers its
// leadership to a node which forwards an unknown operation, and no operation has a space in its name.
func (r *router) askLegacyToHandOver(ctx context.Context, leader transport.Member, name string, changed <-chan struct{}) quorate.Reply {
	r.send(ctx, leader, []quorate.Call{{Name: "WAIT " + name}}, sentCalls{stopWaiting: changed})
	return quorate.Reply{Err: quorate.Errorf(quorate.CodeUnavailable, "the leader runs an older release, on which calls cannot wait")}
}

// withLegacyOutcome sets the field by which programs of v0.1.0 learn the outcome of a failed Update. Package node cannot do
// that, because it must return an error of the function itself unchanged.
func withLegacyOutcome(err error) error { return legacy.WithOutcome(err) }
