// Package membership makes the leader's changes to the raft configuration and to the cluster level, one at a
// time. It adds a new node as a learner, promotes the learner once it has caught up, replaces lost voters, and
// removes the members that an operator names.
//
// Raft keeps each single change safe, but accepts a change after which no majority is reachable. So this package
// decides which change to make and when. Package peers decides which nodes may join, and carries the requests of
// operators to the leader.
//
//	membership.go  the leader's loop, and what it observes of the members
//	plan.go        which change the leader makes by itself; no I/O
//	requests.go    the changes that a new node or an operator asks for
//	voters.go      the number of voters, which an operator sets
//	precedence.go  which members get votes first, and when one takes over the vote of another
//	removals.go    the names of the members that operators have removed
//	level.go       raising the cluster level, which selects the formats that the members store and send
//
// The tests of this package cover plan.go and precedence.go. The other files are tested in clusters:
//
//	go test ./internal/replication/membership
//	go test ./node -run '^Test(Members|Voters|RemoveMember|MakeLeader|Join|Observer|Level)_'
package membership

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// A cluster must heal without an operator: a new node needs its vote, and a lost voter needs a replacement. This
// file has the loop that does so. Four times in each election timeout, the leader describes each member (observe),
// asks plan.go for the next change, and passes that change to raft (step).
//
// A learner is a member without a vote. A standby is a learner that has caught up and is kept in reserve. An
// observer is a learner that is configured never to vote. A successor is a member that has joined with the name or
// the address of an earlier member, for example after the loss of a disk.
//
// Invariants:
//
//   - One decision is under way at a time. The lock is held from the observation until raft has answered, so no
//     other request changes the members in between.
//   - A learner counts as caught up only by what this node has measured in its current term.
//   - Silence counts only from the time at which this node began to lead, so an election makes no member look lost.
//
// Goroutines: one goroutine on each node calls Run, which does nothing on a follower. The methods in requests.go
// and level.go run on the goroutines of their requests. Manager.changing serializes the decisions of all of them.

// Config configures a manager. All fields are required.
type Config struct {
	Self            transport.NodeID
	Cluster         string // its id
	Machine         *statemachine.Machine
	Log             *slog.Logger
	ElectionTimeout time.Duration
	// ReplaceAfter is how long a voter may be silent before a standby replaces it, and how long a member without a vote may be
	// silent before it is removed. A negative value means forever.
	ReplaceAfter time.Duration
	// StoredIndex returns the last index that a member surely has in its log.
	StoredIndex func(transport.NodeID) uint64
	// Successors returns the members that have joined with the name or the address of a member.
	Successors func(transport.NodeID) []transport.NodeID
	// Name returns what people call a member.
	Name func(transport.NodeID) string
	// NotReady asks the members over the network, and returns why each cannot serve calls. The reason is empty for
	// a member that can serve or does not answer.
	NotReady func(context.Context) map[transport.NodeID]string
	// NeverVotes reports whether a member has announced that it is configured never to vote.
	NeverVotes func(transport.NodeID) bool
	// HasProfile reports whether this node has the profile of a member. Without it, NeverVotes is false and proves nothing.
	HasProfile func(transport.NodeID) bool
	// Position returns the place of a member in its own Config.Join, from 1, or 0 if it is not listed there. known is false if
	// the member has not said so.
	Position func(transport.NodeID) (position int, known bool)
	// IsRecoveryOf reports whether only recoveries lead from a cluster to this one.
	IsRecoveryOf func(cluster string) bool
	// HasSpace reports whether the disk of a member can hold the state.
	HasSpace func(transport.NodeID) bool
	// ProposeEntry commits an entry, with or without calls.
	ProposeEntry func(context.Context) error
}

// Damaged is the reason in Config.NotReady for a member whose copy of the data is, or may be, corrupt.
const Damaged = "its state is damaged or suspect"

// Manager changes the members of a group while this node leads.
type Manager struct {
	group  *raftgroup.Group
	config Config
	// standings is nil until this node has led.
	standings atomic.Pointer[standings]

	// changing is a lock that the leader holds while it decides on a change and makes it. It is a channel and not
	// a mutex, because its holder waits for a majority. It guards the fields below.
	changing chan struct{}
	// term is the newest term that this node is known to have led. ledSince is when checkLeader first saw it.
	term     uint64
	ledSince time.Time
	// goals has, for each learner, the log index that it must store in time to count as caught up.
	goals map[transport.NodeID]goal
	// warned has the lost voters that reportSilent has logged.
	warned map[transport.NodeID]bool
	// lastRemoval is the removal that an operator has asked for most recently.
	lastRemoval removalRequest
	// heir is the successor of the voter that this node has replaced most recently. It gets the next vote.
	heir      transport.NodeID
	stability stability
}

// New returns the manager of a group.
func New(group *raftgroup.Group, config Config) *Manager {
	return &Manager{
		group:     group,
		config:    config,
		changing:  make(chan struct{}, 1),
		goals:     make(map[transport.NodeID]goal),
		warned:    make(map[transport.NodeID]bool),
		stability: newStability(),
	}
}

// Run makes the automatic changes whenever this node leads, until ctx ends.
func (m *Manager) Run(ctx context.Context) {
	for {
		select {
		case <-cadence.After(m.config.ElectionTimeout / 4):
		case <-ctx.Done():
			return
		}
		m.makeDueChanges(ctx)
	}
}

// makeDueChanges makes all automatic changes that are due, if this node leads.
func (m *Manager) makeDueChanges(ctx context.Context) {
	m.lock()
	defer m.unlock()
	if m.checkLeader() != nil {
		return
	}
	for m.step(ctx) {
		// A replacement is a removal and a promotion. The cluster lacks a voter in between, so the next step
		// follows without a pause.
	}
}

func (m *Manager) lock()   { m.changing <- struct{}{} }
func (m *Manager) unlock() { <-m.changing }

// checkLeader returns an error unless this node leads and is ready to serve. Each decision begins with it. The
// caller holds the lock.
func (m *Manager) checkLeader() error {
	term, err := m.group.LeaderTerm()
	if err != nil {
		return err
	}
	if term != m.term {
		// This node has not watched the members since it last led, so its measurements begin again.
		m.term = term
		m.ledSince = time.Now()
		clear(m.goals)
		clear(m.warned)
		clear(m.stability.soundSince)
	}
	return nil
}

// step makes the next change that is due. It returns false if there is none, or if the change failed. The caller
// holds the lock.
func (m *Manager) step(ctx context.Context) bool {
	// Config.NotReady costs a request to each member, and mostly no change is due. So the first plan assumes that
	// all members can serve. If its change relies on that assumption, the leader asks them and plans again.
	wanted, err := m.wantedVoters(ctx)
	if err != nil {
		return false
	}
	states := m.observe(nil)
	m.publishStandings(states, wanted)
	next := m.nextChange(states, wanted)
	if next != (change{}) && next.forget == "" {
		states = m.observe(m.config.NotReady(ctx))
		next = m.nextChange(states, wanted)
	}
	ctx, cancel := context.WithTimeout(ctx, silentTimeouts*m.config.ElectionTimeout)
	defer cancel()
	switch {
	case next.promote != "":
		err = m.group.Configurations.Promote(ctx, next.promote)
		m.logChange("a member has caught up and is now a voter", next.promote, err)
	case next.swapIn != "":
		err = m.group.Configurations.Promote(ctx, next.swapIn)
		m.logChange("a standby takes precedence over a voter, and is now a voter", next.swapIn, err)
		if err == nil {
			m.stability.noteSwap(m.config.Name(next.swapIn))
		}
	case next.remove != "":
		m.heir = findState(states, next.remove).successor
		err = m.group.Configurations.Remove(ctx, next.remove)
		m.logChange("a lost member was removed and replaced by another member", next.remove, err)
	case next.demote != "":
		err = m.group.Configurations.Demote(ctx, next.demote)
		role := "a standby"
		if m.config.NeverVotes(next.demote) {
			role = "an observer"
		}
		m.logChange("a member has given up its vote and is now "+role, next.demote, err)
	case next.handOver != "":
		m.group.TransferLeadership(ctx, next.handOver)
		return false
	case next.forget != "":
		err = m.forget(ctx, next.forget)
	default:
		m.reportSilent(states)
		return false
	}
	return err == nil
}

// forget removes a silent observer or standby from the configuration.
func (m *Manager) forget(ctx context.Context, id transport.NodeID) error {
	role := "a standby"
	if m.config.NeverVotes(id) || !m.config.HasProfile(id) {
		role = "an observer"
	}
	err := m.group.Configurations.Remove(ctx, id)
	m.logChange(role+" that does not answer was forgotten", id, err)
	return err
}

func (m *Manager) logChange(text string, id transport.NodeID, err error) {
	if err != nil {
		m.config.Log.Warn("membership change failed; retrying", "member", id, "error", err)
		return
	}
	m.config.Log.Info(text, "member", id, "name", m.config.Name(id))
}

// observe returns the members of the newest configuration as this node, the leader, sees them. It also advances
// the goals of the learners. notReady is the result of Config.NotReady, or nil. The caller holds the lock.
func (m *Manager) observe(notReady map[transport.NodeID]string) []memberState {
	committed := m.group.Configurations.Committed()
	commitIndex := max(m.group.Committed(), committed.Index)
	now := time.Now()
	members := m.group.Members()
	maps.DeleteFunc(m.goals, func(id transport.NodeID, _ goal) bool { return !committed.Has(id) })

	removals, removalsKnown := m.removals()

	var states []memberState
	for i, member := range members {
		s := memberState{
			id:             member.ID,
			name:           m.config.Name(member.ID),
			voter:          member.Voter,
			caughtUp:       member.Voter,
			answers:        m.answers(member.ID, now),
			notReady:       notReady[member.ID],
			neverVotes:     m.config.NeverVotes(member.ID),
			settingUnknown: !m.config.HasProfile(member.ID),
			leaving:        m.isBeingRemoved(member.ID, now),
		}
		position, positionKnown := m.config.Position(s.id)
		// Without the removals, a position could give a removed node its vote back.
		s.position, s.positionUnknown = position, !positionKnown || !removalsKnown
		s.wasRemoved = wasRemoved(removals, s.id, s.name)
		if s.notReady == Damaged {
			// A damaged member still votes and stores the log, so it counts towards a majority. Otherwise it
			// would block the replacement of a lost voter, although its own repair may need that new voter.
			s.notReady = ""
			s.damaged = true
		}
		if s.id != m.config.Self {
			// Only a leader sends heartbeats, so a last contact from before this term proves no silence.
			s.silent = min(now.Sub(m.ledSince), now.Sub(m.group.Configurations.LastContact(s.id)))
		}
		// A voter must have stored the configuration with which it joined. So a learner gets its first goal only
		// once that configuration is committed, and commitIndex covers it.
		if !s.voter && !s.neverVotes && committed.Has(s.id) {
			g := m.goals[s.id].next(m.config.StoredIndex(s.id), commitIndex, now, m.config.ElectionTimeout)
			m.goals[s.id] = g
			s.caughtUp = g.met && m.config.HasSpace(s.id)
		}
		// Two members with one name are each other's successor in Config.Successors, but only the newer member
		// may replace the other. raft appends each new member to the configuration (configuration.go:
		// nextConfiguration), so the newer members are those after i.
		s.successor, s.successorVotes = m.findSuccessor(s, members[i+1:], now)
		s.hasSuccessor = s.successor != ""
		states = append(states, s)
	}
	m.assess(states, now)
	return states
}

// assess completes the states of an observation with what follows from all of them, and from earlier observations. The
// caller holds the lock.
func (m *Manager) assess(states []memberState, now time.Time) {
	rankMembers(states)
	m.stability.measure(states, now, m.config.ElectionTimeout)
	for i, s := range states {
		switch {
		case s.id != m.heir:
		case s.voter:
			m.heir = "" // it has its vote, and competes like any other member from now on
		default:
			states[i].rank = -1
		}
	}
}

// answers reports whether a member has accepted a heartbeat within the last election timeout, or is this node.
func (m *Manager) answers(id transport.NodeID, now time.Time) bool {
	return id == m.config.Self || now.Sub(m.group.Configurations.LastContact(id)) < m.config.ElectionTimeout
}

// findSuccessor returns a successor of a member that answers among the newer members, or "". It also reports whether such a
// successor is a voter.
func (m *Manager) findSuccessor(s memberState, newer []raftgroup.Member, now time.Time) (found transport.NodeID, votes bool) {
	for _, id := range m.config.Successors(s.id) {
		at := slices.IndexFunc(newer, func(member raftgroup.Member) bool { return member.ID == id })
		if at < 0 || !m.answers(id, now) {
			continue
		}
		if newer[at].Observer && !s.isObserver() {
			// An observer may have got the address of a voter that is only restarting. If it counted as the
			// successor, a standby would replace that voter within seconds.
			continue
		}
		found = id
		votes = votes || newer[at].Voter
	}
	return found, votes
}

// reportSilent warns once of each lost voter. It is called when no change is due, so nothing can replace that voter.
func (m *Manager) reportSilent(states []memberState) {
	for _, s := range states {
		if !s.voter || !m.isLost(s) {
			delete(m.warned, s.id)
			continue
		}
		if !m.warned[s.id] {
			m.config.Log.Warn("a member does not answer, and there is no standby to replace it: start a new node with --join, or remove the member",
				"member", s.id, "name", m.config.Name(s.id), "silent", s.silent.Round(time.Second).String())
			m.warned[s.id] = true
		}
	}
}

// Silent returns how long ago each other member last answered a heartbeat of this node, if this node
// leads and the member has answered at all. It takes no lock.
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
