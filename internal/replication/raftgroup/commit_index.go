package raftgroup

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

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

// DurableTerm returns the term on the disk of this node. The node has granted no vote and accepted no entry in a
// later one: see handleConfirm.
func (g *Group) DurableTerm() uint64 { return g.stable.term.Load() }

// Commit returns the commit index of a leader that is ready to serve.
func (g *Group) Commit() (Commit, error) {
	term, err := g.LeaderTerm()
	if err != nil {
		return Commit{}, err
	}
	commit := Commit{Term: term, Index: g.Committed()}
	// A leader appends entries of its own term, and its no-op entry is committed. So the entry at
	// the commit index is of this term too, provided that the node has led it all along.
	if now, err := g.LeaderTerm(); err != nil || now != term {
		return Commit{}, quorate.Errorf(quorate.CodeUnavailable, "the leader changed during the request")
	}
	return commit, nil
}

// WaitApplied returns nil once the state reflects the log up to an index that Committed returned
// while this node was a leader ready to serve. It implements readindex.Quorum.
func (g *Group) WaitApplied(ctx context.Context, index uint64) error {
	// The entries after the no-op entry are commands and configurations, and each of them advances
	// applied.
	if index <= g.noOpIndex.Load() || g.applied.Wait(ctx, index) == nil {
		return nil
	}
	return quorate.Errorf(quorate.CodeUnavailable, "the leader did not apply its committed entries in time")
}

// announceCommit tells the followers that an entry is committed, if this node leads the term of that entry. Their
// clients would otherwise hear of it with the next entry, or after CommitTimeout. The entry must be durable here.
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

// handleCommit receives the notice of announceCommit. It follows an append, so this node knows its term.
func (r *RPC) handleCommit(from transport.Member, body []byte) {
	d := wire.Decode(body)
	commit := Commit{Term: d.U64(), Index: d.U64()}
	if t := r.raft.Load(); t != nil && d.End() == nil && commit.Term == t.stable.term.Load() && t.checkLeader(commit.Term) == nil {
		t.addCommitHint(&commitHint{from, commit})
	}
}

// AdvanceCommit tells raft on a follower the commit index of the leader, as soon as the entries
// have arrived. A reader needs that if the leader has not announced the commit, as up to v0.3.0.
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

func (t *raftTransport) addCommitHint(hint *commitHint) {
	known := t.commitHint.Load()
	if known == nil || known.Term < hint.Term || known.Term == hint.Term && known.Index < hint.Index {
		t.commitHint.Store(hint)
	}
	t.applyCommitHint()
}

// applyCommitHint passes the newest hint to raft, if the entries have arrived and raft does not
// know yet that they are committed. It is called whenever either may have become true.
//
// raft receives an append that its leader could have sent: one without entries that follows the
// entry at the commit index. raft handles it in order, compares the term of that entry with its own
// log, and advances the commit index only if they agree (raft.go: appendEntries).
func (t *raftTransport) applyCommitHint() {
	hint, state := t.commitHint.Load(), t.raft.Load()
	if hint == nil || state == nil {
		return
	}
	if (*state).CommitIndex() >= hint.Index || (*state).LastIndex() < hint.Index || !t.commitHint.CompareAndSwap(hint, nil) {
		return
	}
	req := &raft.AppendEntriesRequest{
		RPCHeader: headerOf(hint.from), Term: hint.Term,
		PrevLogEntry: hint.Index, PrevLogTerm: hint.Term, LeaderCommitIndex: hint.Index,
	}
	request := raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)} // the response is ignored
	select {
	case t.consumer <- request:
	default:
		t.start(func() { t.inject(request) })
	}
}
