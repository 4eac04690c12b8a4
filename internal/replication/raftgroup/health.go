package raftgroup

import (
	"cmp"
	"errors"
	"sync/atomic"

	"github.com/quorate/quorate/internal/storage/stall"
)

// failedReadsMax is how many reads in a row may fail on a healthy leader.
const failedReadsMax = 1

// The reasons why a node cannot serve.
var (
	// ErrNoLeader is the error of a node that knows no leader.
	ErrNoLeader      = errors.New("there is no leader")
	errNotCaughtUp   = errors.New("the state of the node has not caught up")
	errCallsBlocked  = errors.New("the connection on which this node forwards calls to the leader is blocked; its path may lose large packets")
	errLeaderWaits   = errors.New("the leader is not committing, or cannot confirm reads")
	errNotCommitting = errors.New("this node leads, but its log entries are not being committed")
	errNotConfirmed  = errors.New("this node leads, but no majority confirms its reads")
)

// Health returns nil if a call through this node would succeed, as far as the group is concerned.
func (g *Group) Health() error {
	if err := g.unfit(); err != nil {
		return err
	}
	if g.IsLeader() {
		return g.leaderHealth()
	}
	if err := g.LeaderRefusal(); err != nil {
		return err
	}
	leader := g.Leader()
	if leader.ID == "" {
		return ErrNoLeader
	}
	return g.contact.health(leader, g.config.ElectionTimeout)
}

// unfit returns why this node should neither serve nor lead, whatever the others do.
func (g *Group) unfit() error {
	if err := g.Stall.Err(); err != nil {
		return err
	}
	return cmp.Or(g.CheckState(), g.Aside.Err())
}

// leaderHealth returns nil if this node leads, commits and confirms reads.
func (g *Group) leaderHealth() error {
	if _, err := g.LeaderTerm(); err != nil {
		return err
	}
	if g.placement.handingOver.Load() {
		return errHandingOver
	}
	if g.monitor.waitingChecks.Load() >= stall.HangTimeouts*stall.ChecksPerTimeout {
		return errNotCommitting
	}
	if g.monitor.failedReads.Load() > failedReadsMax {
		return errNotConfirmed
	}
	return g.Stall.Err()
}

// NoteRead is called regularly with whether this node can read. Entries and confirmations use different connections, so a
// leader may commit while all of its reads fail.
func (g *Group) NoteRead(succeeds bool) {
	if succeeds || g.isCongested() || g.unfit() != nil { // these causes have their own handling
		g.monitor.failedReads.Store(0)
	} else {
		g.monitor.failedReads.Add(1)
	}
}

// Aside is a reason for which a node stands aside: it is not healthy, is not chosen as a successor, and hands over
// if it leads and a majority can commit without it. The zero value has none.
type Aside struct{ reason atomic.Pointer[error] }

// Set sets the reason, or clears it if it is nil.
func (a *Aside) Set(reason error) { a.reason.Store(&reason) }

// Err returns the reason, or nil.
func (a *Aside) Err() error {
	if reason := a.reason.Load(); reason != nil {
		return *reason
	}
	return nil
}
