package raftgroup

import (
	"context"
	"math"
	"time"

	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A leader tells all members why it hands over. Releases up to v0.3.0 refuse the notice, and send none.
//
//	notice  u8 1 | term u64 | uvarint len, name of the reason | uvarint count

// observeLeader records the leader that raft knows, and returns why it was elected; "" if that is not known.
func (g *Group) observeLeader(i *instance) string {
	term, leader := i.raft.CurrentTerm(), g.Leader()
	if i.raft.CurrentTerm() != term {
		return ""
	}
	return g.leaderChanges.Observe(leader.ID, term, g.config.ElectionTimeout)
}

// announceHandover sends the notice, and waits for no answer. It reaches the successor before TimeoutNow, because both use
// one connection.
func (g *Group) announceHandover(term uint64, reason leaderpolicy.Reason) {
	g.placement.mu.Lock()
	newerUsed := g.placement.newerUsed
	g.placement.mu.Unlock()
	count := g.leaderChanges.History().NextCount(reason, newerUsed, time.Now(), g.config.ElectionTimeout)
	g.leaderChanges.Expect(g.config.Self, term, reason, count, voteTimeouts*g.config.ElectionTimeout)
	body := wire.Encode(32).U64(term).Bytes([]byte(reason.Name())).Uvarint(uint64(count)).Body
	for _, server := range g.servers() {
		if member := g.config.member(server.ID); member.ID != g.config.Self {
			_ = g.config.RPC.transport.Send(member, transport.Control, transport.MethodHandover, body, func([]byte, error) {})
		}
	}
}

func (r *RPC) handleHandover(_ context.Context, from transport.Member, body []byte, reply func([]byte, error)) {
	d := wire.Decode(body)
	term, reason, count := d.U64(), leaderpolicy.ReasonNamed(string(d.Bytes())), min(d.Uvarint(), math.MaxInt16)
	if g := r.group.Load(); g != nil && d.End() == nil {
		g.leaderChanges.Expect(from.ID, term, reason, int(count), voteTimeouts*g.config.ElectionTimeout)
	}
	reply(nil, d.End())
}

// reportedPriority returns the priority that this node tells its leader: the lowest during its cooldown. The leader
// may not know of that, if it has restarted or runs v0.3.0.
func (g *Group) reportedPriority() int64 {
	if g.leaderChanges.History().PassesOver(g.config.Self, time.Now(), g.config.ElectionTimeout) {
		return math.MinInt64
	}
	return int64(g.config.Priority)
}
