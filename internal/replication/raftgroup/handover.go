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
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/stall"
)

// A handover is one attempt of a leader to make another voter, a "candidate", the leader. placement.go has chosen the reason
// and ranked the candidates. The aim is a short pause of writes, and a successor that wins its election and does better:
//
//	probe     for some reasons, each candidate measures how long a commit would take, and the slow ones drop out
//	catch up  the best candidate stores what the log has now, while writes continue
//	drain     this node accepts no more entries, and the candidate stores the rest
//	campaign  the candidate gets the RPC TimeoutNow, and starts an election immediately
//
// If a step fails, the next candidate is tried. A "degraded" leader, whose own disk or links are slow or which commits nothing,
// cannot wait for its entries. Its handover is urgent, and the outcome of its entries in flight may be unknown to their callers.
//
// The leadership transfer of hashicorp/raft is not used. It needs the leader's main goroutine and first replicates the whole
// log, which a degraded leader cannot do. It also gives up after an election timeout, and can then block forever (raft.go:
// leadershipTransfer; hashicorp/raft issue 696).
//
// Invariants:
//
//   - Safety does not depend on this file. The candidate needs the votes of a majority, as in any election.
//   - This node never steps down by itself here. It leads until it hears of a later term, so after a failed attempt it continues.
//   - Entries are refused only during drain and campaign.
//
// The goroutine of placement.run runs one handover at a time, and owns its fields. It shares two atomics with the goroutines
// that propose entries: it sets placement.handingOver, and reads placement.proposals.

const (
	// fasterFactor is how many times faster than a degraded leader its successor must be.
	fasterFactor = 4
	// drainSyncs is how many syncs a follower needs for the appends in flight, and for the appends that were held back.
	drainSyncs = spareAppends + 3
)

var errHandingOver = quorate.Errorf(quorate.CodeUnavailable, "this node is transferring leadership to another node")

// handover is one attempt to let another voter lead.
type handover struct {
	group    *Group
	instance *instance
	// term is the term that this node leads and wants to end.
	term uint64
	// Claim has the Reason, and in To the remaining candidates, the best first. A reason is Requested if a caller waits for the
	// handover: an operator, or the shutdown of this node.
	leaderpolicy.Claim
	// urgent is true if this node cannot wait for its entries.
	urgent bool
	// timings has the measured time of each candidate that has passed its probe. It is nil if the reason needs no probe.
	timings map[transport.NodeID]time.Duration
}

func newHandover(g *Group, i *instance, term uint64, c leaderpolicy.Claim) *handover {
	d := g.monitor.degradation.Load()
	stuck := d != nil && d.reason == leaderpolicy.ReasonNotCommitting
	// A request outranks the degradation as the reason, but a stuck leader would still never finish a drain.
	urgent := c.Reason.Degraded() || (c.Reason.Requested() && stuck)
	return &handover{group: g, instance: i, term: term, Claim: c, urgent: urgent}
}

// run makes the attempt, and reports whether a candidate may have been told to campaign.
func (h *handover) run() bool {
	ctx, stop := h.instance.transport.while(h.group.config.ElectionTimeout/20, func(context.Context) bool { return h.mayContinue() })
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

// mayContinue reports whether the attempt still has a purpose. Another goroutine polls it, so it reads neither To nor timings.
func (h *handover) mayContinue() bool {
	if !h.leads() || h.group.ctx.Err() != nil {
		return false
	}
	// An attempt that no one waits for gives way to a caller that requests a handover.
	return h.Reason.Requested() || h.group.placement.requesting.Load() == 0
}

func (h *handover) leads() bool { return !h.instance.transport.hasSteppedDown(h.term) }

// candidate returns what this node knows of the best remaining candidate.
func (h *handover) candidate() follower { return h.instance.transport.followers.get(h.To[0]) }

// probe has each candidate time a sync on a majority, and keeps the candidates that are fast enough. All disks or links may
// be as slow as this node's, and then an election would only make matters worse.
func (h *handover) probe(ctx context.Context) {
	g := h.group
	ctx, cancel := context.WithTimeout(ctx, probeTimeouts*g.config.ElectionTimeout)
	defer cancel()
	// This node may be part of the candidate's majority only if nothing is wrong with it.
	request := probe{asCandidate: true, withSender: h.Reason == leaderpolicy.ReasonPriority}
	if h.Reason.Degraded() {
		// There will be no time to catch up, so a candidate must have the committed entries already.
		request.index = g.Committed()
	}
	members := slices.DeleteFunc(g.OtherVoters(), func(m transport.Member) bool { return !slices.Contains(h.To, m.ID) })
	timings := g.askAll(ctx, h.instance, members, request)
	h.timings = make(map[transport.NodeID]time.Duration)
	for range members {
		t := <-timings
		if t.err != nil || t.took > h.probeLimit() {
			continue
		}
		h.timings[t.member.ID] = t.took
		// One candidate is enough. The others get only a little more time, since one of them may be down.
		deadline := time.AfterFunc(g.config.slowThreshold(), cancel)
		defer deadline.Stop()
	}
	h.To = slices.DeleteFunc(h.To, func(id transport.NodeID) bool {
		_, passed := h.timings[id]
		return !passed
	})
}

// probeLimit returns how long a successor may take for a commit. Later steps ask again, because the answer can change.
func (h *handover) probeLimit() time.Duration {
	switch {
	case h.Reason.Degraded():
		if d := h.group.monitor.degradation.Load(); d != nil {
			return d.delay / fasterFactor
		}
		// The degradation has ended, as when the whole network was down for a moment. No candidate meets this limit.
		return -1
	case h.Reason == leaderpolicy.ReasonPriority:
		// A slower successor would count as degraded, and hand over again.
		return h.group.config.slowThreshold()
	}
	return probeTimeouts * h.group.config.ElectionTimeout
}

// catchUp reports whether the candidate follows so closely that a drain will be short. Writes continue meanwhile.
func (h *handover) catchUp(ctx context.Context) bool {
	switch {
	case h.Reason.Degraded():
		// The probe has shown that the candidate has the committed entries.
		return h.timings[h.To[0]] <= h.probeLimit()
	case h.urgent:
		// This leader is stuck, so its uncommitted entries may never arrive.
		return h.candidate().stored >= h.group.Committed()
	}
	// An idle leader holds its appends back, and hasStored needs a recent response.
	h.instance.transport.wakePipelines()
	last := h.instance.raft.LastIndex()
	return h.await(ctx, last, func() bool { return h.hasStored(last) })
}

// hasStored reports whether the candidate has this leader's log up to an index, and still answers.
func (h *handover) hasStored(index uint64) bool {
	f := h.candidate()
	return f.storedTerm == h.term && f.stored >= index && time.Since(f.accepted) < h.waitLimit()
}

// waitLimit returns how long a working candidate may need for entries that a majority has received, by the measured times of
// its link and its disk.
func (h *handover) waitLimit() time.Duration {
	f := h.candidate()
	timeout := h.group.config.ElectionTimeout
	syncs := min(drainSyncs*f.times.sync(), stall.HangTimeouts*timeout)
	return timeout/2 + 2*f.roundTrip + syncs
}

// await polls a condition that needs the candidate to store the log up to an index, and reports whether the condition was met
// within waitLimit.
func (h *handover) await(ctx context.Context, index uint64, met func() bool) bool {
	g := h.group
	pauses := backoff.Schedule{Min: 200 * time.Microsecond, Max: g.config.ElectionTimeout / 200}
	since := time.Now()
	for polls := 1; !met(); polls++ {
		// The time starts again while bytes of an uncommitted entry are reaching the candidate. Calls are waiting for that
		// entry anyway, so the handover costs them nothing.
		progress := g.config.lastProgress(raft.ServerID(h.To[0]))
		if progress.After(since) && g.Committed() < index {
			since = progress
		}
		if time.Since(since) > h.waitLimit() || h.candidate().failedTerm == h.term {
			return false
		}
		if !backoff.Sleep(ctx, pauses.After(polls)) {
			return false
		}
	}
	return true
}

// stopAndCampaign stops writes, and tells the candidate to campaign. It reports whether the candidate may have been told.
func (h *handover) stopAndCampaign(ctx context.Context) bool {
	// The flag is set before drain reads the number of proposals, and Group.submit counts a proposal before it reads the flag.
	// So each entry is either refused or waited for.
	p := h.group.placement
	p.handingOver.Store(true)
	defer p.handingOver.Store(false)
	if !h.drain(ctx) || !h.leads() {
		return false
	}
	return h.campaign()
}

// drain waits for the entries in flight, and reports whether the candidate can win. A voter refuses a candidate whose log is
// shorter than its own, so the candidate needs the whole log.
func (h *handover) drain(ctx context.Context) bool {
	if h.urgent {
		return h.drainUrgently(ctx)
	}
	hasWholeLog := func() bool { return h.hasStored(h.instance.raft.LastIndex()) }
	isDrained := func() bool { return h.group.placement.proposals.Load() == 0 && hasWholeLog() }
	if h.await(ctx, h.instance.raft.LastIndex(), isDrained) {
		return true
	}
	// Proposals also wait for this node's own disk. A caller that has requested the handover does not wait for that.
	return h.Reason.Requested() && hasWholeLog()
}

// drainUrgently is drain for a leader whose entries may never arrive. It waits for two checks of the leaderMonitor instead.
// They confirm the degradation, and give the voters time to store the entries that can reach them. It then prefers the
// candidate with the longest log, which can win without the vote of this node.
func (h *handover) drainUrgently(ctx context.Context) bool {
	waited := backoff.Sleep(ctx, 2*h.group.config.slowThreshold())
	stored := func(id transport.NodeID) uint64 { return h.instance.transport.followers.get(id).stored }
	sorting.Stable(h.To, func(a, b transport.NodeID) int { return cmp.Compare(stored(b), stored(a)) })
	return waited && h.timings[h.To[0]] <= h.probeLimit()
}

// campaign sends TimeoutNow, and waits for the next leader. It reports whether the candidate may have received the RPC.
func (h *handover) campaign() bool {
	g := h.group
	to := g.config.member(raft.ServerID(h.To[0]))
	h.report()
	// This is not the context of run, which ends when this node steps down or another handover is requested.
	ctx, cancel := context.WithTimeout(h.instance.transport.ctx, g.config.ElectionTimeout+h.waitLimit())
	defer cancel()
	stopWatching := context.AfterFunc(g.ctx, cancel)
	defer stopWatching()
	// The call bypasses the raftTransport, which sends nothing while this node's disk hangs.
	_, err := g.config.RPC.transport.Call(ctx, to, transport.Control, transport.MethodTimeoutNow, wire.Encode(0).Body)
	_, refused := errors.AsType[*transport.RemoteError](err)
	if refused || errors.Is(err, transport.ErrUnsent) {
		g.config.Log.Info("the member has not accepted leadership", "member", to.ID, "error", err)
		return false
	}
	// After any other error the RPC may have arrived, and a second candidate would split the votes. Writes stay stopped: the
	// candidate stores its own vote before this node hears of the election, and a new entry meanwhile could make it lose.
	for {
		changed := g.Changed()
		if h.hasSuccessor() || ctx.Err() != nil {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// hasSuccessor reports whether this node has stepped down and knows the next leader. A node that is shutting down does not need
// to know that leader.
func (h *handover) hasSuccessor() bool {
	if h.leads() {
		return false
	}
	return h.group.Leader().ID != "" || h.Reason == leaderpolicy.ReasonShutdown
}

// report logs and counts the handover, and tells the other members its reason.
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
