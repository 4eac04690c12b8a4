// Package membership makes the leader's changes to the members and to the cluster level, one at a time. Package peers decides
// which nodes may join, and carries the requests of operators to the leader.
package membership

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// Config configures a manager. All fields are required.
type Config struct {
	Self            transport.NodeID
	Machine         *statemachine.Machine
	Log             *slog.Logger
	ElectionTimeout time.Duration
	// ReplaceAfter is how long a voter is silent before a standby replaces it, and an observer before it is removed;
	// negative: never.
	ReplaceAfter time.Duration
	// StoredIndex returns the last index that a member surely has in its log.
	StoredIndex func(transport.NodeID) uint64
	// Successors returns the members that have joined with the name or the address of a member.
	Successors func(transport.NodeID) []transport.NodeID
	// Name returns what people call a member.
	Name func(transport.NodeID) string
	// NotReady asks the members, and returns why each cannot serve.
	NotReady func(context.Context) map[transport.NodeID]string
	// NeverVotes reports whether a member has said that it never votes, and KnowsObservers whether its release has that setting.
	NeverVotes, KnowsObservers func(transport.NodeID) bool
	// HasSpace reports whether the disk of a member can hold the state.
	HasSpace func(transport.NodeID) bool
	// ProposeEntry commits an entry, with or without calls.
	ProposeEntry func(context.Context) error
}

// Damaged is the reason in Config.NotReady for a member whose state is damaged or suspect.
const Damaged = "its state is damaged or suspect"

// Manager changes the members of a group while this node leads.
type Manager struct {
	group  *raftgroup.Group
	config Config

	// changing is held while the leader decides on a change and makes it; see lock. It is a channel,
	// because a change takes as long as a majority. It guards the fields below.
	changing chan struct{}
	// term is the last one that this node led, since when it began to.
	term     uint64
	ledSince time.Time
	// goals is what each learner has to store to count as caught up.
	goals map[transport.NodeID]goal
	// warned is the silent voters without a standby that were logged.
	warned map[transport.NodeID]bool
	// lastRemoval is the removal that was asked for last.
	lastRemoval removalRequest
}

// New returns the manager of a group.
func New(group *raftgroup.Group, config Config) *Manager {
	return &Manager{group: group, config: config, changing: make(chan struct{}, 1),
		goals: make(map[transport.NodeID]goal), warned: make(map[transport.NodeID]bool)}
}

// Run makes the changes that need nobody to ask for them, until ctx ends.
func (m *Manager) Run(ctx context.Context) {
	for {
		select {
		case <-cadence.After(m.config.ElectionTimeout / 4):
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
		m.term, m.ledSince = term, time.Now()
		clear(m.goals)
		clear(m.warned)
	}
	return err
}

func (m *Manager) unlock() { <-m.changing }

// step makes the next change that is due. It returns false if there is none, or if it failed.
func (m *Manager) step(ctx context.Context) bool {
	states := m.observe(nil)
	next := m.nextChange(states)
	if next != (change{forget: next.forget}) { // only then is it worth asking the members
		states = m.observe(m.config.NotReady(ctx))
		next = m.nextChange(states)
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
	case next.demote != "":
		err = m.group.Configurations.Demote(ctx, next.demote)
		m.logChange("a member has given up its vote and is now an observer", next.demote, err)
	case next.forget != "":
		err = m.forget(ctx, next.forget)
	default:
		m.reportSilent(states)
		return false
	}
	return err == nil
}

// forget removes an observer that stays away.
func (m *Manager) forget(ctx context.Context, id transport.NodeID) error {
	err := m.group.Configurations.Remove(ctx, id)
	m.logChange("an observer that does not answer was forgotten", id, err)
	return err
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
	maps.DeleteFunc(m.goals, func(id transport.NodeID, _ goal) bool { return !committed.Has(id) })
	for i, member := range members {
		s := memberState{id: member.ID, voter: member.Voter, caughtUp: member.Voter, answers: answers(member.ID), notReady: notReady[member.ID]}
		s.neverVotes, s.settingUnknown = m.config.NeverVotes(s.id), !m.config.KnowsObservers(s.id)
		if s.notReady == Damaged {
			s.notReady, s.damaged = "", true
		}
		if s.id != m.config.Self {
			s.silent = min(now.Sub(m.ledSince), now.Sub(m.group.Configurations.LastContact(s.id)))
		}
		// A voter must have stored the configuration with which it joined.
		if !s.voter && !s.neverVotes && committed.Has(s.id) {
			g := m.goals[s.id].next(m.config.StoredIndex(s.id), commit, now, m.config.ElectionTimeout)
			m.goals[s.id], s.caughtUp = g, g.met && m.config.HasSpace(s.id)
		}
		for _, other := range m.config.Successors(s.id) {
			at := slices.IndexFunc(members, func(member raftgroup.Member) bool { return member.ID == other })
			// An observer takes the place of no possible voter.
			// raft appends each new member to the configuration (configuration.go: nextConfiguration).
			if joinedLater := at > i; joinedLater && answers(other) && (s.isObserver() || !members[at].Observer) {
				s.hasSuccessor, s.successorVotes = true, s.successorVotes || members[at].Voter
			}
		}
		states = append(states, s)
	}
	return states
}

// reportSilent logs each voter once that should be replaced and cannot be.
func (m *Manager) reportSilent(states []memberState) {
	for _, s := range states {
		lost := s.voter && m.isLost(s)
		if lost && !m.warned[s.id] {
			m.config.Log.Warn("a member does not answer, and there is no standby to replace it: start a new node with --join, or remove the member",
				"member", s.id, "name", m.config.Name(s.id), "silent", s.silent.Round(time.Second).String())
		}
		if lost {
			m.warned[s.id] = true
		} else {
			delete(m.warned, s.id)
		}
	}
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
