package raftgroup

import (
	"maps"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/transport"
)

// followers is what this node has learned of the other members while it led. The zero value is ready.
type followers struct {
	// mu guards known. It has one element for each member that was led since raft started, until its removal.
	mu    sync.Mutex
	known map[transport.NodeID]*follower
}

// follower is a member as its leader sees it.
type follower struct {
	transport.Member
	// heartbeat is when the newest heartbeat was sent that the member accepted, and roundTrip how long that took.
	heartbeat time.Time
	roundTrip time.Duration
	times     linkTimes
	// stored is the last entry of the newest append that the member accepted. That was in storedTerm, at accepted.
	// advanced is when stored last changed.
	stored, storedTerm uint64
	accepted, advanced time.Time
	// failedTerm is the term in which an append has failed since then; 0 if none has. rejects is true if the member found
	// that append invalid, so that sending it again is no progress.
	failedTerm uint64
	rejects    bool
	// snapshotFailedTerm is the term in which a snapshot has failed since then, although heartbeats were answered; 0 if none has.
	snapshotFailedTerm uint64
	// checkedIn is when the member last checked in, and report what it said. answered is when it last said that the
	// answers arrive.
	checkedIn, answered time.Time
	report              checkIn
	// healthySince is when the member began to check in as healthy without a gap, if it is healthy.
	healthySince time.Time
}

// noteStored is called when the member has the log of a term up to last.
func (f *follower) noteStored(term, last uint64) {
	f.accepted = time.Now()
	if last != f.stored {
		f.advanced = f.accepted
	}
	f.stored = last
	f.storedTerm = term
	f.failedTerm = 0
	f.rejects = false
	f.snapshotFailedTerm = 0
}

// get returns what is known of a member, without its address.
func (f *followers) get(id transport.NodeID) follower {
	f.mu.Lock()
	defer f.mu.Unlock()
	if known := f.known[id]; known != nil {
		return *known
	}
	return follower{}
}

// update changes what is known of a member.
func (f *followers) update(id transport.NodeID, change func(*follower)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	known := f.known[id]
	if known == nil {
		if f.known == nil {
			f.known = make(map[transport.NodeID]*follower)
		}
		known = new(follower)
		f.known[id] = known
	}
	change(known)
}

// forget drops what is known of the nodes that are no longer members.
func (f *followers) forget(isGone func(transport.NodeID) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.known, func(id transport.NodeID, _ *follower) bool { return isGone(id) })
}

// of returns what is known of some members.
func (f *followers) of(members []transport.Member) []follower {
	f.mu.Lock()
	defer f.mu.Unlock()
	copies := make([]follower, len(members))
	for i, member := range members {
		if known := f.known[member.ID]; known != nil {
			copies[i] = *known
		}
		copies[i].Member = member
	}
	return copies
}

// healthy reports whether the member answers heartbeats, and said within the last contactTimeouts that it can serve.
func (f follower) healthy(timeout time.Duration) bool {
	return f.report.healthy && time.Since(f.checkedIn) < contactTimeouts*timeout && time.Since(f.heartbeat) < 2*f.roundTrip+timeout/2
}

// state describes a voter for the decision of the leader of a term.
func (f follower) state(term uint64, config *Config) leaderpolicy.Voter {
	v := leaderpolicy.Voter{
		ID: f.ID, Priority: f.report.priority, Condition: f.report.condition, Healthy: f.healthy(config.ElectionTimeout),
		Failing: f.failedTerm == term, Slow: f.times.sync() >= config.slowThreshold(), Stored: f.stored,
	}
	if v.Healthy {
		v.HealthyFor = time.Since(f.healthySince)
	}
	return v
}

// linkDelay returns how long a message to the member and its answer take, or have taken so far, in the worse of the
// two directions in which connections are dialed. This node has led for a given time. If it has congested its own link, small
// messages queue behind large ones, so only a long silence counts.
func (f follower) linkDelay(led, timeout time.Duration, congested bool) time.Duration {
	silent := min(time.Since(f.checkedIn), led)
	if congested && silent <= contactTimeouts*timeout {
		return 0
	}
	if !congested { // a connection that has lost an answer still carries requests
		silent = min(time.Since(f.answered), led)
	}
	// raft pauses for up to a fifth of the timeout between two heartbeats (replication.go: heartbeat).
	delay := max(f.roundTrip, min(time.Since(f.heartbeat)-f.roundTrip, led)-timeout/5)
	if silent > timeout {
		delay = max(delay, silent-timeout/checkInsPerTimeout)
	}
	return delay
}
