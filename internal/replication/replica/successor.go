package replica

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/transport"
)

// This file finds a new leader for a command that the present leader does not know.
//
// During a rolling upgrade of the service, a follower with the newer release may forward an operation or an argument
// that the leader's release lacks. The leader refuses the call, and the follower retries it. Meanwhile the leader asks
// the voters whether they know the call, and suggests those that do to the raft group, which decides on a leadership
// transfer. Nothing here affects safety: at worst the call fails as not applied.
//
// A query never moves the leadership (newer_queries.go). The leader cannot tell whether an unknown operation is a query, so
// the voter decides.
//
// Each voter is asked about the same operations by at most one goroutine at a time, and at most once in askAgainAfter, however
// many calls are refused. router.askedVoters enforces that.
//
// The request of MethodKnowsCall is entry.AppendCalls of one call, which is not executed. The reply is empty if the member's
// release of the service knows the operation and all its arguments, and the call has a command. Otherwise it is an error. The
// request also tells the member that the leader does not know the call.

// askAgainAfter is the pause between two such requests to a voter. It is shorter than the time for which a suggestion counts.
const askAgainAfter = 500 * time.Millisecond

// question is what a voter is asked. With the operations in it, frequent queries cannot take the turn of a command, even if both
// come in a TXN.
type question struct {
	voter transport.NodeID
	// operations are those of the call that may be commands, as far as the leader knows.
	operations string
}

// suggestSuccessor suggests the voters that know a forwarded call which this leader does not know. It returns immediately.
//
// A standby or an observer cannot lead, so for its calls all voters are asked. A wrong guess would cost an election and double the cooldown.
// A sender that votes is asked too, although it knows the call: the handover may overtake the refusal, and a successor that has
// not learned which operation is new would hand back for a migration while that operation is in use.
func (r *router) suggestSuccessor(sender transport.NodeID, call quorate.Call) {
	commands := bridge.Service(r.service).PossibleCommands(call.Name, bridge.Call(&call))
	if !r.group.IsLeader() || len(commands) == 0 {
		return
	}
	senderVotes := slices.Contains(r.group.Voters(), string(sender))
	encode := sync.OnceValue(func() []byte { return entry.AppendCalls(nil, []quorate.Call{call}) })
	for _, voter := range r.group.OtherVoters() {
		if senderVotes && voter.ID != sender {
			continue
		}
		q := question{voter.ID, strings.Join(commands, " ")}
		_, asked := r.askedVoters.LoadOrStore(q, true)
		if asked {
			continue
		}
		request := encode()
		r.calls.RunUntilClosing(func(ctx context.Context) {
			defer r.askedVoters.Delete(q)
			if voterKnowsCall(ctx, r.port, voter, request) {
				r.group.Suggest(leaderpolicy.ReasonUnknownOperation, voter.ID)
			}
			backoff.Sleep(ctx, askAgainAfter)
		})
	}
}

// voterKnowsCall reports whether a voter knows a call. The transport ends the request if the voter is silent.
func voterKnowsCall(ctx context.Context, port *transport.Transport, voter transport.Member, request []byte) bool {
	_, err := port.Call(ctx, voter, transport.Calls, transport.MethodKnowsCall, request)
	return err == nil
}

func (s *server) serveKnowsCall(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	calls, _, err := entry.ReadCalls(body)
	if err == nil && (len(calls) != 1 || !knowsCall(s.service, &calls[0])) {
		err = errors.New("this release of the service does not know the call")
	}
	if err == nil && bridge.OnlyReads(s.service, &calls[0]) {
		err = errors.New("the call is a query, which needs no other leader")
	}
	if run, notRunning := s.running(); err == nil && notRunning == nil {
		run.transfers.noteNewer(&calls[0])
	}
	reply(nil, err)
}

// knowsCall reports whether a service has the operation of a call, and all its arguments.
func knowsCall(service *quorate.Service, call *quorate.Call) bool {
	op, ok := bridge.Lookup(service, call)
	if sent := bridge.Raw(call).Shapes; sent != nil && sent.Digest() == bridge.Service(service).CallShapes().Digest() {
		return ok // the sender has the same types, so there is no need to decode the arguments
	}
	return ok && !bridge.Operation(op).Signature().Newer(bridge.Raw(call).Args)
}
