package sim_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
)

// checkReleases checks that every node with the newer release gets its new operations answered,
// even if others stay with the older release: a leader that does not know them transfers
// leadership. A standby cannot lead, so a rollout that has reached no voter continues with one voter.
func checkReleases(w *simulation) {
	began := w.now()
	for _, p := range w.survivors() {
		for w.ctx.Err() == nil && w.plan.mixed() && p.program() == service && !p.isOut() && !runsNewRelease(w, p) {
			successors := successorsFor(w, p)
			if len(successors) == 0 {
				c, _ := w.newestConfiguration()
				w.machineOf(c.voters[0]).upgrade()
				began = w.now()
			}
			waited := w.now() - began
			isDue := func(successor *machine) bool { return waited > recoverMax+passedOverFor(w, successor) }
			if waited > releaseTransferMax && slices.ContainsFunc(successors, isDue) {
				w.fail("progress", "%v after the last fault n%d gets no answer to operations of its release: %+v", waited, p.index, w.statuses())
				return
			}
			w.sleep(20 * time.Millisecond)
		}
	}
}

// successorsFor returns the machines that may get the leadership for the calls of an upgraded machine: that machine if it
// votes, and otherwise all upgraded voters.
func successorsFor(w *simulation, caller *machine) (upgraded []*machine) {
	c, _ := w.newestConfiguration()
	for _, id := range c.voters {
		p := w.machineOf(id)
		if p == caller {
			return []*machine{p}
		}
		if p.program() == service {
			upgraded = append(upgraded, p)
		}
	}
	return upgraded
}

// checkSuccessor checks that a handover for an unknown operation goes to the newer release. It gets each record that a node
// logs. Only in core plans does no machine return to the older release.
func checkSuccessor(w *simulation, r slog.Record) {
	if w.plan.Product != nil || r.Message != "handing over leadership" {
		return
	}
	attributes := make(map[string]string)
	for a := range r.Attrs {
		attributes[a.Key] = a.Value.String()
	}
	if attributes["reason"] != leaderpolicy.ReasonUnknownOperation.String() {
		return
	}
	if p := w.machineOf(attributes["member"]); p.program() != service {
		w.fail("successor", "n%d gets the leadership for an operation that it does not know either", p.index)
	}
}

// passedOverFor returns for how long a machine is not chosen as the leader, because it was replaced for being slow. It
// returns 0 if that has never happened.
func passedOverFor(w *simulation, p *machine) time.Duration {
	handovers := 0
	for _, reason := range []leaderpolicy.Reason{leaderpolicy.ReasonSlowLinks, leaderpolicy.ReasonSlowDisk, leaderpolicy.ReasonNotCommitting} {
		handovers += w.countEvents(w.now(), fmt.Sprintf("n%d: handing over leadership reason=%s", p.index, reason))
	}
	if handovers == 0 {
		return 0
	}
	const cooldownMin, doublingsMax = 30, 5 // docs/reference/health.md
	return cooldownMin * w.plan.ElectionTimeout << min(handovers-1, doublingsMax)
}

// runsNewRelease reports whether an operation of the newer release is answered through a machine.
func runsNewRelease(w *simulation, p *machine) bool {
	l := p.running()
	if l == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_, err := quorate.Do(ctx, l.node, heldCommand{Key: "missing"})
	return err == nil
}
