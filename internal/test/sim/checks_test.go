package sim_test

import (
	"context"
	"fmt"
	"sort"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
)

// canceled returns a context that has ended.
func canceled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// status returns the node's own view, without asking others.
func (l *process) status() node.Status { return l.node.Status(canceled()) }

// replySeen records the revision of a reply and returns the highest one before it.
func (w *simulation) replySeen(index uint64) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.newestRevision
	if index > before {
		w.newestRevision = index
		w.newestReplies = append(w.newestReplies, newestReply{w.now(), index})
	}
	return before
}

// newestReply is a reply that was newer than all before it.
type newestReply struct {
	at    time.Duration
	index uint64
}

// newestBefore returns the highest revision of all replies that arrived before a moment.
func (w *simulation) newestBefore(at time.Duration) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := sort.Search(len(w.newestReplies), func(i int) bool { return w.newestReplies[i].at >= at })
	if n == 0 {
		return 0
	}
	return w.newestReplies[n-1].index
}

// currentJournal returns the journal of the machine.
func (p *machine) currentJournal() *journal { return p.currentState().journal }

// sampleInterval is how often the status of all nodes is checked.
const sampleInterval = 20 * time.Millisecond

// sampleStep returns the time between two samples. Product plans are longer than core plans, and have wider bounds.
func (p plan) sampleStep() time.Duration {
	if p.Product != nil {
		return 10 * sampleInterval
	}
	return sampleInterval
}

// sampleNodes checks the status of all nodes until quit ends.
func (w *simulation) sampleNodes(quit context.Context) {
	observe := w.newObserver()
	for quit.Err() == nil {
		interval := w.plan.sampleStep()
		if w.plan.IdlePeriods != nil || w.resting.Load() {
			interval = time.Second // most of the time nothing happens
		}
		sleep(quit, interval)
		// All other goroutines are idle, so nothing changes between two samples of one node.
		synctest.Wait()
		statuses := make(map[*process]node.Status)
		for _, p := range w.machines {
			if l := p.running(); l != nil {
				statuses[l] = l.status()
				w.sample(p, l, statuses[l])
			}
		}
		if w.plan.IdlePeriods != nil {
			continue
		}
		w.timeline.noteCommits(w.now(), statuses)
		if w.plan.Product != nil {
			observe(statuses)
		} else if w.faultsDone.Err() == nil {
			w.checkLiveness(statuses)
		}
		if w.faultsDone.Err() == nil {
			w.timeline.noteSteadiness(w.now(), &stateOf[liveness](w).period, statuses)
		}
	}
}

// sample checks the status of one node.
func (w *simulation) sample(p *machine, l *process, s node.Status) {
	w.checkAlarms(l, s.Integrity)
	if w.restored.Load() {
		return
	}
	w.stats.countSample()
	w.checkCluster(p, s.Cluster)
	w.checkLevel(l, s)
	w.recordStatus(p, s)
}

// recordStatus records the leader, the state and the committed entries that a node reports. They must agree with the
// reports of all other nodes.
func (w *simulation) recordStatus(p *machine, s node.Status) {
	w.mu.Lock()
	led, known := w.leaders[s.Term]
	if !known && s.Role == node.Leader {
		w.leaders[s.Term] = s.ID
		w.noteLeaderChange()
	}
	if s.Role == node.Leader {
		w.noteLeading(s)
	}
	revision, reached := w.revisions[s.AppliedIndex]
	hash, seen := w.hashes[s.Revision]
	w.revisions[s.AppliedIndex], w.hashes[s.Revision] = s.Revision, s.StateHash
	w.mu.Unlock()
	if s.Role == node.Leader && known && led != s.ID {
		w.fail("one-leader", "in term %d both %s and n%d (%s) lead", s.Term, led, p.index, s.ID)
	}
	if reached && revision != s.Revision || seen && hash != s.StateHash {
		w.fail("state", "n%d at index %d has revision %d and state %s; other nodes had revision %d there, and state %s at that revision",
			p.index, s.AppliedIndex, s.Revision, s.StateHash, revision, hash)
	}
	p.mu.Lock()
	checked := p.checked
	p.mu.Unlock()
	p.compareCommitted(checked, s.CommitIndex)
}

// checkCluster checks that a node is in the first cluster that was seen. An empty id means none
// yet.
func (w *simulation) checkCluster(p *machine, cluster string) {
	if cluster == "" {
		return
	}
	w.mu.Lock()
	if w.cluster == "" {
		w.cluster = cluster
	}
	first := w.cluster
	w.mu.Unlock()
	if cluster != first {
		w.fail("one-cluster", "n%d is in the cluster %s, and the first was %s", p.index, cluster, first)
	}
}

// compareCommitted compares journal entries that the node reports as committed with those of all
// other nodes.
func (p *machine) compareCommitted(checked, commit uint64) {
	j := p.currentJournal()
	first, last := j.bounds()
	for i := max(checked+1, first); i <= min(commit, last); i++ {
		r, found, _ := j.at(i)
		if !found {
			continue
		}
		p.sim.mu.Lock()
		was, known := p.sim.committed[i]
		if !known {
			p.sim.committed[i] = r
		}
		p.sim.mu.Unlock()
		if known && !was.same(r) {
			p.sim.fail("log", "n%d reports %v as committed, and another node %v", p.index, r, was)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.checked = max(p.checked, min(commit, last))
}

// recoverMax is how long a cluster may take to serve again and to converge once all faults are
// over.
const recoverMax = 10 * time.Second

// checkRecovery ends all faults and checks that the cluster accepts writes through every node.
func (w *simulation) checkRecovery() {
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
		for w.ctx.Err() == nil && !p.isOut() && !w.acceptsWrites(p) {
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
	w.checkReleases()
}

// acceptsWrites reports whether a write through a machine is acknowledged.
func (w *simulation) acceptsWrites(p *machine) bool {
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
func (w *simulation) checkReads() {
	if len(w.survivors()) < 2 || w.plan.CallTimeout < commandTimeMax || w.plan.IdlePeriods != nil || w.plan.Ailing {
		return
	}
	w.sleep(leaseMax + commandTimeMax) // afterwards no key expires, which would add an entry
	leader := w.leader()
	if leader < 0 {
		return
	}
	end := w.now() + commandTimeMax
	if !w.proposeAfterOthersLed(w.ctx, w.machines[leader], commandTimeMax, source(w.plan.Seed, "reads")) || end-w.now() < time.Second {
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

// statuses describes the state of every node.
func (w *simulation) statuses() (lines []string) {
	for _, p := range w.machines {
		l := p.running()
		if l == nil {
			lines = append(lines, fmt.Sprintf("n%d is down (%s)", p.index, p.out))
			continue
		}
		s := l.status()
		lines = append(lines, fmt.Sprintf("n%d %s of term %d, applied %d %s, commit %d, log %d..%d, snapshot %d",
			p.index, s.Role, s.Term, s.AppliedIndex, s.StateHash, s.CommitIndex, s.FirstIndex, s.LastIndex, s.SnapshotIndex))
	}
	return lines
}

// checkConvergence checks that all nodes reach the same state when no client calls.
func (w *simulation) checkConvergence() {
	began := w.now()
	for w.ctx.Err() == nil && !w.converged() {
		if limit := recoverMax + w.slack(); w.now()-began > limit {
			w.fail("progress", "%v after the last call the nodes differ: %q", limit, w.statuses())
			return
		}
		w.sleep(20 * time.Millisecond)
	}
	for !w.compareContents() {
		if w.now()-began > 2*(recoverMax+w.slack()) {
			w.fail("progress", "the nodes are never at the same index: %q", w.statuses())
		}
		w.sleep(7 * time.Millisecond)
	}
}

// compareContents checks that all nodes have the same content. It returns false if a session of a product plan has
// written meanwhile.
func (w *simulation) compareContents() (done bool) {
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
func (w *simulation) converged() bool {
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
