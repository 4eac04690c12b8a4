package sim_test

import (
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/node"
)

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

// hasFormed reports whether a node has been seen in a cluster.
func (w *simulation) hasFormed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cluster != ""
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

// synced records a durable log record of a running node.
func (p *machine) synced(d *disk, m walRecord) {
	w := p.sim
	if m.kind == recordEntry {
		previous, _, _ := p.currentJournal().at(m.index - 1)
		m.logEntry = w.meet(p, d, previous, m.logEntry)
	}
	removed, covered := p.currentJournal().apply(m, func() uint64 {
		covered, err := snapshotIndex(p.asWritten(d.mem.CrashClone(vfs.CrashCloneCfg{})))
		if err != nil {
			w.fail("durability", "the snapshot on the disk of n%d cannot be read: %v", p.index, err)
		}
		return covered
	})
	for _, r := range removed {
		w.mu.Lock()
		was, known := w.committed[r.index]
		w.mu.Unlock()
		if known && was.same(r) && r.index > covered {
			w.fail("durability", "n%d deletes the committed %v, but the snapshot on its disk covers only %d", p.index, r, covered)
		}
	}
}

// meet compares an entry with the first one that was seen with its index and term. It returns that,
// so that all share its bytes. previous is zero for the first entry on a disk.
func (w *simulation) meet(p *machine, d *disk, previous, r logEntry) logEntry {
	w.mu.Lock()
	if previous.index > 0 {
		w.previous[position{r.index, r.term}] = previous
	}
	was, known := w.entries[position{r.index, r.term}]
	if !known {
		w.entries[position{r.index, r.term}] = r
		w.entryBytes.Add(int64(len(r.data)))
		// A configuration in its place was lost. A snapshot that covers its index does not have it.
		w.configurations = slices.DeleteFunc(w.configurations, func(c configuration) bool { return c.index == r.index && c.term < r.term })
		h, _, err := entry.Read(r.data)
		for i := uint64(1); r.kind == 0 && err == nil && i <= h.Count; i++ {
			w.transactions[h.Base+i] = append(w.transactions[h.Base+i], r)
		}
	}
	w.mu.Unlock()
	if !known && r.kind == configurationKind {
		w.meetConfiguration(d, p.currentJournal(), r)
	}
	if known && !was.same(r) {
		w.fail("log", "n%d has %v, and another node %v", p.index, r, was)
	}
	if !known || !was.same(r) {
		return r
	}
	return was
}

// voted checks a durable vote: a disk grants one vote in each term.
func (p *machine) voted(v vote) {
	p.mu.Lock()
	state := p.state
	p.mu.Unlock()
	p.sim.mu.Lock()
	other := state.votes.add(v)
	p.sim.mu.Unlock()
	if other != "" {
		p.sim.fail("vote", "n%d votes in term %d for %q and for %q", p.index, v.term, other, v.candidate)
	}
}

// inspect checks the disk on which a node is about to start: everything durable must be there. It
// works on a copy of the image, which the last run has written through d.
func (p *machine) inspect(d *disk, image *vfs.MemFS) {
	copied := p.asWritten(copyOf(image))
	found, err := readLog(copied, p.sim.plan.SegmentBytes)
	if err != nil {
		p.sim.fail("restart", "the log on the disk of n%d cannot be opened: %v", p.index, err)
		return
	}
	var previous logEntry
	for i, r := range found {
		found[i] = p.sim.meet(p, d, previous, r)
		previous = found[i]
	}
	covered, err := snapshotIndex(copied)
	if err != nil {
		p.sim.fail("restart", "the snapshot on the disk of n%d cannot be read: %v", p.index, err)
		return
	}
	if lost, ok := p.currentJournal().restart(found, covered); !ok {
		p.sim.fail("durability", "n%d had synced %v, and it is not on its disk", p.index, lost)
	}
}

// entriesOf returns the entries that create a revision, and all configurations that a disk has stored so far.
func (w *simulation) entriesOf(revision uint64) ([]logEntry, []configuration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.transactions[revision], slices.Clone(w.configurations)
}

// completeCommitted adds to w.committed the entries that all nodes have truncated between two observations.
// An entry is committed if it precedes a committed one in any log. It is called after the run.
func (w *simulation) completeCommitted() {
	for _, r := range slices.Collect(maps.Values(w.committed)) {
		for {
			previous, known := w.previous[position{r.index, r.term}]
			if _, seen := w.committed[previous.index]; seen || !known {
				break
			}
			w.committed[previous.index], r = previous, previous
		}
	}
}
