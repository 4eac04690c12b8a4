package raftgroup

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
)

// A new leader has every committed entry in its log, but does not know which entries are committed, and may not have applied
// them. So it cannot serve yet: a read could miss an acknowledged write, and a write would be executed on an old state. This
// file makes it ready, by committing a no-op entry (section 8 of the Raft paper). hashicorp/raft commits an empty entry too, but
// does not pass it to the state machine, so nothing shows when the entries before it have been applied.
//
// The invariant is that Group.noOpTerm is a term only after this node has applied its no-op entry of that term, and
// Config.PrepareTerm has succeeded. The state then has every write of earlier terms, and nothing that an earlier leader has
// proposed can take effect any more. LeaderTerm compares noOpTerm with the current term.
//
// The goroutine of noOpLoop is the only writer of noOpTerm and noOpIndex.

// noOpLoop makes this node ready in each term that it leads, until the group closes. It checks at each change of leadership,
// and regularly, so that a failed attempt is repeated.
func (g *Group) noOpLoop() {
	for g.ctx.Err() == nil {
		changed := g.Changed()
		i := g.current.Load()
		if i != nil && g.commitNoOp(i) {
			g.notifyChanged()
		}
		select {
		case <-changed:
		case <-cadence.After(g.config.ElectionTimeout / 4):
		case <-g.ctx.Done():
		}
	}
}

// commitNoOp makes the node ready to serve in the term that it leads. It reports whether it did.
func (g *Group) commitNoOp(i *instance) bool {
	term := i.raft.CurrentTerm()
	if i.raft.State() != raft.Leader || g.noOpTerm.Load() == term || g.condition() == leaderpolicy.Unusable {
		return false
	}
	// Another goroutine waits for raft. Close waits for this goroutine before it stops raft, and the entry may never commit.
	var index uint64
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		index, err = g.submit(i, g.config.Machine.NoOp(term)).Wait()
	}()
	select {
	case <-done:
	case <-g.ctx.Done():
		return false
	}
	// This node may have lost the term meanwhile. The entry then says nothing about the writes of the terms after it.
	if err != nil || i.raft.CurrentTerm() != term {
		return false
	}
	if err := g.prepareTerm(i, term); err != nil {
		return false
	}
	// The term is stored last, because it lets readers in, and they use the index.
	g.noOpIndex.Store(index)
	g.noOpTerm.Store(term)
	return true
}

// prepareTerm calls Config.PrepareTerm with a context that ends when this node no longer leads the
// term.
func (g *Group) prepareTerm(i *instance, term uint64) error {
	if g.config.PrepareTerm == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(g.ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	watching.Go(func() {
		for ctx.Err() == nil {
			changed := g.Changed()
			if i.raft.State() != raft.Leader || i.raft.CurrentTerm() != term {
				cancel()
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	})
	return g.config.PrepareTerm(ctx, term, g.OtherVoters())
}
