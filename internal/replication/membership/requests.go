package membership

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// This file has the changes that somebody asks the leader for: a new node wants to join, or an operator removes a
// member or chooses the leader. Raft would carry out any removal, even one that stops the cluster permanently. So a
// removal waits until it is harmless, and tells the operator what it has waited for if time runs out.
//
// A learner is a member without a vote, and an observer is a learner that is configured never to vote. A member
// "answers" if it has accepted a recent heartbeat, and "can serve" if a call through it would succeed.
//
// Invariants:
//
//   - A node joins as a learner, so joining never changes the majority.
//   - A voter is removed only if a majority of the remaining voters answers. The leader never removes itself.
//   - Remove succeeds only once the removal is committed. A caller may repeat each request after a lost reply.
//
// Goroutines: each method runs on the goroutine of its request. AddLearner and each attempt of Remove hold the
// manager's lock, which excludes each other and the automatic changes of Manager.Run. Remove releases the lock
// while it waits, so that a new member can join meanwhile. MakeLeader changes no configuration.

// AddLearner adds a member that follows the log without a vote, if this node leads. The learner may start with an
// empty log, because it counts in no majority. AddLearner returns the index of a configuration that has the member.
//
// levelMax is the highest cluster level that the member supports. The level selects the formats that the members
// store and send.
func (m *Manager) AddLearner(ctx context.Context, id transport.NodeID, levelMax int) (index uint64, err error) {
	m.lock()
	defer m.unlock()
	if err := m.checkLeader(); err != nil {
		return 0, err
	}
	// The member could not read the log of a higher level. RaiseLevel holds the same lock, so it cannot begin
	// between this check and the change.
	if reached := m.config.Machine.Meta().Level(); reached > levelMax {
		return 0, fmt.Errorf("the cluster is at level %d: run a newer version", reached)
	}
	if m.config.NeverVotes(id) && !m.group.Configurations.Committed().Has(id) {
		if err := m.makeRoomForObserver(ctx); err != nil {
			return 0, err
		}
	}
	return m.group.Configurations.AddLearner(ctx, id)
}

// makeRoomForObserver removes silent observers until one more observer fits. The caller holds the lock.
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

// removalRequest is a series of attempts to remove one member. The series spans calls of Remove, because a caller
// may divide its time among several nodes, and each call may then be shorter than the wait for a new member.
type removalRequest struct {
	id transport.NodeID
	// first and last are the times of the first and of the newest attempt.
	first, last time.Time
}

// errTransferred tells the caller to repeat its request on the next leader.
var errTransferred = quorate.Errorf(quorate.CodeUnavailable, "the leader transferred leadership first; retry with the new leader")

// Remove removes a member, if this node leads. It waits until the removal is harmless, or until ctx ends; tryRemove
// has the conditions. If the member is this node, Remove transfers leadership instead, and the error says that the
// next leader has to remove the member.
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

// noteRemovalAttempt records an attempt to remove a member. It reports whether the series of attempts began only a
// few election timeouts ago. A pause of that length begins a new series. The caller holds the lock.
func (m *Manager) noteRemovalAttempt(id transport.NodeID) (justRequested bool) {
	now := time.Now()
	grace := silentTimeouts * m.config.ElectionTimeout
	if !m.isBeingRemoved(id, now) {
		m.lastRemoval = removalRequest{id: id, first: now}
	}
	m.lastRemoval.last = now
	return now.Sub(m.lastRemoval.first) < grace
}

// isBeingRemoved reports whether a series of attempts to remove a member is under way. The caller holds the lock.
func (m *Manager) isBeingRemoved(id transport.NodeID, now time.Time) bool {
	return m.lastRemoval.id == id && now.Sub(m.lastRemoval.last) <= silentTimeouts*m.config.ElectionTimeout
}

// tryRemove makes one attempt to remove a member. If wait is not empty, the member was not removed, and wait says
// what the next attempt depends on.
func (m *Manager) tryRemove(ctx context.Context, id transport.NodeID) (wait string, err error) {
	m.lock()
	defer m.unlock()
	if err := m.checkLeader(); err != nil {
		return "", err
	}
	wanted, err := m.wantedVoters(ctx)
	if err != nil {
		return "", err
	}
	states := m.observe(m.config.NotReady(ctx))
	at := slices.IndexFunc(states, func(s memberState) bool { return s.id == id })
	if at < 0 {
		// An earlier attempt has removed the member from the newest configuration, and its reply was lost. That
		// is a success only once the configuration is committed: until then, a new leader may discard it.
		if m.group.Configurations.Committed().Has(id) {
			return "", retry.Unknown("no majority has confirmed the removal yet")
		}
		return "", nil
	}
	justRequested := m.noteRemovalAttempt(id)
	leaving := states[at]
	voters := countVoters(states)
	learner, hasLearner := findReplacement(states, wanted)

	switch {
	case !leaving.voter:
		// The member counts in no majority, so it can leave immediately.

	case hasLearner && !learner.caughtUp:
		// The learner is to take over the vote, so that as many members as before may fail. If it voted while it
		// lags, commits could have to wait for it.
		return fmt.Sprintf("member %s has not caught up yet", m.config.Name(learner.id)), nil

	case hasLearner && learner.notReady != "":
		// A member that cannot serve is no replacement, even if it has the whole log.
		return m.cannotServe(learner.id, learner.notReady), nil

	case hasLearner && leaving.answers:
		// The promotion comes first, so the cluster never has fewer voters than before. The next attempt looks at
		// the new configuration.
		//
		// A silent voter skips this case and is removed first, and Manager.Run promotes the learner afterwards.
		// With both of them as voters, the majority could grow while one voter is already missing.
		if err := m.group.Configurations.Promote(ctx, learner.id); err != nil {
			return "", quorate.Errorf(quorate.CodeUnavailable, "the new member has no vote yet (%s); nothing was removed", retry.Reason(err))
		}
		return "the new voter is not confirmed yet", nil

	case voters == 1:
		// No learner can take over the vote, and a cluster without a voter could never commit again.
		return "", quorate.Errorf(quorate.CodeInvalid, "member %s is the only voter, so it cannot be removed", m.config.Name(id))

	case id == m.config.Self:
		// A leader that removed itself would step down at the commit, and leave the others without a leader
		// until an election. Package readindex also relies on the leader being a voter.
		m.group.TransferLeadership(ctx, "")
		return "", errTransferred

	case justRequested && !hasLearner && leaving.answers && voters <= votersWanted && !hasSpareVoter(voters, wanted):
		// An operator often starts a new machine and removes the old one in the same second. The new machine may
		// know only the old machine's address, and could never join if that member were gone. So a small cluster
		// keeps the member for a few election timeouts.
		return "a new member may be about to join", nil

	case !m.hasMajorityWithout(states, id):
		// Raft uses a configuration as soon as it is in the log, and accepts no other change until it is
		// committed. Without a majority of the remaining voters, the cluster could neither commit nor undo it.
		return m.describeMissingMajority(states, id), nil
	}
	// The removal does not wait for the entry that remembers it, because the removal may be what lets the cluster commit
	// again. The lock is held until both have ended, so a node that returns at once gets no vote in between.
	var remembering sync.WaitGroup
	defer remembering.Wait()
	remembering.Go(func() { m.rememberRemoval(ctx, leaving, states) })
	return "", m.group.Configurations.Remove(ctx, id)
}

// findReplacement returns the learner that is to get the vote of a leaving voter: a standby, or else a learner that may
// become one. found is false if there is no such learner, or if the cluster needs none.
func findReplacement(states []memberState, wanted int) (learner memberState, found bool) {
	if hasSpareVoter(countVoters(states), wanted) {
		return memberState{}, false
	}
	if best, standbys := chooseStandby(states); standbys > 0 {
		return findState(states, best), true
	}
	if at := slices.IndexFunc(states, memberState.isCandidate); at >= 0 {
		return states[at], true
	}
	return memberState{}, false
}

// hasSpareVoter reports whether a voter can leave without a replacement, as it can once its replacement votes. wanted is
// the number of voters, or 0.
func hasSpareVoter(voters, wanted int) bool {
	if wanted > 0 && voters >= wanted {
		return voters > wanted
	}
	return voters > votersWanted && voters%2 == 0 // one voter less survives as many failures
}

func countVoters(states []memberState) (voters int) {
	for _, s := range states {
		if s.voter {
			voters++
		}
	}
	return voters
}

// describeMissingMajority tells an operator why a voter cannot leave yet.
func (m *Manager) describeMissingMajority(states []memberState, leaving transport.NodeID) string {
	text := "without this member, the remaining voters would have no reachable majority"
	for _, s := range states {
		if s.voter && s.id != leaving && s.notReady != "" {
			text += "; " + m.cannotServe(s.id, s.notReady)
		}
	}
	return text
}

func (m *Manager) cannotServe(id transport.NodeID, reason string) string {
	return fmt.Sprintf("member %s cannot serve: %s", m.config.Name(id), reason)
}

// MakeLeader transfers leadership to a voter that can serve, if this node leads. The operator evidently wants that member to
// vote, so an earlier removal of its name no longer counts.
func (m *Manager) MakeLeader(ctx context.Context, id transport.NodeID) error {
	members := m.group.Members()
	at := slices.IndexFunc(members, func(member raftgroup.Member) bool { return member.ID == id })
	switch {
	case !m.group.IsLeader():
		return quorate.Errorf(quorate.CodeUnavailable, "this node is not the leader")
	case id == m.config.Self:
		return m.forgetRemoval(ctx, id)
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
	if err := m.forgetRemoval(ctx, id); err != nil {
		return err
	}
	m.group.TransferLeadership(ctx, id)
	if m.group.Leader().ID != id {
		// The member may already have been told to campaign, and may still win. So the outcome is unknown.
		return retry.Unknown(fmt.Sprintf("member %s has not taken over leadership yet", m.config.Name(id)))
	}
	return nil
}
