package peers

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// lostTimeouts is after how many election timeouts without an answer a member is reported as lost. One
// that restarts takes less.
const lostTimeouts = 3

// presence knows which members answer this node, and logs when one is lost or is back.
type presence struct {
	log *slog.Logger
	// lostAfter is how long a member must not answer before it is reported.
	lostAfter time.Duration
	// describe returns the name and the address of a member.
	describe func(transport.NodeID) string

	// recoverCommand is Config.RecoverCommand.
	recoverCommand string
	// awaited says what a new node waits for before it is in a cluster; nil if nothing.
	awaited atomic.Pointer[[]string]
	// joining is true if a new node has found a cluster, and waits to be admitted.
	joining atomic.Bool
	// unheard is the leader that other members know while this node has none; nil otherwise.
	unheard atomic.Pointer[transport.NodeID]

	// mu guards the fields below.
	mu sync.Mutex
	// silent has the members that did not answer the last time.
	silent map[transport.NodeID]*silence
	// majorityLost is true if the majority of the voters is reported as lost.
	majorityLost bool
}

func newPresence(c Config, describe func(transport.NodeID) string) *presence {
	return &presence{log: c.Log, lostAfter: lostTimeouts * c.ElectionTimeout, describe: describe, recoverCommand: c.RecoverCommand}
}

// silence is the time for which a member has not answered.
type silence struct {
	since    time.Time
	reported bool
}

// note notes the result of a call to each of the other members. All members have this many votes.
func (p *presence) note(others []raftgroup.Member, errs []error, votes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	silent, lost := make(map[transport.NodeID]*silence), 0
	for i, m := range others {
		before := p.silent[m.ID]
		switch {
		case errs[i] == nil:
			if before != nil && before.reported {
				p.log.Info("a member answers again", "member", p.describe(m.ID), "silent", before.duration())
			}
			continue
		case before == nil:
			before = &silence{since: time.Now()}
		case !before.reported && time.Since(before.since) >= p.lostAfter:
			before.reported = true
			p.log.Warn("a member does not answer", "member", p.describe(m.ID), "silent", before.duration(), "error", errs[i])
		}
		silent[m.ID] = before
		if before.reported && m.Voter {
			lost++
		}
	}
	p.silent = silent // without members that were removed
	p.majorityLost = votes-lost <= votes/2
}

func (s *silence) duration() string { return time.Since(s.since).Round(time.Second).String() }

// missing returns the members that do not answer, each with its address.
func (p *presence) missing() (members []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id := range p.silent {
		members = append(members, p.describe(id))
	}
	slices.Sort(members)
	return members
}

// describeMissing says in a sentence which members do not answer; "" if all do.
func (p *presence) describeMissing() string {
	switch missing := p.missing(); len(missing) {
	case 0:
		return ""
	case 1:
		return missing[0] + " does not answer"
	default:
		return JoinNames(missing) + " do not answer"
	}
}

// noteLeader notes a leader that a member has named while this node has had none for a time; "" for no such leader.
// During an election members still name the old leader, or already the new one, so the first moments do not count.
func (p *presence) noteLeader(leader transport.NodeID, leaderless time.Duration) {
	if leader == "" || leaderless < p.lostAfter {
		p.unheard.Store(nil)
		return
	}
	p.unheard.Store(&leader)
}

// describeUnheard returns the name and the address of the leader that this node does not hear; "" if there is none.
func (p *presence) describeUnheard() string {
	if leader := p.unheard.Load(); leader != nil {
		return p.describe(*leader)
	}
	return ""
}

// advice returns the command for a cluster that has lost its majority permanently; "" if it has one, or if the
// missing members may just be starting.
func (p *presence) advice() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.majorityLost {
		return ""
	}
	return p.recoverCommand
}
