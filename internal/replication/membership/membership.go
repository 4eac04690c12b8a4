// Package membership makes the leader's changes to the members and to the cluster level, one at a time. Package peers decides
// which nodes may join, and carries the requests of operators to the leader.
package membership

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// The leader alone changes the members, one at a time. What it does by itself never makes the
// cluster smaller:
//
//   - A member that has caught up gets a vote: each one up to three voters, and from there two at a
//     time, because an even number survives no more failures than the odd one below. The one that is
//     left over is a standby.
//   - A standby replaces a voter that is silent for too long, or immediately if another node
//     runs in the place of that voter: its disk was lost, or its machine was replaced.
//   - A voter whose successor votes already is removed. That happens in a cluster with an even number
//     of voters: the successor gets its vote first, because that makes no majority larger.

const (
	// votersWanted is the number of voters up to which each member gets a vote.
	votersWanted = 3
	// votersMax bounds the voters: nine survive the loss of four, and each more makes every write
	// slower.
	votersMax = 9
	// silentTimeouts is after how many election timeouts without an answer a member counts as
	// unreachable. One that restarts takes less.
	silentTimeouts = 3
)

// Config configures a manager. All fields are required.
type Config struct {
	Self            transport.NodeID
	Machine         *statemachine.Machine
	Log             *slog.Logger
	ElectionTimeout time.Duration
	// ReplaceAfter is how long a voter is silent before a standby replaces it; negative: never.
	ReplaceAfter time.Duration
	// StoredIndex returns the last index that a member surely has in its log.
	StoredIndex func(transport.NodeID) uint64
	// Successors returns the members that have joined with the name or the address of a member.
	Successors func(transport.NodeID) []transport.NodeID
	// Name returns what people call a member.
	Name func(transport.NodeID) string
	// NotReady asks the members, and returns why each cannot serve.
	NotReady func(context.Context) map[transport.NodeID]string
	// HasSpace reports whether the disk of a member can hold the state.
	HasSpace func(transport.NodeID) bool
	// ProposeEntry commits an entry, with or without calls.
	ProposeEntry func(context.Context) error
}

// Manager changes the members of a group while this node leads.
type Manager struct {
	group  *raftgroup.Group
	config Config

	// changing is held while the leader decides on a change and makes it; see lock. It is a channel,
	// because a change takes as long as a majority. It guards the fields below.
	changing chan struct{}
	// term is the last one that this node led, since when it began to.
	term  uint64
	since time.Time
	// goals is what each learner has to store to count as caught up.
	goals map[transport.NodeID]goal
	// reported is the silent voters without a standby that were logged.
	reported map[transport.NodeID]bool
	// requested is the removal that was asked for last.
	requested removalRequest
}

// removalRequest is a series of attempts to remove a member. A caller may divide its time among several nodes.
type removalRequest struct {
	id          transport.NodeID
	first, last time.Time
}

// goal is a commit index that a learner has to store in time.
type goal struct {
	index uint64
	set   time.Time
	// met is true if the learner was in time for the previous goal.
	met bool
}

// memberState is a member as the leader sees it.
type memberState struct {
	id    transport.NodeID
	voter bool
	// silent is how long the member has not answered since this node leads, and answers is true if it
	// can take part in a majority now. A new leader has heard from no member yet: then silent is short
	// and answers is false.
	silent  time.Duration
	answers bool
	// notReady says why the member cannot serve, although it may answer. A change does not rely on such a member.
	notReady string
	// caughtUp is true for a voter, and for a learner that has room and stores the log as fast as it grows.
	caughtUp bool
	// replaced is true if another member that answers runs in its place, and succeeded if that one is a
	// voter.
	replaced, succeeded bool
}

// change is a change of the members; the zero value is none.
type change struct {
	promote, remove transport.NodeID
}

// New returns the manager of a group.
func New(group *raftgroup.Group, config Config) *Manager {
	return &Manager{group: group, config: config, changing: make(chan struct{}, 1),
		goals: make(map[transport.NodeID]goal), reported: make(map[transport.NodeID]bool)}
}

// Run makes the changes that need nobody to ask for them, until ctx ends.
func (m *Manager) Run(ctx context.Context) {
	ticker := time.NewTicker(m.config.ElectionTimeout / 4)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		if m.lock() == nil {
			for m.step(ctx) { // the second half of a replacement follows immediately
			}
		}
		m.unlock()
	}
}

// lock begins a decision. It returns an error if this node does not lead; unlock must be called in
// any case.
func (m *Manager) lock() error {
	m.changing <- struct{}{}
	term, err := m.group.LeaderTerm()
	if err == nil && term != m.term {
		m.term, m.since = term, time.Now()
		clear(m.goals)
		clear(m.reported)
	}
	return err
}

func (m *Manager) unlock() { <-m.changing }

// step makes the next change that is due. It returns false if there is none, or if it failed.
func (m *Manager) step(ctx context.Context) bool {
	states := m.observe(nil)
	next := m.next(states)
	if next != (change{}) { // only then is it worth asking the members
		states = m.observe(m.config.NotReady(ctx))
		next = m.next(states)
	}
	ctx, cancel := context.WithTimeout(ctx, silentTimeouts*m.config.ElectionTimeout)
	defer cancel()
	var err error
	switch {
	case next.promote != "":
		err = m.group.Configurations.Promote(ctx, next.promote)
		m.logChange("a member has caught up and is now a voter", next.promote, err)
	case next.remove != "":
		err = m.group.Configurations.Remove(ctx, next.remove)
		m.logChange("a lost member was removed and replaced by another member", next.remove, err)
	default:
		m.reportSilent(states)
		return false
	}
	return err == nil
}

func (m *Manager) logChange(text string, id transport.NodeID, err error) {
	if err != nil {
		m.config.Log.Warn("membership change failed; retrying", "member", id, "error", err)
		return
	}
	m.config.Log.Info(text, "member", id, "name", m.config.Name(id))
}

// observe returns the members as this node, the leader, sees them, given the result of Config.NotReady.
func (m *Manager) observe(notReady map[transport.NodeID]string) []memberState {
	var states []memberState
	committed := m.group.Configurations.Committed()
	commit, now := max(m.group.Committed(), committed.Index), time.Now()
	answers := func(id transport.NodeID) bool {
		return id == m.config.Self || now.Sub(m.group.Configurations.LastContact(id)) < m.config.ElectionTimeout
	}
	members := m.group.Members()
	for i, member := range members {
		s := memberState{id: member.ID, voter: member.Voter, caughtUp: member.Voter, answers: answers(member.ID), notReady: notReady[member.ID]}
		if s.id != m.config.Self {
			s.silent = min(now.Sub(m.since), now.Sub(m.group.Configurations.LastContact(s.id)))
		}
		// A voter must have stored the configuration with which it joined.
		if !s.voter && committed.Has(s.id) {
			g := m.goals[s.id].next(m.config.StoredIndex(s.id), commit, now, m.config.ElectionTimeout)
			m.goals[s.id], s.caughtUp = g, g.met && m.config.HasSpace(s.id)
		}
		for _, other := range m.config.Successors(s.id) {
			at := slices.IndexFunc(members, func(member raftgroup.Member) bool { return member.ID == other })
			// raft appends each new member to the configuration (configuration.go: nextConfiguration).
			if joinedLater := at > i; joinedLater && answers(other) {
				s.replaced, s.succeeded = true, s.succeeded || members[at].Voter
			}
		}
		states = append(states, s)
	}
	return states
}

// next returns the goal after a learner is known to have stored the log up to an index. A learner
// has caught up if it stores in one election timeout what was committed at its beginning: that is
// how long writes may wait for it once it votes.
func (g goal) next(stored, commit uint64, now time.Time, timeout time.Duration) goal {
	switch late := now.Sub(g.set) > timeout; {
	case g.index == 0:
		return goal{index: commit, set: now}
	case stored >= g.index:
		return goal{index: commit, set: now, met: !late}
	case late:
		g.met = false
	}
	return g
}

// next returns the next change that needs nobody to ask for it.
func (m *Manager) next(states []memberState) change {
	voters, silent, standby := 0, 0, []memberState(nil)
	for _, s := range states {
		switch {
		case s.voter:
			voters++
			if !s.answers {
				silent++ // it may need a standby soon
			}
		case s.caughtUp && s.answers && s.notReady == "":
			standby = append(standby, s)
		}
	}
	if voters%2 == 0 && len(standby) > 0 {
		return change{promote: standby[0].id} // also the second half of a replacement
	}
	for _, s := range states {
		switch {
		case !m.isLost(s):
		case !s.voter && s.replaced, s.voter && (len(standby) > reservedFrom(s, states) || s.succeeded) && m.majorityWithout(states, s.id):
			return change{remove: s.id}
		}
	}
	if len(standby) > 0 && voters < votersWanted || len(standby) > 1 && voters < votersMax && silent == 0 {
		return change{promote: standby[0].id}
	}
	return change{}
}

// reservedFrom returns how many standbys must not replace a voter, because they succeed other voters. Those are removed
// once their successors vote, so one standby would replace two voters. A predecessor that still seems to answer counts too: its
// successor can catch up within one election timeout.
func reservedFrom(voter memberState, states []memberState) (count int) {
	if voter.replaced {
		return 0
	}
	for _, s := range states {
		if s.voter && s.replaced && !s.succeeded {
			count++
		}
	}
	return count
}

// isLost reports whether a member may be replaced without being asked to.
func (m *Manager) isLost(s memberState) bool {
	return s.replaced && s.silent > silentTimeouts*m.config.ElectionTimeout || m.config.ReplaceAfter >= 0 && s.silent > m.config.ReplaceAfter
}

// majorityWithout reports whether a majority of the voters can serve without one of them. raft does
// not check it, and if it is not so, no later change is possible (raft.go:
// configurationChangeChIfStable).
func (m *Manager) majorityWithout(states []memberState, id transport.NodeID) bool {
	voters, answer := 0, 0
	for _, s := range states {
		if s.voter && s.id != id {
			voters++
			if s.answers && s.notReady == "" {
				answer++
			}
		}
	}
	return answer > voters/2
}

// reportSilent logs each voter once that should be replaced and cannot be.
func (m *Manager) reportSilent(states []memberState) {
	for _, s := range states {
		lost := s.voter && m.isLost(s)
		if lost && !m.reported[s.id] {
			m.config.Log.Warn("a member does not answer, and there is no standby to replace it: start a new node with --join, or remove the member",
				"member", s.id, "name", m.config.Name(s.id), "silent", s.silent.Round(time.Second).String())
		}
		m.reported[s.id] = lost
	}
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

// isEarly notes an attempt to remove a member, and reports whether a new member may still be about to join. The
// caller holds the lock.
func (m *Manager) isEarly(id transport.NodeID) bool {
	now := time.Now()
	if m.requested.id != id || now.Sub(m.requested.last) > silentTimeouts*m.config.ElectionTimeout {
		m.requested = removalRequest{id: id, first: now}
	}
	m.requested.last = now
	return now.Sub(m.requested.first) < silentTimeouts*m.config.ElectionTimeout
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
	early := m.isEarly(id)
	leaving, voters, learner := states[at], 0, slices.IndexFunc(states, func(s memberState) bool { return s.id != id && !s.voter && s.answers })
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
	case !m.majorityWithout(states, id):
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
	return m.group.Configurations.AddLearner(ctx, id)
}

// Silent returns how long ago each other member last answered a heartbeat of this node, if this node
// leads and the member has answered at all.
func (m *Manager) Silent() map[transport.NodeID]time.Duration {
	if !m.group.IsLeader() {
		return nil
	}
	silent := make(map[transport.NodeID]time.Duration)
	for _, member := range m.group.Members() {
		if last := m.group.Configurations.LastContact(member.ID); !last.IsZero() {
			silent[member.ID] = time.Since(last)
		}
	}
	return silent
}
