package checker

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/fault"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/workload"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
)

// CheckRecovery ends all faults and checks that the cluster accepts writes through every node.
func CheckRecovery(w *world.World) {
	limit := plan.RecoverMax + w.Slack()
	if w.Plan.Members && w.Plan.Links.Stalls > 0 {
		limit *= 3 // while a lost voter is replaced, all others may be needed, and each stall ends a term
	}
	w.EndFaults()
	w.Faults.Wait()
	began := w.Now()
	for _, p := range w.Survivors() {
		p.Exclusive(p.Start)
	}
	for _, p := range w.Survivors() {
		for w.Ctx.Err() == nil && !p.IsOut() && !AcceptsWrites(w, p) {
			p.Exclusive(p.Start)
			if w.Now()-began > limit {
				w.Fail("progress", "%v after the last fault n%d accepts no writes: %+v", limit, p.Index, w.Statuses())
				return
			}
			w.Sleep(20 * time.Millisecond)
		}
	}
	w.Stats.CountRecovery(w.Now() - began)
	w.CheckMembers()
	checkReleases(w)
}

// AcceptsWrites reports whether a write through a machine is acknowledged.
func AcceptsWrites(w *world.World, p *world.Machine) bool {
	l := p.Running()
	if l == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_, err := quorate.Do(ctx, l.Node, service.Hold{Key: "sign of life", TTL: time.Second})
	return err == nil
}

// CheckReads checks that reads wait neither for a running command nor for a skipped entry. There
// are no other calls, so that entry stays the last one until the command has been executed again.
func CheckReads(w *world.World) {
	if len(w.Survivors()) < 2 || w.Plan.CallTimeout < plan.CommandTimeMax || w.Plan.IdlePeriods != nil || w.Plan.Ailing {
		return
	}
	w.Sleep(workload.LeaseMax + plan.CommandTimeMax) // afterwards no key expires, which would add an entry
	leader := w.Leader()
	if leader < 0 {
		return
	}
	end := w.Now() + plan.CommandTimeMax
	if !fault.ProposeAfterOthersLed(w.Ctx, w, w.Machines[leader], plan.CommandTimeMax, draw.Source(w.Plan.Seed, "reads")) || end-w.Now() < time.Second {
		return
	}
	w.Sleep(end - w.Now() + plan.CommandTimeMax/8)
	for _, p := range w.Survivors() {
		// One read may fail because of lost packets, or of an election that they caused, but not
		// three in a row: the command runs for longer than all of them wait.
		var replies []quorate.Reply
		for range 3 {
			ctx, cancel := context.WithTimeout(context.Background(), plan.CommandTimeMax/4)
			replies, _, _ = w.Execute(ctx, p.Index, []quorate.Call{service.MustCall(service.Held{Key: "missing"})})
			cancel()
			if w.Ctx.Err() != nil || len(replies) == 1 && replies[0].Err == nil {
				break
			}
		}
		if w.Ctx.Err() == nil && (len(replies) == 0 || replies[0].Err != nil) {
			w.Fail("progress", "during a command n%d answers a read with %+v: %+v", p.Index, replies, w.Statuses())
		}
	}
}

// CheckConvergence checks that all nodes reach the same state when no client calls.
func CheckConvergence(w *world.World) {
	began := w.Now()
	for w.Ctx.Err() == nil && !converged(w) {
		if limit := plan.RecoverMax + w.Slack(); w.Now()-began > limit {
			w.Fail("progress", "%v after the last call the nodes differ: %q", limit, w.Statuses())
			return
		}
		w.Sleep(20 * time.Millisecond)
	}
	for !compareContents(w) {
		if w.Now()-began > 2*(plan.RecoverMax+w.Slack()) {
			w.Fail("progress", "the nodes are never at the same index: %q", w.Statuses())
		}
		w.Sleep(7 * time.Millisecond)
	}
}

// compareContents checks that all nodes have the same content. It returns false if a session of a product plan has
// written meanwhile.
func compareContents(w *world.World) (done bool) {
	var hash string
	var at uint64
	for _, p := range w.Survivors() {
		l := p.Running()
		if w.Ctx.Err() != nil || l == nil {
			break
		}
		got, index, err := inner.Of(l.Node).ContentHash(context.Background())
		if err == nil && hash != "" && index != at && w.Plan.Product != nil {
			return false
		}
		if err != nil || hash != "" && got != hash {
			w.Fail("state", "n%d has content %s at index %d (%v), another node %s", p.Index, got, index, err, hash)
		}
		hash, at = got, index
	}
	return true
}

// converged reports whether all nodes have the same indexes.
func converged(w *world.World) bool {
	places := w.Survivors()
	var first node.Status
	for i, p := range places {
		l := p.Running()
		if l == nil {
			return false
		}
		s := l.Status()
		if i == 0 {
			first = s
		}
		if s.AppliedIndex != first.AppliedIndex || s.CommitIndex != first.CommitIndex || s.LastIndex != first.LastIndex {
			return false
		}
	}
	return true
}
