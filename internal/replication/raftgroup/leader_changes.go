package raftgroup

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

// A leader tells all members why it hands over. Releases up to v0.3.0 refuse the notice, and send none.
//
//	notice  u8 1 | term u64 | uvarint len, name of the reason | uvarint count

// leaderChanges records the changes of leader that this node observes. The zero value is ready.
type leaderChanges struct {
	// mu guards the fields below.
	mu sync.Mutex
	// leader is the newest one that this node has known, in term. cause says why it was elected; it is empty for the first.
	leader transport.NodeID
	term   uint64
	cause  string
	// missed is since when this node has known no leader; zero while it knows one.
	missed  time.Time
	notice  handoverNotice
	history leaderHistory
}

// handoverNotice announces the end of a term. It expires, because the handover may fail.
type handoverNotice struct {
	term   uint64
	reason Reason
	// count is the number of handovers in a row for the reason, with this one. A member that was away has missed some.
	count   int
	expires time.Time
}

// observe records the leader of a term, unless it is known. It returns why that leader was elected.
func (c *leaderChanges) observe(leader transport.NodeID, term uint64, timeout time.Duration) (cause string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ended := cmp.Or(c.missed, time.Now())
	if leader == "" {
		c.missed = ended
		return ""
	}
	c.missed = time.Time{}
	if term < c.term || term == c.term && leader == c.leader {
		return c.cause
	}
	reason := reasonLost
	if c.notice.term == c.term && ended.Before(c.notice.expires) {
		reason = c.notice.reason
	}
	if c.leader != "" {
		c.cause = "the previous leader was replaced because " + reason.String()
	}
	if c.leader != "" && c.leader != leader {
		c.history = c.history.after(c.leader, reason, ended, timeout)
		if past := &c.history.handovers[reason]; reason != reasonLost && !reason.requested() {
			past.count = max(past.count, c.notice.count)
		}
	}
	c.leader, c.term = leader, term
	return c.cause
}

// expect records that the leader of a term hands over.
func (c *leaderChanges) expect(leader transport.NodeID, term uint64, reason Reason, count int, timeout time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if leader == c.leader && term == c.term {
		c.notice = handoverNotice{term, reason, count, time.Now().Add(voteTimeouts * timeout)}
	}
}

func (c *leaderChanges) past() leaderHistory {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.history
}

// observeLeader records the leader that raft knows, and returns why it was elected; "" if that is not known.
func (g *Group) observeLeader(i *instance) string {
	term, leader := i.raft.CurrentTerm(), g.Leader()
	if i.raft.CurrentTerm() != term {
		return ""
	}
	return g.changes.observe(leader.ID, term, g.config.ElectionTimeout)
}

// announceHandover sends the notice, and waits for no answer. It reaches the successor before TimeoutNow, because both use
// one connection.
func (g *Group) announceHandover(term uint64, reason Reason) {
	g.placement.mu.Lock()
	newerUsed := g.placement.newerUsed
	g.placement.mu.Unlock()
	count := g.changes.past().nextCount(reason, newerUsed, time.Now(), g.config.ElectionTimeout)
	g.changes.expect(g.config.Self, term, reason, count, g.config.ElectionTimeout)
	body := encode(32).u64(term).bytes([]byte(reasonTexts[reason].name)).uvarint(uint64(count)).body
	for _, server := range g.servers() {
		if member := g.config.member(server.ID); member.ID != g.config.Self {
			_ = g.config.RPC.transport.Send(member, transport.Control, transport.MethodHandover, body, func([]byte, error) {})
		}
	}
}

func (r *RPC) handleHandover(_ context.Context, from transport.Member, body []byte, reply func([]byte, error)) {
	d := decode(body)
	term, reason, count := d.u64(), reasonNamed(string(d.bytes())), min(d.uvarint(), math.MaxInt16)
	if g := r.group.Load(); g != nil && d.end() == nil {
		g.changes.expect(from.ID, term, reason, int(count), g.config.ElectionTimeout)
	}
	reply(nil, d.end())
}

// reportedPriority returns the priority that this node tells its leader: the lowest during its cooldown. The leader
// may not know of that, if it has restarted or runs v0.3.0.
func (g *Group) reportedPriority() int64 {
	if g.changes.past().members[g.config.Self].losses.coolsDown(time.Now(), g.config.ElectionTimeout) {
		return math.MinInt64
	}
	return int64(g.config.Priority)
}
