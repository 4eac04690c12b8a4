package raftgroup

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
)

// noOpLoop commits a no-op entry in each term that this node leads. Once it is merged here, the
// state reflects everything that was acknowledged in earlier terms, and nothing that an earlier
// leader proposed can take effect any more.
func (g *Group) noOpLoop() {
	for g.ctx.Err() == nil {
		changed := g.Changed()
		if i := g.current.Load(); i != nil && g.commitNoOp(i) {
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
	// Compare terms again: the entry may have been committed in a later one.
	if err != nil || i.raft.CurrentTerm() != term || g.prepareTerm(i, term) != nil {
		return false
	}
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
