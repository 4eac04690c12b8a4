package world

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/node"
)

// Execute sends calls through the node of a machine. sent is false if there is none; received is
// false if the node died before it could answer.
func (w *World) Execute(ctx context.Context, i int, calls []quorate.Call) (replies []quorate.Reply, sent, received bool) {
	l := w.Machines[i].Running()
	if l == nil {
		return nil, false, false
	}
	replies = l.Node.Execute(ctx, calls)
	return replies, true, !l.Ended.Load()
}

// Leader returns the index of a machine whose node considers itself the leader, or -1.
func (w *World) Leader() int {
	for _, p := range w.Machines {
		if l := p.Running(); l != nil && l.Status().Role == "leader" {
			return p.Index
		}
	}
	return -1
}

// NewerNode returns the first node with the newer release from a machine on, or nil.
func (w *World) NewerNode(from int) *Process {
	for i := range w.Machines {
		if l := w.Machines[(from+i)%len(w.Machines)].Running(); l != nil && l.Service != service.Older {
			return l
		}
	}
	return nil
}

// RetryPause is the pause of an actor after a failed call.
const RetryPause = 500 * time.Millisecond

// Insist repeats a step that must succeed because no fault is active. It reports whether the step did.
func (w *World) Insist(what string, step func() error) bool {
	for began := w.Now(); w.Ctx.Err() == nil; w.Sleep(RetryPause) {
		err := step()
		if err == nil {
			return true
		}
		if w.Now()-began > plan.RecoverMax+w.Slack() {
			w.Fail("progress", "without any fault, it is impossible to %s: %v: %q", what, err, w.Statuses())
		}
	}
	return false
}

// OnNode calls a function with the leader, or else with any running node. Its calls bypass all limits of clients.
func (w *World) OnNode(do func(n *node.Node) error) error {
	first := 0
	if leader := w.Observed().Leader; leader != nil {
		first = leader.Machine.Index
	}
	if l := w.NewerNode(first); l != nil {
		return do(l.Node)
	}
	return errors.New("no node runs")
}

// MustView reads the state while no fault is active.
func (w *World) MustView(what string, read func(view *quorate.View) error) bool {
	return w.Insist(what, func() error { return w.OnNode(func(n *node.Node) error { return n.View(w.Ctx, read) }) })
}

// MustUpdate changes the state while no fault is active. The change may be applied more than once.
func (w *World) MustUpdate(what string, change func(tx *quorate.Tx) error) bool {
	return w.Insist(what, func() error { return w.OnNode(func(n *node.Node) error { return n.Update(w.Ctx, change) }) })
}

// AwaitRecovery waits until the faults have ended and the cluster has recovered.
func (w *World) AwaitRecovery() {
	for w.Ctx.Err() == nil && !w.Recovered.Load() {
		w.Sleep(time.Second)
	}
}
