package diskspace

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage"
)

// spacePatience is how long the leader waits for the report of a member, beyond two round trips.
const spacePatience = 250 * time.Millisecond

// reportTimeouts is for how many election timeouts a report counts. A slow disk or a busy link can delay several
// reports in a row. A voter that is down counts as stalled sooner.
const reportTimeouts = 5

// spaceTerms is what the leader has decided about a member. It is the request of MethodSpace, as JSON; null leaves
// the terms as they are. Before it gets any, a node catches up only while it has headroom.
type spaceTerms struct {
	// Aside is true if the member is to store no entries, and Needed if there is no majority without it.
	Aside  bool `json:"aside,omitempty"`
	Needed bool `json:"needed,omitempty"`
	// Floor is the headroom below which the member stands aside, and Resume the one above which it returns.
	Floor  int64 `json:"floor"`
	Resume int64 `json:"resume"`
	// State is the size of the leader's state; 0 if it is unknown.
	State int64 `json:"state"`
	// ownState is not sent. It is the size of the member's state in its previous report, which is as old as State.
	ownState int64
}

// snapshotGivesRoom reports whether a member would have room with the leader's state, because data was deleted. Terms are up to
// two surveys old, so a member that has stored entries since then has more than State even without any deletion.
func (t *spaceTerms) snapshotGivesRoom(own storage.Headroom) bool {
	smaller := t.State > 0 && t.State < min(own.State, t.ownState)-resumeStep(own.Reserve)
	return smaller && (t.Needed || own.With(t.State) > t.Resume)
}

// spaceReport is the reply to MethodSpace, as JSON. The first four fields are as in storage.Headroom.
type spaceReport struct {
	Total      int64 `json:"total"`
	Reserve    int64 `json:"reserve"`
	State      int64 `json:"state"`
	Reclaiming bool  `json:"reclaiming,omitempty"`
	// Aside is true while the member stands aside.
	Aside bool `json:"aside,omitempty"`
	// OldData follows the name of the member in errors.
	OldData string `json:"old_data,omitempty"`
}

// survey asks the other members for their space while this node leads.
type survey struct {
	port *transport.Transport
	// roundTrip is Group.RoundTrip.
	roundTrip func(transport.Member) time.Duration
	// memory is for how long a report counts. One late answer must not make a member needed that stands aside.
	memory time.Duration
	// patience is the longest wait for a distant member. patient is set if the next question is to wait so long for the
	// learners: one of them is due for promotion, and may be slow to answer.
	patient  atomic.Bool
	patience time.Duration
	// answers has the last answer of each member within memory.
	answers map[transport.NodeID]spaceAnswer
}

// spaceAnswer is a report, when it arrived, and Gate.Written before it was asked for.
type spaceAnswer struct {
	memberSpace
	at      time.Time
	written int64
}

func (s *survey) forget() { s.answers = nil }

// ask tells the other members their terms in a plan, which may be nil, and returns those that answer.
func (s *survey) ask(ctx context.Context, self transport.NodeID, members []raftgroup.Member, plan *spacePlan, written int64) (others []memberSpace) {
	patient := s.patient.Swap(false)
	answers := make([]spaceAnswer, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		if m.ID == self {
			continue
		}
		answers[i] = s.answers[m.ID]
		patience := max(spacePatience, min(spacePatience+2*s.roundTrip(m.Member), s.patience))
		if patient && !m.Voter && !m.Observer {
			patience = max(patience, s.patience)
		}
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, patience)
			defer cancel()
			if report, err := s.askOne(ctx, m.Member, plan); err == nil {
				answers[i] = spaceAnswer{report, time.Now(), written}
			}
		})
	}
	asking.Wait()
	s.answers = make(map[transport.NodeID]spaceAnswer)
	for _, a := range answers {
		if time.Since(a.at) <= max(s.memory, 2*spacePatience) {
			s.answers[a.ID] = a
			if !a.Aside {
				a.Total -= written - a.written
			}
			others = append(others, a.memberSpace)
		}
	}
	return others
}

func (s *survey) askOne(ctx context.Context, member transport.Member, plan *spacePlan) (memberSpace, error) {
	var terms *spaceTerms
	if plan != nil {
		if t, known := plan.terms[member.ID]; known {
			terms = &t
		}
	}
	m := memberSpace{Member: member}
	request, err := json.Marshal(terms)
	if err != nil {
		return m, err
	}
	answer, err := s.port.Call(ctx, member, transport.Control, transport.MethodSpace, request)
	if err == nil {
		err = json.Unmarshal(answer, &m.spaceReport)
	}
	return m, err
}

// spaceServer answers the survey of a leader.
type spaceServer struct {
	calls   *inflight.Calls
	monitor func() (*Monitor, error)
}

// Serve registers the handler of the survey. monitor returns an error until the node is in a cluster.
func Serve(port *transport.Transport, calls *inflight.Calls, monitor func() (*Monitor, error)) {
	r := spaceServer{calls, monitor}
	port.Handle(transport.Control, transport.MethodSpace, r.serveSpace)
}

// serveSpace takes the terms of this node, which may be null, and replies with its report. This node then looks at its disk too.
func (r spaceServer) serveSpace(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	var terms *spaceTerms
	if err := json.Unmarshal(body, &terms); err != nil {
		reply(nil, err)
		return
	}
	s, err := r.monitor()
	if err != nil {
		reply(nil, err)
		return
	}
	if terms != nil && !s.group.IsLeader() {
		terms.ownState = s.reportedState.Load()
		s.terms.Store(terms)
	}
	accepted := r.calls.Run(func(context.Context) {
		s.wake()
		own, err := s.config.Machine.DiskHeadroom()
		switch {
		case errors.Is(err, errors.ErrUnsupported):
			reply(json.Marshal(spaceReport{Total: unlimitedSpace, Reserve: unlimitedSpace}))
		case err != nil:
			reply(nil, err)
		default:
			s.reportedState.Store(own.State)
			reply(json.Marshal(s.report(own)))
		}
	})
	if !accepted {
		reply(nil, inflight.Closing())
	}
}
