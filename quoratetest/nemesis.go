package quoratetest

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/node"
)

// nemesis injects faults into a cluster: a sequence of network faults, and at the same time a
// sequence of node faults.
type nemesis struct {
	nodes *Cluster
	ctx   context.Context // ends with the faults

	// mu guards counts.
	mu     sync.Mutex
	counts map[string]int
}

// Faults and the pauses between them last from a fraction of an election to several elections.
const (
	quietMin, quietMax = 50 * time.Millisecond, 1500 * time.Millisecond
	faultMin, faultMax = 20 * time.Millisecond, 1200 * time.Millisecond
)

func between(r *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(r.Int64N(int64(most-least)))
}

// run injects a sequence of faults until s.ctx ends.
func (s *nemesis) run(r *rand.Rand, fault func(r *rand.Rand, length time.Duration)) {
	for {
		backoff.Sleep(s.ctx, between(r, quietMin, quietMax))
		if s.ctx.Err() != nil {
			return
		}
		fault(r, between(r, faultMin, faultMax))
	}
}

func (s *nemesis) count(kind string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[kind]++
}

// target returns a random node: half of the time the leader, if there is one.
func (s *nemesis) target(r *rand.Rand) *Node {
	drawn, leader := s.nodes.all()[r.IntN(len(s.nodes.all()))], r.IntN(2) == 0
	for _, n := range s.nodes.all() {
		if l := n.running(); leader && l != nil && l.status().Role == node.Leader {
			return n
		}
	}
	return drawn
}

// networkFault cuts off one or two nodes for a while.
func (s *nemesis) networkFault(r *rand.Rand, length time.Duration) {
	cut := []*Node{s.target(r)}
	if len(s.nodes.all()) > 3 && r.IntN(2) == 0 {
		cut = nil
		for _, i := range r.Perm(len(s.nodes.all()))[:2] {
			cut = append(cut, s.nodes.all()[i])
		}
	}
	s.count("cuts")
	s.nodes.Cut(cut...)
	backoff.Sleep(s.ctx, length)
	s.nodes.Heal()
}

// nodeFault stops, kills or pauses a node for a while, kills all nodes, or transfers leadership.
func (s *nemesis) nodeFault(r *rand.Rand, length time.Duration) {
	target, survives := s.target(r), r.IntN(101)
	switch kind := r.IntN(10); {
	case kind < 2:
		s.count("stops")
		s.nodes.Stop(target)
		backoff.Sleep(s.ctx, length)
		s.nodes.Start(target)
	case kind < 5:
		s.count("kills")
		target.exclusive(func() { target.kill(survives, r) })
		backoff.Sleep(s.ctx, length)
		s.nodes.Start(target)
	case kind < 6:
		s.count("outages")
		for _, n := range s.nodes.all() {
			n.exclusive(func() { n.kill(survives, r) })
		}
		backoff.Sleep(s.ctx, length)
		for _, n := range s.nodes.all() {
			s.nodes.Start(n)
		}
	case kind < 8:
		s.count("pauses")
		s.nodes.Pause(target)
		backoff.Sleep(s.ctx, length)
		s.nodes.Resume(target)
	default:
		s.transferFault(target, r.IntN(2) == 0, between(r, 0, 3*linkMax), length)
	}
}

// transferFault transfers leadership, and may cut off the old leader as soon as it has told its
// successor. Then it does not learn that it was deposed, and acts as leader for as long as it may.
func (s *nemesis) transferFault(target *Node, cut bool, delay, length time.Duration) {
	l := target.running()
	if l == nil {
		return
	}
	s.count("transfers")
	ctx, cancel := context.WithTimeout(s.ctx, length)
	defer cancel()
	if !cut {
		l.node.TransferLeadership(ctx)
		return
	}
	var transfer sync.WaitGroup
	transfer.Go(func() { l.node.TransferLeadership(ctx) })
	backoff.Sleep(s.ctx, delay)
	s.nodes.Cut(target)
	backoff.Sleep(s.ctx, length)
	s.nodes.Heal()
	transfer.Wait()
}
