package raftgroup

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/transport"
)

// hashicorp/raft keeps a leader for as long as a majority answers its heartbeats. Quorate has many reasons to prefer another
// voter, such as a slow or full disk, a damaged state, a higher priority or an operator's request. If each feature transferred
// leadership by itself, they would undo each other. So features only give reasons, and this file owns the "placement" of the
// leader. A transfer is called a handover, and a "claim" is a reason with the voters that would satisfy it.
//
//	the monitor     finds that this node is slow or commits nothing          leader_monitor.go
//	the decision    ranks the reasons and the candidates, without I/O        package leaderpolicy
//	the handover    probes the candidates, and tells one to campaign         handover.go, probe.go
//
// The invariant is that at most one handover runs at a time, for the reason of the highest rank that is due. Safety depends on
// none of this: votes alone decide who leads.
//
// The goroutine of placement.run decides and hands over. Any goroutine may give it a reason, through Suggest or
// TransferLeadership, and the monitor wakes it at each check.

// placement decides when this node hands leadership over, and to whom.
type placement struct {
	group *Group
	// woken receives a value when a reason may have appeared.
	woken    chan struct{}
	requests chan transferRequest
	// requesting counts the callers that wait to send to requests. A handover of a lower rank gives way to them.
	requesting atomic.Int32
	// handingOver is true while this node refuses entries, because it hands over. proposals counts the entries that were
	// submitted and not answered yet, which the handover waits for.
	handingOver atomic.Bool
	proposals   atomic.Int32

	// Only the goroutine of run uses these. term is the term of the last step, and attempts delays a reason whose
	// handover has failed.
	term     uint64
	attempts leaderpolicy.Attempts

	// mu guards the fields below.
	mu sync.Mutex
	// suggested has the time of each recent call of Suggest.
	suggested map[suggestion]time.Time
	// newerUsed is the time of the last call of NoteNewerOperation.
	newerUsed time.Time
}

// suggestion is the arguments of Suggest, and the term in which it was called.
type suggestion struct {
	term   uint64
	reason leaderpolicy.Reason
	to     transport.NodeID
}

// transferRequest is a claim whose caller waits until done is closed.
type transferRequest struct {
	leaderpolicy.Claim
	done chan struct{}
}

const (
	// transferTimeout bounds how long TransferLeadership waits.
	transferTimeout = 2 * time.Second
	// suggestionTime is for how long a suggestion counts. Calls that wait for it are retried far more often.
	suggestionTime = time.Second
)

func newPlacement(g *Group) *placement {
	return &placement{group: g, woken: make(chan struct{}, 1), requests: make(chan transferRequest), suggested: make(map[suggestion]time.Time)}
}

// Suggest gives a reason why a voter should lead instead of this node, or any voter if to is empty. It returns immediately.
// The caller repeats it for as long as the reason lasts.
func (g *Group) Suggest(reason leaderpolicy.Reason, to transport.NodeID) {
	term, err := g.LeaderTerm()
	if err != nil {
		return
	}
	p := g.placement
	p.mu.Lock()
	defer p.mu.Unlock()
	key := suggestion{term, reason, to}
	if _, known := p.suggested[key]; !known {
		p.wake()
	}
	p.suggested[key] = time.Now()
}

// NoteNewerOperation records a call of an operation that an earlier leader did not know. That outranks leaderpolicy.ReasonMigration.
func (g *Group) NoteNewerOperation() {
	g.placement.mu.Lock()
	defer g.placement.mu.Unlock()
	g.placement.newerUsed = time.Now()
}

type shutdownKey struct{}

// ForShutdown returns a context with which TransferLeadership gives leaderpolicy.ReasonShutdown instead of leaderpolicy.ReasonOperator.
func ForShutdown(ctx context.Context) context.Context {
	return context.WithValue(ctx, shutdownKey{}, true)
}

// TransferLeadership hands over to a voter if this node leads: to the best one, unless to names one. It returns when
// another node leads, the attempt has failed, ctx ends, or after transferTimeout. The attempt may continue then.
func (g *Group) TransferLeadership(ctx context.Context, to transport.NodeID) {
	if !g.IsLeader() {
		return
	}
	request := transferRequest{leaderpolicy.Claim{Reason: leaderpolicy.ReasonOperator}, make(chan struct{})}
	if ctx.Value(shutdownKey{}) != nil {
		request.Reason = leaderpolicy.ReasonShutdown
	}
	if slices.Contains(g.Voters(), string(to)) {
		request.To = []transport.NodeID{to}
	}
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	if g.placement.submit(ctx, request) {
		select {
		case <-request.done:
		case <-ctx.Done():
		}
	}
}

// submit passes a request to run, and reports whether it could.
func (p *placement) submit(ctx context.Context, request transferRequest) bool {
	select {
	case p.requests <- request:
		return true // also if ctx has ended
	default:
	}
	p.requesting.Add(1)
	defer p.requesting.Add(-1)
	select {
	case p.requests <- request:
		return true
	case <-ctx.Done():
	case <-p.group.ctx.Done():
	}
	return false
}

func (p *placement) wake() {
	select {
	case p.woken <- struct{}{}:
	default:
	}
}

// run hands over whenever that is due, until the group closes.
func (p *placement) run() {
	for {
		select {
		case <-p.woken:
			p.step()
		case request := <-p.requests:
			p.step(request.Claim)
			close(request.done)
		case <-p.group.ctx.Done():
			return
		}
	}
}

// step makes one decision, and carries it out.
func (p *placement) step(requested ...leaderpolicy.Claim) {
	g := p.group
	i := g.current.Load()
	if i == nil || i.raft.State() != raft.Leader {
		return
	}
	p.term = i.raft.CurrentTerm()
	g.observeLeader(i)
	decided, due := leaderpolicy.Decide(p.situation(i, requested))
	if !due {
		return
	}
	campaigned := newHandover(g, i, p.term, decided).run()
	if leader := g.Leader().ID; leader != "" && leader != g.config.Self { // it has succeeded
		p.attempts = leaderpolicy.Attempts{}
		return
	}
	p.attempts.Postpone(decided.Reason, campaigned, time.Now(), g.config.ElectionTimeout)
}

// situation collects the input of a decision.
func (p *placement) situation(i *instance, claims []leaderpolicy.Claim) leaderpolicy.Situation {
	g := p.group
	s := leaderpolicy.Situation{
		Now: time.Now(), Timeout: g.config.ElectionTimeout, Priority: int64(g.config.Priority), Condition: g.fitness(),
		Claims: claims, Attempts: p.attempts, History: g.leaderChanges.History(),
	}
	for _, f := range i.transport.followers.of(g.OtherVoters()) {
		s.Voters = append(s.Voters, f.state(p.term, &g.config))
	}
	s.Snapshotting = slices.ContainsFunc(g.servers(), func(m raft.Server) bool {
		if g.config.isObserver(m) || !i.transport.holds.Receiving(m.ID) {
			return false
		}
		// An attempt after a failed attempt does not count, since the attempts may never end.
		return i.transport.followers.get(transport.NodeID(m.ID)).snapshotFailedTerm != p.term
	})
	if d := g.monitor.degradation.Load(); d != nil {
		s.Claims = append(s.Claims, leaderpolicy.Claim{Reason: d.reason})
	}
	if g.monitor.saturation.rate.Load() > 0 {
		s.Claims = append(s.Claims, leaderpolicy.Claim{Reason: leaderpolicy.ReasonLowBandwidth})
	}
	if g.Aside.Err() != nil {
		s.Claims = append(s.Claims, leaderpolicy.Claim{Reason: leaderpolicy.ReasonDiskSpace})
	}
	p.addSuggestions(&s)
	return s
}

// addSuggestions adds one claim for each suggested reason, and forgets the suggestions that no longer count.
func (p *placement) addSuggestions(s *leaderpolicy.Situation) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.NewerUsed = p.newerUsed
	members := make(map[leaderpolicy.Reason][]transport.NodeID)
	for key, at := range p.suggested {
		if key.term < p.term || s.Now.Sub(at) > suggestionTime {
			delete(p.suggested, key)
		} else {
			members[key.reason] = append(members[key.reason], key.to)
		}
	}
	for reason, to := range members {
		if slices.Contains(to, "") {
			to = nil
		}
		s.Claims = append(s.Claims, leaderpolicy.Claim{Reason: reason, To: to})
	}
}
