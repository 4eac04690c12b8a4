package peers

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/dial"
)

const (
	// knockAfter is how long after its last answer a member counts as absent: its next ping is overdue.
	knockAfter = searchInterval + overlapInterval
	// overlapInterval is the time between knocks while an earlier knock is connecting. It is below loopbackWaitMax.
	overlapInterval = 150 * time.Millisecond
	// acceptedInterval is the time between knocks while an earlier knock has a connection but no answer. More
	// connections would keep a slow link, proxy or member from ever answering in time.
	acceptedInterval = time.Second
	// followerInterval is the time between the knocks of one follower at another. They matter only if the leader does
	// not reach the address.
	followerInterval = 500 * time.Millisecond
	// knockTimeout bounds a knock: three round trips of a second, with TLS. So at most 3 s / overlapInterval = 20
	// knocks are pending for each member.
	knockTimeout = 3 * time.Second
)

// knocker dials the address of each absent member, so that a new node at that address hears of this cluster before it
// forms its own; see clusterpolicy/rival.go. Only the lack of answers counts, never the kind of error. Each knock has a new
// connection, because an earlier one may be half-open, or wait for a retransmission or a proxy.
type knocker struct {
	exchange *exchange

	mu sync.Mutex // guards targets and their fields
	// targets has the other members whose addresses are known.
	targets map[transport.Member]*knockTarget
}

// knockTarget is the state of the knocks at one member.
type knockTarget struct {
	// absentAt is when knocks begin, unless the member answers before.
	absentAt time.Time
	// knocked is when the last knock began, and pending how many knocks have not ended.
	knocked time.Time
	pending int
	// accepted is how many of the pending knocks have a connection.
	accepted int
}

// interval returns the time between two knocks.
func (t *knockTarget) interval(c Config, betweenFollowers bool) time.Duration {
	switch {
	case t.accepted > 0:
		return acceptedInterval
	case betweenFollowers:
		return followerInterval
	case t.pending > 0:
		return overlapInterval
	}
	return c.loopbackWait() / 3
}

// run knocks until ctx ends.
func (k *knocker) run(ctx context.Context) {
	var knocks sync.WaitGroup
	defer knocks.Wait()
	for {
		k.updateTargets()
		due, pause := k.takeDue()
		for member, target := range due {
			knocks.Go(func() { k.knock(ctx, member, target) })
		}
		if !backoff.Sleep(ctx, pause) {
			return
		}
	}
}

// updateTargets follows changes of the members and their addresses.
func (k *knocker) updateTargets() {
	members, self := k.exchange.Members(), k.exchange.dir.Identity().Node
	k.mu.Lock()
	defer k.mu.Unlock()
	targets := make(map[transport.Member]*knockTarget)
	for _, m := range members {
		if m.Observer { // a node at its address forms no cluster, and many may be gone
			continue
		}
		if known := k.targets[m.Member]; known != nil {
			targets[m.Member] = known
		} else if m.ID != self && m.Addr != "" {
			targets[m.Member] = &knockTarget{absentAt: time.Now().Add(knockAfter)}
		}
	}
	k.targets = targets
}

// takeDue returns the targets whose knock is due, counted as pending, and the time until the next check.
func (k *knocker) takeDue() (due map[transport.Member]*knockTarget, pause time.Duration) {
	e := k.exchange
	leader, self := e.replica.Status().Leader.ID, e.dir.Identity().Node
	k.mu.Lock()
	defer k.mu.Unlock()
	due, pause = make(map[transport.Member]*knockTarget), cadence.Until(searchInterval)
	for member, target := range k.targets {
		interval := target.interval(e.config, leader != "" && leader != self && leader != member.ID)
		wait := max(time.Until(target.absentAt), time.Until(target.knocked.Add(interval)))
		if wait <= 0 {
			target.knocked = time.Now()
			target.pending++
			due[member] = target
			wait = interval
		}
		pause = min(pause, wait)
	}
	return due, pause
}

func (k *knocker) knock(ctx context.Context, member transport.Member, target *knockTarget) {
	ctx, cancel := context.WithTimeout(ctx, knockTimeout)
	defer cancel()
	accepted := 0
	ctx = context.WithValue(ctx, onConnectKey{}, sync.OnceFunc(func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		accepted++
		target.accepted++
	}))
	k.note(member, k.exchange.port.Knock(ctx, member))
	k.mu.Lock()
	defer k.mu.Unlock()
	target.pending--
	target.accepted -= accepted
}

// onConnectKey is the context key of a function that tracedNetwork calls when it has a connection.
type onConnectKey struct{}

// tracedNetwork returns the network of the node. It tells a knock of its connection, before the handshake.
func (c Config) tracedNetwork() dial.Network {
	network := c.Platform.Network.WithDefaults()
	if c.Dial != nil {
		network = dial.Network{Connect: c.Dial}
	}
	connect := network.Connect
	network.Connect = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := connect(ctx, addr)
		if onConnect, ok := ctx.Value(onConnectKey{}).(func()); ok && err == nil {
			onConnect()
		}
		return conn, err
	}
	return network
}

// note postpones the knocks at a member if the result of a ping or a knock shows that they are not needed.
func (k *knocker) note(member transport.Member, result error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if target := k.targets[member]; target != nil && isAnswerFromCluster(result) {
		target.absentAt = time.Now().Add(knockAfter)
	}
}

// isAnswerFromCluster reports whether the result of a call came from a node that is in a cluster, this one or another.
func isAnswerFromCluster(result error) bool {
	if refused, ok := errors.AsType[*transport.RefusedError](result); ok {
		return refused.Reason != transport.NoCluster
	}
	_, answered := errors.AsType[*transport.RemoteError](result)
	return answered || result == nil
}
