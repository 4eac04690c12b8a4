package raftgroup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/transport"
)

// transferTimeout bounds how long TransferLeadership waits for another leader.
const transferTimeout = 2 * time.Second

// transferState is what a group knows of its leadership transfers.
type transferState struct {
	inProgress atomic.Bool
	// timedOut is the last term in which a transfer timed out; 0 if none did.
	timedOut atomic.Uint64
	// refusing is the time since when raft has refused entries because of a transfer; nil if it
	// accepts them.
	refusing atomic.Pointer[time.Time]
}

// noteRefusal takes the error of a proposal.
func (s *transferState) noteRefusal(err error) {
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		s.refusing.Store(nil)
		return
	}
	now := time.Now()
	s.refusing.CompareAndSwap(nil, &now)
}

// TransferLeadership transfers leadership to a member, or to a healthy and up-to-date one if to is "",
// if this node leads. It returns when another node leads or the transfer has failed. Instead of a
// learner it asks any voter. raft would ask the learner, which cannot be elected.
//
// After a transfer that timed out, raft is not asked for another one in the same term. The first
// one may leave a request to the goroutine that replicates to the follower. The second one waits
// until that goroutine has read it (raft.go: leadershipTransfer). If the term ends first, it never
// does, and two goroutines of raft are left behind. Instead raft is restarted, which causes an
// election, but only if a certain member is to lead. checkTransfer repairs what such a request does
// to a later term.
func (g *Group) TransferLeadership(ctx context.Context, to transport.NodeID) {
	i, others := g.current.Load(), g.Voters()
	if i == nil || i.raft.State() != raft.Leader || len(others) == 0 || !g.transfer.inProgress.CompareAndSwap(false, true) {
		return
	}
	if !slices.Contains(others, string(to)) {
		to = ""
	}
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	term, began := i.raft.CurrentTerm(), time.Now()
	if g.transfer.timedOut.Load() == term {
		if to != "" {
			g.stepDown(ctx)
		}
		g.transfer.inProgress.Store(false)
		return
	}
	to = cmp.Or(to, g.preferred(i))
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer g.transfer.inProgress.Store(false)
		transfer := i.raft.LeadershipTransfer
		if to != "" {
			transfer = func() raft.Future { return i.raft.LeadershipTransferToServer(raft.ServerID(to), addressOf(to)) }
		}
		if err := i.await(transfer()); err != nil {
			g.config.Log.Debug("leadership transfer failed", "error", err)
		}
		if i.raft.State() != raft.Leader {
			g.office.noteLeft()
		}
		if time.Since(began) >= g.config.ElectionTimeout { // raft's limit for a transfer
			g.transfer.timedOut.Store(term)
		}
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// stepDown restarts raft, which causes an election, and waits until this node no longer leads.
func (g *Group) stepDown(ctx context.Context) {
	g.requestRestart("a leadership transfer timed out")
	for changed := g.Changed(); g.IsLeader() && ctx.Err() == nil; changed = g.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// checkTransfer restarts raft if it is stuck in a leadership transfer. Only the goroutine that runs
// a transfer marks it as finished (raft.go: leaderLoop). If that goroutine blocks forever, see
// TransferLeadership, a leader that is elected again refuses every entry.
func (g *Group) checkTransfer() {
	if !g.IsLeader() {
		g.transfer.refusing.Store(nil)
	}
	if since := g.transfer.refusing.Load(); since != nil && time.Since(*since) > 3*g.config.ElectionTimeout {
		g.transfer.refusing.Store(nil)
		g.requestRestart("a leadership transfer is stuck")
	}
}
