package statemachine

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
)

// The functions in this file read the state of a transaction, which may run on another node in this process. Only the state
// differs from that of any other read: the service is that of this machine, and the rights are those of the read's own caller.

// EnclosingTx returns the transaction on the current goroutine that must answer calls, or nil. It returns an error for
// commands inside a transaction.
func (m *Machine) EnclosingTx(calls []quorate.Call) (*core.Handle, error) {
	writer := m.guard.Enclosing()
	switch {
	case writer == nil:
		return nil, nil
	case slices.ContainsFunc(calls, m.isCommand):
		return nil, usercode.ErrReentry
	case bridge.StaleMax(calls) > 0 || len(calls) == 0: // a stale read asks for an older state
		return nil, nil
	case bridge.IsWatch(m.service, calls):
		writer.WarnOfRead(calls[0].Name, "a watch follows the log")
		return nil, nil
	}
	return writer.TxForRead(calls[0].Name), nil
}

// EnclosingTxOfView is EnclosingTx for a DB.View that tolerates an age; 0 for none.
func (m *Machine) EnclosingTxOfView(staleMax time.Duration) *core.Handle {
	if staleMax > 0 {
		return nil
	}
	return m.guard.Enclosing().TxForRead(viewName)
}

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
		err := tx.Lend(context.Background(), bridge.Service(m.service), call.Name, func(view *core.Handle) (err error) {
			if _, err = actorOf(call).authorize(view.At(), m.Users()); err == nil {
				value, err = bridge.Operation(op).Run(view, bridge.Raw(call).Args)
			}
			return err
		})
		replies[i] = m.newReply(call, revisionBefore(tx), value, err)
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
			*actor.Revision = revisionBefore(tx)
		}
		return callView(bridge.View(view), fn)
	})
}

// revisionBefore returns the revision of the state on which a transaction runs. On a follower, the revision of the
// transaction itself may go to another transaction, which a watch from that revision would then miss.
func revisionBefore(tx *core.Handle) uint64 { return tx.At().Revision - 1 }
