package sim_test

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
)

// checkRecovery ends all faults and checks that the cluster accepts writes through every node.
func checkRecovery(w *simulation) {
	limit := recoverMax + w.slack()
	if w.plan.Members && w.plan.Links.Stalls > 0 {
		limit *= 3 // while a lost voter is replaced, all others may be needed, and each stall ends a term
	}
	w.endFaults()
	w.faults.Wait()
	began := w.now()
	for _, p := range w.survivors() {
		p.exclusive(p.start)
	}
	for _, p := range w.survivors() {
		for w.ctx.Err() == nil && !p.isOut() && !acceptsWrites(w, p) {
			p.exclusive(p.start)
			if w.now()-began > limit {
				w.fail("progress", "%v after the last fault n%d accepts no writes: %+v", limit, p.index, w.statuses())
				return
			}
			w.sleep(20 * time.Millisecond)
		}
	}
	w.stats.countRecovery(w.now() - began)
	w.checkMembers()
	checkReleases(w)
}

// acceptsWrites reports whether a write through a machine is acknowledged.
func acceptsWrites(w *simulation, p *machine) bool {
	l := p.running()
	if l == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_, err := quorate.Do(ctx, l.node, hold{"sign of life", time.Second})
	return err == nil
}

// checkReads checks that reads wait neither for a running command nor for a skipped entry. There
// are no other calls, so that entry stays the last one until the command has been executed again.
func checkReads(w *simulation) {
	if len(w.survivors()) < 2 || w.plan.CallTimeout < commandTimeMax || w.plan.IdlePeriods != nil || w.plan.Ailing {
		return
	}
	w.sleep(leaseMax + commandTimeMax) // afterwards no key expires, which would add an entry
	leader := w.leader()
	if leader < 0 {
		return
	}
	end := w.now() + commandTimeMax
	if !proposeAfterOthersLed(w.ctx, w, w.machines[leader], commandTimeMax, source(w.plan.Seed, "reads")) || end-w.now() < time.Second {
		return
	}
	w.sleep(end - w.now() + commandTimeMax/8)
	for _, p := range w.survivors() {
		// One read may fail because of lost packets, or of an election that they caused, but not
		// three in a row: the command runs for longer than all of them wait.
		var replies []quorate.Reply
		for range 3 {
			ctx, cancel := context.WithTimeout(context.Background(), commandTimeMax/4)
			replies, _, _ = w.execute(ctx, p.index, []quorate.Call{mustCall(held{"missing"})})
			cancel()
			if w.ctx.Err() != nil || len(replies) == 1 && replies[0].Err == nil {
				break
			}
		}
		if w.ctx.Err() == nil && (len(replies) == 0 || replies[0].Err != nil) {
			w.fail("progress", "during a command n%d answers a read with %+v: %+v", p.index, replies, w.statuses())
		}
	}
}

// checkConvergence checks that all nodes reach the same state when no client calls.
func checkConvergence(w *simulation) {
	began := w.now()
	for w.ctx.Err() == nil && !converged(w) {
		if limit := recoverMax + w.slack(); w.now()-began > limit {
			w.fail("progress", "%v after the last call the nodes differ: %q", limit, w.statuses())
			return
		}
		w.sleep(20 * time.Millisecond)
	}
	for !compareContents(w) {
		if w.now()-began > 2*(recoverMax+w.slack()) {
			w.fail("progress", "the nodes are never at the same index: %q", w.statuses())
		}
		w.sleep(7 * time.Millisecond)
	}
}

// compareContents checks that all nodes have the same content. It returns false if a session of a product plan has
// written meanwhile.
func compareContents(w *simulation) (done bool) {
	var hash string
	var at uint64
	for _, p := range w.survivors() {
		l := p.running()
		if w.ctx.Err() != nil || l == nil {
			break
		}
		got, index, err := l.node.ContentHash(context.Background())
		if err == nil && hash != "" && index != at && w.plan.Product != nil {
			return false
		}
		if err != nil || hash != "" && got != hash {
			w.fail("state", "n%d has content %s at index %d (%v), another node %s", p.index, got, index, err, hash)
		}
		hash, at = got, index
	}
	return true
}

// converged reports whether all nodes have the same indexes.
func converged(w *simulation) bool {
	places := w.survivors()
	var first node.Status
	for i, p := range places {
		l := p.running()
		if l == nil {
			return false
		}
		s := l.status()
		if i == 0 {
			first = s
		}
		if s.AppliedIndex != first.AppliedIndex || s.CommitIndex != first.CommitIndex || s.LastIndex != first.LastIndex {
			return false
		}
	}
	return true
}
