package sim_test

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
)

// execute sends calls through the node of a machine. sent is false if there is none; received is
// false if the node died before it could answer.
func (w *simulation) execute(ctx context.Context, i int, calls []quorate.Call) (replies []quorate.Reply, sent, received bool) {
	l := w.machines[i].running()
	if l == nil {
		return nil, false, false
	}
	replies = l.node.Execute(ctx, calls)
	return replies, true, !l.ended.Load()
}

// leader returns the index of a machine whose node considers itself the leader, or -1.
func (w *simulation) leader() int {
	for _, p := range w.machines {
		if l := p.running(); l != nil && l.status().Role == "leader" {
			return p.index
		}
	}
	return -1
}

// newerNode returns the first node with the newer release from a machine on, or nil.
func (w *simulation) newerNode(from int) *process {
	for i := range w.machines {
		if l := w.machines[(from+i)%len(w.machines)].running(); l != nil && l.service != olderService {
			return l
		}
	}
	return nil
}

// retryPause is the pause of an actor after a failed call.
const retryPause = 500 * time.Millisecond

// insist repeats a step that must succeed because no fault is active. It reports whether the step did.
func (w *simulation) insist(what string, step func() error) bool {
	for began := w.now(); w.ctx.Err() == nil; w.sleep(retryPause) {
		err := step()
		if err == nil {
			return true
		}
		if w.now()-began > recoverMax+w.slack() {
			w.fail("progress", "without any fault, it is impossible to %s: %v: %q", what, err, w.statuses())
		}
	}
	return false
}

// onNode calls a function with the leader, or else with any running node. Its calls bypass all limits of clients.
func (w *simulation) onNode(do func(n *node.Node) error) error {
	first := 0
	if leader := w.observed().leader; leader != nil {
		first = leader.machine.index
	}
	if l := w.newerNode(first); l != nil {
		return do(l.node)
	}
	return errors.New("no node runs")
}

// mustView reads the state while no fault is active.
func (w *simulation) mustView(what string, read func(view *quorate.View) error) bool {
	return w.insist(what, func() error { return w.onNode(func(n *node.Node) error { return n.View(w.ctx, read) }) })
}

// mustUpdate changes the state while no fault is active. The change may be applied more than once.
func (w *simulation) mustUpdate(what string, change func(tx *quorate.Tx) error) bool {
	return w.insist(what, func() error { return w.onNode(func(n *node.Node) error { return n.Update(w.ctx, change) }) })
}

// awaitRecovery waits until the faults have ended and the cluster has recovered.
func (w *simulation) awaitRecovery() {
	for w.ctx.Err() == nil && !w.recovered.Load() {
		w.sleep(time.Second)
	}
}
