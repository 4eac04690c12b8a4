package respapi

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/cadence"
)

const (
	// healthInterval is how often the monitor asks whether a failing node can serve, and servingInterval
	// how often it asks one that serves.
	healthInterval  = 100 * time.Millisecond
	servingInterval = 250 * time.Millisecond
	// leaveAfter is how long a node must be unable to serve before it sends its clients to another one. No node
	// can serve for a moment during an election. A node needs up to 2 s to notice that it is cut off, and libraries a
	// second to move, so clients are without service for less than 5 s.
	leaveAfter = 1500 * time.Millisecond
	// surveyAfter is when the node begins to ask the other members, so that it has their answers in time.
	surveyAfter = leaveAfter / 3
	// followTime is how long this node has to follow a new leader, once a member that it reaches can serve.
	followTime = time.Second
)

// outage describes a node that has been unable to serve for a while. It is immutable.
type outage struct {
	// began identifies the outage while the other fields are replaced.
	began  time.Time
	reason error
	// others has the addresses to which clients are sent, the best first. It is empty if no other node may serve.
	others []string
	// othersSilent is true if no address in others answers. Clients may try them, but none is listed as the primary.
	othersSilent bool
}

// text returns the text of the errors that clients get.
func (o *outage) text() string { return cannotServe(o.reason) }

func cannotServe(reason error) string { return "this node cannot serve: " + reason.Error() }

// healthMonitor follows whether the node can serve, and ends what waits on a node that cannot.
type healthMonitor struct {
	server *Server
	// failing is true if the node could not serve at the last check, even briefly.
	failing atomic.Bool
	// current is nil while there is no outage.
	current atomic.Pointer[outage]
	// period is replaced when clients begin to be sent away.
	period atomic.Pointer[callPeriod]
}

// callPeriod is the parent context of the calls that begin in some span of time.
type callPeriod struct {
	ctx    context.Context
	cancel context.CancelFunc
}

func newHealthMonitor(s *Server) *healthMonitor {
	h := &healthMonitor{server: s}
	h.beginPeriod()
	return h
}

// beginPeriod gives new calls a new parent context, and returns the previous period.
func (h *healthMonitor) beginPeriod() *callPeriod {
	ctx, cancel := context.WithCancel(h.server.base)
	return h.period.Swap(&callPeriod{ctx, cancel})
}

// calls returns the parent context for the call of a command. It ends soon after clients begin to be sent away, so
// that they do not wait for the timeout first.
func (h *healthMonitor) calls() context.Context { return h.period.Load().ctx }

// outage returns the outage, or nil. An outage ends as soon as the node can serve, also between two checks.
func (h *healthMonitor) outage() *outage {
	o := h.current.Load()
	if o == nil || h.server.member.Health() == nil {
		return nil
	}
	return o
}

// leaving returns the outage if clients are sent to other nodes, or nil.
func (h *healthMonitor) leaving() *outage {
	if o := h.outage(); o != nil && len(o.others) > 0 {
		return o
	}
	return nil
}

// run checks the node until ctx ends.
func (h *healthMonitor) run(ctx context.Context) {
	for backoff.Sleep(ctx, cadence.Until(servingInterval)) {
		if h.server.member.Health() != nil {
			h.followFailure(ctx)
		}
	}
}

// followFailure returns when the node can serve again, or ctx ends.
func (h *healthMonitor) followFailure(ctx context.Context) {
	h.failing.Store(true)
	defer h.failing.Store(false)
	defer h.current.Store(nil)
	began := time.Now().Add(-servingInterval / 2) // between the last two checks
	// If no other node may serve, what waits is ended no sooner than a call that waits for a leader.
	downAfter := max(leaveAfter, min(h.server.config.Timeout, timeoutDefault))
	var found alternatives
	var surveyed, firstReached time.Time
	for ok := true; ok; ok = backoff.Sleep(ctx, healthInterval) {
		if time.Since(began) >= surveyAfter && time.Since(surveyed) >= surveyInterval {
			previous := found
			found = h.server.peers.alternatives(ctx)
			surveyed = time.Now()
			if !previous.reached {
				firstReached = surveyed
			}
		}
		reason := h.server.member.Health()
		if reason == nil {
			return
		}
		o := &outage{began: began, reason: reason, others: found.addrs, othersSilent: found.silent}
		if found.reached && time.Since(firstReached) < followTime && h.leaving() == nil {
			o.others = nil
		}
		if failed := time.Since(began); failed >= downAfter || failed >= leaveAfter && len(o.others) > 0 || h.current.Load() != nil {
			h.declare(ctx, o)
		}
	}
}

// declare publishes an outage, and ends what waits for the state of this node to change.
func (h *healthMonitor) declare(ctx context.Context, o *outage) {
	s := h.server
	previous := h.current.Swap(o)
	s.blocked.wakeIf(func(*conn) bool { return true })
	if previous == nil || !s.pubsub.empty() {
		for _, c := range s.clients() {
			// A client with a cache may return, for stale reads. The invalidator then drops its cache every second.
			if subscribed, tracking := c.info.listens(); subscribed || tracking && previous == nil {
				c.dismiss()
			}
		}
	}
	if len(o.others) > 0 && (previous == nil || len(previous.others) == 0) {
		earlier := h.beginPeriod()
		backoff.Sleep(ctx, healthInterval) // a node with a full disk still completes calls
		earlier.cancel()
	}
}
