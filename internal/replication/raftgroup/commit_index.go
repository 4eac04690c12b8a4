package raftgroup

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

// This file gives the commit index to readers and to followers.
//
// A linearizable read takes the leader's commit index, has a majority confirm the leader (package readindex), and waits
// until its own node has applied that index. Commit, Committed and WaitApplied serve such reads.
//
// hashicorp/raft tells a follower of a commit only with the next append, which on an idle leader comes 50 ms or more later.
// Reads and watches on the follower would wait that long. So the leader also announces each commit in a short notice. The
// follower keeps the announced index as a "hint", and passes it to raft once it has the entries.
//
// Invariants:
//
//   - No commit index leaves this node before its own log is durable up to that index. raft's commit index can be higher,
//     because raft counts a leader whose sync has not ended (async_append.go).
//   - A hint commits only entries that match the leader's log, because raft checks it like any other append.
//   - A hint may be lost or overtaken. That only delays the follower until the next append.
//
// Any goroutine may call the methods of Group. raft's state machine goroutine announces commits, and the goroutine that reads
// the leader's connection receives them. The only state is raftTransport.commitHint, which is atomic.

// Commit is a commit index that a leader knows in its term. The entry at Index is of that term.
type Commit struct{ Term, Index uint64 }

// Committed returns the commit index that this node knows, as far as the log is durable here. It
// implements readindex.Quorum.
func (g *Group) Committed() uint64 {
	if i := g.current.Load(); i != nil {
		return g.config.WAL.Durable(i.raft.CommitIndex())
	}
	return 0
}

// DurableTerm returns the term on the disk of this node. raft stores a term before it acts in it, so this node has granted no
// vote and accepted no entry in a later term. A follower sends the term with its read, as its confirmation of the leader.
func (g *Group) DurableTerm() uint64 { return g.stable.term.Load() }

// Commit returns the commit index of this node, if it leads and is ready to serve. It is ready once it has committed and
// applied a no-op entry in its term, so the index covers all writes that earlier leaders have acknowledged.
func (g *Group) Commit() (Commit, error) {
	term, err := g.LeaderTerm()
	if err != nil {
		return Commit{}, err
	}
	commit := Commit{Term: term, Index: g.Committed()}
	// The no-op entry and all later entries of this leader have its term, so the entry at the commit index has that term too.
	// But if this node was deposed after the first check, the index may be a successor's, and name an entry of a later term.
	termAfter, err := g.LeaderTerm()
	if err != nil || termAfter != term {
		return Commit{}, quorate.Errorf(quorate.CodeUnavailable, "the leader changed during the request")
	}
	return commit, nil
}

// WaitApplied returns nil once this node has applied the log up to an index that Committed returned while it was a leader
// ready to serve. It implements readindex.Quorum.
func (g *Group) WaitApplied(ctx context.Context, index uint64) error {
	if index <= g.noOpIndex.Load() {
		return nil
	}
	// raft does not pass every type of entry to the state machine, so applied skips some indexes. But the entries of a term
	// after its no-op entry are commands and configurations, and each of them advances applied.
	if err := g.applied.Wait(ctx, index); err != nil {
		return quorate.Errorf(quorate.CodeUnavailable, "the leader did not apply its committed entries in time")
	}
	return nil
}

// announceCommit tells the followers that an entry is committed. Every node calls it before it applies entries, but only the
// leader of the entry's term sends a notice. The entry must be durable here. The notice gets no answer, and goes only to the
// followers that keep up, which are those with a pipeline. Its first byte is the version of the format:
//
//	notice  u8 1 | term u64 | index u64
func (t *raftTransport) announceCommit(commit Commit) {
	if t.hasSteppedDown(commit.Term) {
		return
	}
	notice := wire.Encode(16).U64(commit.Term).U64(commit.Index).Body
	for p := range t.pipelines.Range {
		t.config.RPC.transport.Notify(p.(*pipeline).to, transport.Log, transport.MethodCommit, notice)
	}
}

// handleCommit receives the notice of announceCommit. It must not block.
func (r *RPC) handleCommit(from transport.Member, body []byte) {
	d := wire.Decode(body)
	commit := Commit{Term: d.U64(), Index: d.U64()}
	t := r.raft.Load()
	if t == nil || d.End() != nil {
		return
	}
	// A notice follows an append of the same leader, so this node already has its term. A notice with any other term is late
	// or damaged. It is dropped, because raft would adopt a later term from the hint.
	if commit.Term != t.stable.term.Load() {
		return
	}
	if err := t.checkLeader(commit.Term); err != nil {
		return
	}
	t.addCommitHint(&commitHint{from, commit})
}

// AdvanceCommit passes a commit index to raft on a follower, as soon as the entries have arrived. A reader calls it with the
// index that the leader has returned for its read. The leader's own notice of that commit may be late or lost.
func (g *Group) AdvanceCommit(leader transport.Member, commit Commit) {
	if i := g.current.Load(); i != nil {
		i.transport.addCommitHint(&commitHint{leader, commit})
	}
}

// commitHint is a commit index that a leader has sent outside of raft.
type commitHint struct {
	from transport.Member
	Commit
}

// isAfter reports whether a commit is newer than another commit.
func (c Commit) isAfter(other Commit) bool {
	return c.Term > other.Term || (c.Term == other.Term && c.Index > other.Index)
}

// addCommitHint keeps a hint unless a newer hint is waiting. Of two concurrent calls the older hint may win, which is harmless.
func (t *raftTransport) addCommitHint(hint *commitHint) {
	waiting := t.commitHint.Load()
	if waiting == nil || hint.isAfter(waiting.Commit) {
		t.commitHint.Store(hint)
	}
	t.applyCommitHint()
}

// applyCommitHint passes the waiting hint to raft, if the entries have arrived and raft does not know yet that they are
// committed. It is called after each new hint and after each append, and does not block.
//
// raft has no method that sets the commit index. So it receives an append that its leader could have sent: an append without
// entries whose previous entry is the committed entry. That is safe even if this log has another leader's entry at that index.
// raft compares the term of the previous entry with its own log, and advances the commit index only if they agree (raft.go:
// appendEntries). Equal terms at one index imply equal logs up to that index.
func (t *raftTransport) applyCommitHint() {
	hint := t.commitHint.Load()
	state := t.raft.Load()
	if hint == nil || state == nil {
		return
	}
	if (*state).CommitIndex() >= hint.Index {
		return
	}
	if (*state).LastIndex() < hint.Index {
		return // the hint waits for the append that brings the entry
	}
	taken := t.commitHint.CompareAndSwap(hint, nil)
	if !taken {
		return // another goroutine passes on this hint or its replacement
	}
	req := &raft.AppendEntriesRequest{
		RPCHeader: headerOf(hint.from), Term: hint.Term,
		PrevLogEntry: hint.Index, PrevLogTerm: hint.Term, LeaderCommitIndex: hint.Index,
	}
	request := raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)} // the response is ignored
	select {
	case t.consumer <- request:
	default: // raft's main goroutine is busy
		t.start(func() { t.inject(request) })
	}
}
