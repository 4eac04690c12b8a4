package raftgroup

import (
	"context"
	"math"
	"time"

	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

// In a handover, a leader tells another voter to campaign, for a reason such as its slow disk. The successor may have the same
// problem, and leadership could then circle forever. So a reason has a cooldown before it can cause the next handover, and a
// former leader has a cooldown before it is preferred again. Both double with each repetition (package leaderpolicy).
//
// The next leader enforces those cooldowns, and any voter may be the next leader. The history cannot be in the log, because a
// leader that cannot commit needs it most. So each member keeps its own history in Group.leaderChanges, and this file fills
// it. The leader sends all members a notice before it hands over. When a member sees the next leader, it records the change
// with the reason from that notice.
//
//	notice  u8 1 | term u64 | uvarint len, name of the reason | uvarint count
//
// The first byte is the version of the format, and term is the term that is to end. count is the number of handovers in a row
// for that reason, including this one, because a member that was away has missed some.
//
// Safety does not depend on the notice, and it is never sent again. A member without a notice records that the leader has
// failed.
//
// The goroutine of placement.run sends the notice, and the goroutine that reads the connection receives it. Group.leaderChanges
// has its own lock.

// observeLeader records the leader that raft knows, and returns why that leader was elected; "" if the reason is not known.
// Any goroutine may call it, repeatedly: each change is recorded once.
func (g *Group) observeLeader(i *instance) string {
	term := i.raft.CurrentTerm()
	leader := g.Leader()
	// raft cannot return both at once. If the term has changed meanwhile, the leader may belong to either term, and the history
	// could get a change that never happened. A later call records the leader.
	if i.raft.CurrentTerm() != term {
		return ""
	}
	return g.leaderChanges.Observe(leader.ID, term, g.config.ElectionTimeout)
}

// announceHandover records the notice on this node and sends it to all other members. It waits for no answer. The notice
// reaches the successor before the request to campaign (TimeoutNow), because both use the same connection.
func (g *Group) announceHandover(term uint64, reason leaderpolicy.Reason) {
	// Recent calls of operations that an older release lacks prolong one of the cooldowns, which NextCount allows for.
	g.placement.mu.Lock()
	newerUsed := g.placement.newerUsed
	g.placement.mu.Unlock()
	count := g.leaderChanges.History().NextCount(reason, newerUsed, time.Now(), g.config.ElectionTimeout)
	g.expectHandover(g.config.Self, term, reason, count)

	body := wire.Encode(32).U64(term).Bytes([]byte(reason.Name())).Uvarint(uint64(count)).Body
	ignoreAnswer := func([]byte, error) {}
	for _, server := range g.servers() {
		member := g.config.member(server.ID)
		if member.ID != g.config.Self {
			_ = g.config.RPC.transport.Send(member, transport.Control, transport.MethodHandover, body, ignoreAnswer)
		}
	}
}

// handleHandover receives the notice of announceHandover.
func (r *RPC) handleHandover(_ context.Context, from transport.Member, body []byte, reply func([]byte, error)) {
	d := wire.Decode(body)
	term := d.U64()
	reason := leaderpolicy.ReasonNamed(string(d.Bytes()))
	count := min(d.Uvarint(), math.MaxInt16) // so that no count overflows an int
	if err := d.End(); err != nil {
		reply(nil, err)
		return
	}
	if g := r.group.Load(); g != nil {
		g.expectHandover(from.ID, term, reason, int(count))
	}
	reply(nil, nil)
}

// expectHandover records a notice, if it is from the leader and the term that this node has last observed. The notice expires
// after the time that a slow election may take. The handover may fail, and must not explain a later crash of that leader.
func (g *Group) expectHandover(leader transport.NodeID, term uint64, reason leaderpolicy.Reason, count int) {
	g.leaderChanges.Expect(leader, term, reason, count, voteTimeouts*g.config.ElectionTimeout)
}

// reportedPriority returns the priority that this node reports to its leader, which hands over to a voter with a higher priority
// than its own. During this node's cooldown that is the lowest priority. The leader would normally observe the cooldown by
// itself, but it has no history if it has restarted.
func (g *Group) reportedPriority() int64 {
	if g.leaderChanges.History().PassesOver(g.config.Self, time.Now(), g.config.ElectionTimeout) {
		return math.MinInt64
	}
	return int64(g.config.Priority)
}
