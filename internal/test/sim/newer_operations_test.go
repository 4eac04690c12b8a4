package sim_test

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
)

// releaseTransferMax is how long it may take until a node with the newer release leads: that reason
// may still be in a cooldown.
const releaseTransferMax = recoverMax + 10*time.Second

// checkReleases checks that every node with the newer release gets its new operations answered,
// even if others stay with the older release: a leader that does not know them transfers
// leadership.
func (w *simulation) checkReleases() {
	began := w.now()
	for _, p := range w.survivors() {
		for w.ctx.Err() == nil && w.plan.mixed() && p.program() == service && !p.isOut() && !w.runsNewRelease(p) {
			if w.now()-began > releaseTransferMax && w.now()-began > recoverMax+w.passedOverFor(p) {
				w.fail("progress", "%v after the last fault n%d gets no answer to operations of its release: %+v", w.now()-began, p.index, w.statuses())
				return
			}
			w.sleep(20 * time.Millisecond)
		}
	}
}

// passedOverFor returns for how long a machine is not chosen as the leader, because it was replaced for being slow. It
// returns 0 if that has never happened.
func (w *simulation) passedOverFor(p *machine) time.Duration {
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
func (w *simulation) runsNewRelease(p *machine) bool {
	l := p.running()
	if l == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_, err := quorate.Do(ctx, l.node, heldCommand{Key: "missing"})
	return err == nil
}
