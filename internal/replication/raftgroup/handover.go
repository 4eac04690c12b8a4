package raftgroup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/stall"
)

const (
	// fasterFactor is how many times faster than a degraded leader its successor must be.
	fasterFactor = 4
	// drainSyncs is how many syncs a follower needs for the appends in flight, and for those that were held back.
	drainSyncs = spareAppends + 3
)

var errHandingOver = quorate.Errorf(quorate.CodeUnavailable, "this node is transferring leadership to another node")

// handover is one attempt to let a candidate lead. It is the only way in which a leader gives up its term:
//
//	probe       the candidates time a commit, if the reason asks for that
//	catch up    the best candidate stores what the log has now, while writes continue
//	drain       this node takes no more entries, and the candidate stores the rest
//	campaign    the candidate gets TimeoutNow
//
// raft's own transfer is not used. It needs the leader's main goroutine and first replicates the whole log, which a
// degraded leader cannot do. It also gives up after an election timeout, and can then block forever (raft.go:
// leadershipTransfer; hashicorp/raft issue 696).
type handover struct {
	group    *Group
	instance *instance
	term     uint64
	leaderpolicy.Claim
	// urgent is true if this node cannot wait for its entries.
	urgent bool
	// timings has the result of each candidate that has passed its probe.
	timings map[transport.NodeID]time.Duration
}

func newHandover(g *Group, i *instance, term uint64, c leaderpolicy.Claim) *handover {
	d := g.monitor.degradation.Load()
	stuck := d != nil && d.reason == leaderpolicy.ReasonNotCommitting
	return &handover{group: g, instance: i, term: term, Claim: c, urgent: c.Reason.Degraded() || c.Reason.Requested() && stuck}
}

// run reports whether a candidate may have been told to campaign.
func (h *handover) run() bool {
	ctx, stop := h.instance.transport.while(h.group.config.ElectionTimeout/20, func(context.Context) bool {
		return h.leads() && h.group.ctx.Err() == nil && (h.Reason.Requested() || h.group.placement.requesting.Load() == 0)
	})
	defer stop()
	if h.Reason.Probed() {
		h.probe(ctx)
	}
	if h.Reason == leaderpolicy.ReasonLowBandwidth {
		h.probeBandwidth(ctx)
	}
	for len(h.To) > 0 && ctx.Err() == nil {
		if h.catchUp(ctx) && h.stopAndCampaign(ctx) {
			return true
		}
		h.To = h.To[1:]
	}
	return false
}

func (h *handover) leads() bool { return !h.instance.transport.hasSteppedDown(h.term) }

// candidate returns the best remaining candidate.
func (h *handover) candidate() follower { return h.instance.transport.followers.get(h.To[0]) }

// probe keeps the candidates that pass a probe. After the first, it waits for the others only briefly, since one of them
// may be down.
func (h *handover) probe(ctx context.Context) {
	g := h.group
	ctx, cancel := context.WithTimeout(ctx, probeTimeouts*g.config.ElectionTimeout)
	defer cancel()
	request := probe{asCandidate: true, withSender: h.Reason == leaderpolicy.ReasonPriority}
	if h.Reason.Degraded() {
		request.index = g.Committed() // otherwise the candidate catches up afterwards
	}
	members := slices.DeleteFunc(g.OtherVoters(), func(m transport.Member) bool { return !slices.Contains(h.To, m.ID) })
	timings := g.askAll(ctx, h.instance, members, request)
	h.timings = make(map[transport.NodeID]time.Duration)
	for range members {
		if t := <-timings; t.err == nil && t.took <= h.probeLimit() {
			h.timings[t.member.ID] = t.took
			defer time.AfterFunc(g.config.slowThreshold(), cancel).Stop()
		}
	}
	h.To = slices.DeleteFunc(h.To, func(id transport.NodeID) bool {
		_, passed := h.timings[id]
		return !passed
	})
}

// probeLimit returns how long a successor may take for a commit.
func (h *handover) probeLimit() time.Duration {
	switch {
	case h.Reason.Degraded():
		// The degradation may have ended, as when the whole network was down for a moment.
		if d := h.group.monitor.degradation.Load(); d != nil {
			return d.delay / fasterFactor
		}
		return -1
	case h.Reason == leaderpolicy.ReasonPriority:
		return h.group.config.slowThreshold() // a slower one would hand over again
	}
	return probeTimeouts * h.group.config.ElectionTimeout
}

// catchUp reports whether the candidate follows closely enough that a drain is short.
func (h *handover) catchUp(ctx context.Context) bool {
	switch {
	case h.Reason.Degraded():
		return h.timings[h.To[0]] <= h.probeLimit()
	case h.urgent:
		return h.candidate().stored >= h.group.Committed()
	}
	h.instance.transport.wakePipelines() // hasStored needs a recent answer
	last := h.instance.raft.LastIndex()
	return h.await(ctx, last, func() bool { return h.hasStored(last) })
}

// hasStored reports whether the candidate has the log up to an index, and still answers.
func (h *handover) hasStored(index uint64) bool {
	f := h.candidate()
	return f.storedTerm == h.term && f.stored >= index && time.Since(f.accepted) < h.waitLimit()
}

// waitLimit returns how long a working candidate may need for entries that a majority has received.
func (h *handover) waitLimit() time.Duration {
	f, timeout := h.candidate(), h.group.config.ElectionTimeout
	return timeout/2 + 2*f.roundTrip + min(drainSyncs*f.times.sync(), stall.HangTimeouts*timeout)
}

// await reports whether a condition is met within the candidate's patience. That time starts again while bytes of an
// uncommitted entry up to an index are reaching the candidate, since calls wait for those anyway.
func (h *handover) await(ctx context.Context, index uint64, met func() bool) bool {
	g := h.group
	pauses := backoff.Schedule{Min: 200 * time.Microsecond, Max: g.config.ElectionTimeout / 200}
	since := time.Now()
	for polls := 1; !met(); polls++ {
		if progress := g.config.lastProgress(raft.ServerID(h.To[0])); progress.After(since) && g.Committed() < index {
			since = progress
		}
		if time.Since(since) > h.waitLimit() || h.candidate().failedTerm == h.term || !backoff.Sleep(ctx, pauses.After(polls)) {
			return false
		}
	}
	return true
}

// stopAndCampaign stops writes, and tells the candidate to campaign. It reports whether the candidate may have been told.
func (h *handover) stopAndCampaign(ctx context.Context) bool {
	p := h.group.placement
	p.handingOver.Store(true)
	defer p.handingOver.Store(false)
	return h.drain(ctx) && h.leads() && h.campaign()
}

// drain waits for the entries in flight, and reports whether the candidate can win.
//
// A degraded leader waits for two checks of the monitor instead. They confirm the degradation, and give the voters time to
// store the entries that can reach them. The candidate with the longest log then does not need the vote of this node.
func (h *handover) drain(ctx context.Context) bool {
	g, i := h.group, h.instance
	if h.urgent {
		waited := backoff.Sleep(ctx, 2*g.config.slowThreshold())
		stored := func(id transport.NodeID) uint64 { return i.transport.followers.get(id).stored }
		slices.SortStableFunc(h.To, func(a, b transport.NodeID) int { return cmp.Compare(stored(b), stored(a)) })
		return waited && h.timings[h.To[0]] <= h.probeLimit()
	}
	complete := func() bool { return h.hasStored(i.raft.LastIndex()) }
	answered := h.await(ctx, i.raft.LastIndex(), func() bool { return g.placement.proposals.Load() == 0 && complete() })
	return answered || h.Reason.Requested() && complete() // a caller does not wait for a slow disk of this node
}

// campaign sends TimeoutNow, and waits for the next leader. It reports whether the candidate may have received it.
func (h *handover) campaign() bool {
	g, to := h.group, h.group.config.member(raft.ServerID(h.To[0]))
	h.report()
	// The candidate stores its vote before this node hears of it, and an entry meanwhile would cost it the election.
	ctx, cancel := context.WithTimeout(h.instance.transport.ctx, g.config.ElectionTimeout+h.waitLimit())
	defer cancel()
	defer context.AfterFunc(g.ctx, cancel)()
	// Not through the raftTransport, which is silent while the disk hangs.
	_, err := g.config.RPC.transport.Call(ctx, to, transport.Control, transport.MethodTimeoutNow, wire.Encode(0).Body)
	if _, refused := errors.AsType[*transport.RemoteError](err); refused || errors.Is(err, transport.ErrUnsent) {
		g.config.Log.Info("the member has not accepted leadership", "member", to.ID, "error", err)
		return false
	}
	for changed := g.Changed(); (h.leads() || g.Leader().ID == "" && h.Reason != leaderpolicy.ReasonShutdown) && ctx.Err() == nil; changed = g.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return true
}

// report tells the log, the counters and the other members of the handover.
func (h *handover) report() {
	g := h.group
	if d := g.monitor.degradation.Load(); d != nil && h.Reason.Degraded() {
		g.config.Log.Warn("handing over leadership", "reason", h.Reason.String(), "ms", d.delay.Milliseconds(), "member", h.To[0])
	} else {
		g.config.Log.Info("handing over leadership", "reason", h.Reason.String(), "member", h.To[0])
	}
	if h.Reason.Probed() {
		g.config.Counters.Handovers.Add(1)
	}
	g.announceHandover(h.term, h.Reason)
}
