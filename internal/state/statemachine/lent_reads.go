package statemachine

import (
	"cmp"
	"context"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/core"
)

// The functions in this file read the state of a transaction, which may run on another node in this process. Only the state
// differs from that of any other read: the service is that of this machine, and the rights are those of the read's own caller.

func (m *Machine) isCommand(call quorate.Call) bool {
	op, known := bridge.Lookup(m.service, &call)
	return known && op.Writes()
}

// ReadIn is Read for valid queries that the code of a transaction makes. A query with the option Wait runs once, since
// nothing can change while the transaction waits for it.
func (m *Machine) ReadIn(tx *core.Handle, calls []quorate.Call) []quorate.Reply {
	replies := make([]quorate.Reply, len(calls))
	for i := range calls {
		call := &calls[i]
		if err := m.CheckCall(call); err != nil {
			replies[i].Err = err
			continue
		}
		op, _ := bridge.Lookup(m.service, call)
		var value quorate.Value
		err := tx.Lend(context.Background(), bridge.Service(m.service), call.Name, func(view *core.Handle) error {
			if _, err := actorOf(call).authorize(view.At(), m.Users()); err != nil {
				return err
			}
			view.At().ResultMax = callreply.ResultMax(call, false) // the limit of the transaction is for its own reply
			var err error
			value, err = bridge.Operation(op).Run(view, bridge.Raw(call).Args)
			return err
		})
		replies[i] = m.newReply(call, tx.At().RevisionBefore(), value, err)
		if quorate.CodeOf(err) == quorate.CodePanicked { // the transaction may return the error, which newReply has logged
			replies[i].Err = core.WithCause(replies[i].Err, core.ErrReported)
		}
	}
	return replies
}

// RunViewIn is RunView for a function that the code of a transaction passes. It has the time limit of that transaction.
func (m *Machine) RunViewIn(ctx context.Context, tx *core.Handle, actor Actor, fn func(*quorate.View) error) error {
	return tx.Lend(ctx, bridge.Service(m.service), viewName, func(view *core.Handle) (err error) {
		defer func() { err = cmp.Or(err, view.End(), core.ViewEnded(ctx)) }()
		if _, err := actor.authorize(view.At(), m.Users()); err != nil {
			return err
		}
		if actor.Revision != nil {
			*actor.Revision = tx.At().RevisionBefore()
		}
		return callView(bridge.View(view), fn)
	})
}
