package replica

import (
	"context"
	"sync/atomic"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/types/args"
)

// server answers the calls, transactions and reads that other nodes send to their leader. It forwards and retries nothing.
// The handlers are in the files of their features.
//
// A handler runs on the goroutine that reads its connection, and must not block. For anything that waits, it starts a
// goroutine with calls.Run, so that a closing replica waits for the answer.
type server struct {
	service  *quorate.Service
	machine  *statemachine.Machine
	counters counters
	shapes   *forwardedShapes
	scripts  core.ScriptCache // may be nil
	// These are the fields and methods of the Replica with the same names.
	calls             *inflight.Calls
	decoded           *args.Budget
	closing, retries  context.Context
	running           func() (*running, error)
	withCachedReplies func(context.Context, []quorate.Call, []quorate.Reply) []quorate.Reply

	// forwardedWaits has a context.CancelFunc for each forwardedWait on this node.
	forwardedWaits syncmap.Map
	// transactionBytes is the size of the transactions of other nodes that wait here.
	transactionBytes atomic.Int64
}

func (s *server) register(port *transport.Transport) {
	port.Handle(transport.Calls, transport.MethodExecuteShaped, s.serveExecuteShaped)
	port.Handle(transport.Calls, transport.MethodUpdate, s.serveUpdate)
	port.Handle(transport.Calls, transport.MethodUpdateOnce, s.serveUpdateOnce)
	port.Handle(transport.Calls, transport.MethodWait, s.serveWait)
	port.Handle(transport.Calls, transport.MethodExecuteTraced, s.serveExecuteShaped)
	port.Handle(transport.Calls, transport.MethodExecuteScripts, s.serveExecuteScripts)
	port.Handle(transport.Calls, transport.MethodWaitTraced, s.serveWait)
	port.Handle(transport.Calls, transport.MethodWithdraw, s.serveWithdraw)
	port.Handle(transport.Calls, transport.MethodSettle, s.serveSettle)
	port.Handle(transport.Calls, transport.MethodKnowsCall, s.serveKnowsCall)
	port.Handle(transport.Control, transport.MethodReadIndexInTerm, s.serveReadIndexInTerm)
}
