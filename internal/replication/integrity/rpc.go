package integrity

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

var errNotRunning = errors.New("the node is starting or closing")

// method is a question that one member asks another one, or itself.
type method[Request, Reply any] struct {
	number transport.Method
	answer func(m *Monitor, ctx context.Context, from transport.NodeID, request Request) (Reply, error)
}

// Serve lets other members reach the monitor through a port that has not started.
func (m *Monitor) Serve(port *transport.Transport) {
	prepareMethod.serve(m, port)
	digestMethod.serve(m, port)
	reportMethod.serve(m, port)
	conditionMethod.serve(m, port)
	verifyMethod.serve(m, port)
	rowMethod.serve(m, port)
}

// class returns the connection for a method. A row is too large for urgent messages.
func (q method[Request, Reply]) class() transport.Class {
	if q.number == transport.MethodRow {
		return transport.Calls
	}
	return transport.Control
}

func (q method[Request, Reply]) serve(m *Monitor, port *transport.Transport) {
	port.Handle(q.class(), q.number, func(ctx context.Context, from transport.Member, body []byte, reply func([]byte, error)) {
		var request Request
		if err := json.Unmarshal(body, &request); err != nil {
			reply(nil, err)
			return
		}
		accepted := m.isStarted() && m.start(func() {
			ctx, cancel := m.whileRunning(ctx)
			defer cancel()
			if answer, err := q.answer(m, ctx, from.ID, request); err != nil {
				reply(nil, err)
			} else {
				reply(json.Marshal(answer))
			}
		})
		if !accepted {
			reply(nil, errNotRunning)
		}
	})
}

// whileRunning returns a context that also ends when the node closes.
func (m *Monitor) whileRunning(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(m.ctx, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

func (q method[Request, Reply]) ask(ctx context.Context, m *Monitor, to transport.Member, request Request) (reply Reply, err error) {
	if to.ID == m.parts.Self {
		return q.answer(m, ctx, to.ID, request)
	}
	body, err := json.Marshal(request)
	if err == nil {
		body, err = m.parts.Port.Call(ctx, to, q.class(), q.number, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &reply)
	}
	return reply, err
}

// askAll asks some members at the same time, and returns the replies of those that have answered and the errors of the others.
func (q method[Request, Reply]) askAll(ctx context.Context, m *Monitor, members []raftgroup.Member, request Request) (map[transport.NodeID]Reply, map[transport.NodeID]error) {
	replies, errs := make(map[transport.NodeID]Reply), make(map[transport.NodeID]error)
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, member := range members {
		asking.Go(func() {
			reply, err := q.ask(ctx, m, member.Member, request)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs[member.ID] = err
			} else {
				replies[member.ID] = reply
			}
		})
	}
	asking.Wait()
	return replies, errs
}

func idsOf(members []raftgroup.Member) (ids []transport.NodeID) {
	for _, member := range members {
		ids = append(ids, member.ID)
	}
	return ids
}

func withoutObservers(members []raftgroup.Member) []raftgroup.Member {
	return slices.DeleteFunc(slices.Clone(members), func(member raftgroup.Member) bool { return member.Observer })
}

func votersOf(members []raftgroup.Member) (voters []transport.NodeID) {
	for _, member := range members {
		if member.Voter {
			voters = append(voters, member.ID)
		}
	}
	return voters
}
