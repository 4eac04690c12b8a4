package membership

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// AddLearner adds a member that follows the log without a vote, if this node leads. The others
// elect nobody with fewer entries than they have, so it may be empty. It returns the index of a
// configuration that has the member. levelMax is the highest level that the member supports.
func (m *Manager) AddLearner(ctx context.Context, id transport.NodeID, levelMax int) (index uint64, err error) {
	defer m.unlock()
	if err := m.lock(); err != nil {
		return 0, err
	}
	if reached := m.config.Machine.Meta().Level(); reached > levelMax {
		return 0, fmt.Errorf("the cluster is at level %d: run %s", reached, level.Needs(reached, ""))
	}
	if m.config.NeverVotes(id) && !m.group.Configurations.Committed().Has(id) {
		if err := m.makeRoomForObserver(ctx); err != nil {
			return 0, err
		}
	}
	return m.group.Configurations.AddLearner(ctx, id)
}

// makeRoomForObserver returns nil once one more observer fits. The caller holds the lock.
func (m *Manager) makeRoomForObserver(ctx context.Context) error {
	for {
		forget, fits := m.roomForObserver(m.observe(nil))
		if !fits {
			return fmt.Errorf("the cluster has %d observers, its limit, and all of them answer: stop one first, or use a client instead of a node", ObserversMax)
		}
		if forget == "" {
			return nil
		}
		if err := m.forget(ctx, forget); err != nil {
			return err
		}
	}
}

// removalRequest is a series of attempts to remove a member. A caller may divide its time among several nodes.
type removalRequest struct {
	id          transport.NodeID
	first, last time.Time
}

// errTransferred is the error of a leader that has transferred leadership, so that the next one can
// do what was asked for.
var errTransferred = quorate.Errorf(quorate.CodeUnavailable, "the leader transferred leadership first; retry with the new leader")

// Remove removes a member, if this node leads. If the member is this node, it transfers leadership, and the error says that the
// next leader has to remove it. If a learner is catching up, or stands by, it gets its vote first, so
// that as many members as before may fail. A voter that does not answer is removed before that: a
// majority with both of them would be larger.
//
// The new machine may have been started just before the old one is removed, and may know no other
// address. So one of the last three voters stays for a moment.
func (m *Manager) Remove(ctx context.Context, id transport.NodeID) error {
	for {
		wait, err := m.tryRemove(ctx, id)
		if err != nil || wait == "" {
			return err
		}
		select {
		case <-time.After(m.config.ElectionTimeout / 4):
		case <-ctx.Done():
			return quorate.Errorf(quorate.CodeUnavailable, "%s; nothing was removed", wait)
		}
	}
}

// noteRemovalAttempt notes an attempt to remove a member, and reports whether a new member may still be about to join. The
// caller holds the lock.
func (m *Manager) noteRemovalAttempt(id transport.NodeID) bool {
	now := time.Now()
	if m.lastRemoval.id != id || now.Sub(m.lastRemoval.last) > silentTimeouts*m.config.ElectionTimeout {
		m.lastRemoval = removalRequest{id: id, first: now}
	}
	m.lastRemoval.last = now
	return now.Sub(m.lastRemoval.first) < silentTimeouts*m.config.ElectionTimeout
}

// tryRemove removes a member, or returns what to wait for.
func (m *Manager) tryRemove(ctx context.Context, id transport.NodeID) (wait string, err error) {
	defer m.unlock()
	if err := m.lock(); err != nil {
		return "", err
	}
	states := m.observe(m.config.NotReady(ctx))
	at := slices.IndexFunc(states, func(s memberState) bool { return s.id == id })
	if at < 0 && m.group.Configurations.Committed().Has(id) {
		return "", retry.Unknown("no majority has confirmed the removal yet")
	}
	if at < 0 {
		return "", nil // by an attempt whose reply was lost
	}
	early := m.noteRemovalAttempt(id)
	leaving, voters, learner := states[at], 0, slices.IndexFunc(states, func(s memberState) bool { return s.id != id && !s.voter && !s.neverVotes && s.answers })
	for _, s := range states {
		if s.voter {
			voters++
		}
	}
	switch {
	case !leaving.voter:
	case learner >= 0 && !states[learner].caughtUp:
		return fmt.Sprintf("member %s has not caught up yet", m.config.Name(states[learner].id)), nil
	case learner >= 0 && states[learner].notReady != "":
		return m.cannotServe(states[learner].id, states[learner].notReady), nil
	case learner >= 0 && leaving.answers:
		if err := m.group.Configurations.Promote(ctx, states[learner].id); err != nil {
			return "", quorate.Errorf(quorate.CodeUnavailable, "the new member has no vote yet (%s); nothing was removed", retry.Reason(err))
		}
		return "the new voter is not confirmed yet", nil
	case voters == 1:
		return "", quorate.Errorf(quorate.CodeInvalid, "member %s is the only voter, so it cannot be removed", m.config.Name(id))
	case id == m.config.Self:
		m.group.TransferLeadership(ctx, "")
		return "", errTransferred
	case early && learner < 0 && leaving.answers && voters <= votersWanted:
		return "a new member may be about to join", nil
	case !m.hasMajorityWithout(states, id):
		wait = "without this member, the remaining voters would have no reachable majority"
		for _, s := range states {
			if s.voter && s.id != id && s.notReady != "" {
				wait += "; " + m.cannotServe(s.id, s.notReady)
			}
		}
		return wait, nil
	}
	return "", m.group.Configurations.Remove(ctx, id)
}

func (m *Manager) cannotServe(id transport.NodeID, reason string) string {
	return fmt.Sprintf("member %s cannot serve: %s", m.config.Name(id), reason)
}

// MakeLeader transfers leadership to a voter.
func (m *Manager) MakeLeader(ctx context.Context, id transport.NodeID) error {
	members := m.group.Members()
	at := slices.IndexFunc(members, func(member raftgroup.Member) bool { return member.ID == id })
	switch {
	case !m.group.IsLeader():
		return quorate.Errorf(quorate.CodeUnavailable, "this node is not the leader")
	case id == m.config.Self:
		return nil
	case at >= 0 && m.config.NeverVotes(id):
		return quorate.Errorf(quorate.CodeInvalid, "member %s has --never-vote, so it does not lead: choose a voter without that setting", m.config.Name(id))
	case at < 0:
		return quorate.Errorf(quorate.CodeNotFound, "%s is no longer a member", m.config.Name(id))
	case !members[at].Voter:
		return quorate.Errorf(quorate.CodeInvalid, "member %s has no vote, so it cannot lead", m.config.Name(id))
	}
	if reason := m.config.NotReady(ctx)[id]; reason != "" {
		return quorate.Errorf(quorate.CodeUnavailable, "%s", m.cannotServe(id, reason))
	}
	m.group.TransferLeadership(ctx, id)
	if m.group.Leader().ID != id {
		// The member may have been told to campaign, or still may be.
		return retry.Unknown(fmt.Sprintf("member %s has not taken over leadership yet", m.config.Name(id)))
	}
	return nil
}
