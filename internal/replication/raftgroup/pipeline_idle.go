package raftgroup

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/transport"
)

// This file keeps an idle cluster quiet. hashicorp/raft sends each follower an append after each CommitTimeout, even if the
// follower knows all of it. That timeout must be short, because it also paces a catch-up and the retry after a broken
// connection (replication.go: pipelineReplicate, replicate). So the pipeline to a follower holds such an append back, and with
// it raft's sending goroutine and its timer. Heartbeats have their own goroutine, and are not affected.
//
// The invariant is that only an append without news is delayed: the follower has been sent every entry, and the commit of the
// last entry. A new entry in the log ends the delay (logStore.stored).
//
// Each check-in, the regular report of a follower to its leader, also releases one append. That tells the leader if the
// follower has lost the end of its log, and tells the follower the commit index. It also reassures a follower whose election
// timeout is shorter than the leader's pause between heartbeats.
//
// raft's sending goroutine waits in holdIfIdle. Any goroutine may wake it.

// holdMax bounds the delay without a check-in. It is below the default election timeout.
const holdMax = 750 * time.Millisecond

// holdIfIdle delays an append that has no news for the follower, and reports whether the append is still to be sent.
func (p *pipeline) holdIfIdle(req *raft.AppendEntriesRequest) bool {
	log := p.transport.config.WAL
	if len(req.Entries) > 0 || p.sentCommit != log.LastIndex() || p.transport.hasSteppedDown(req.Term) {
		return true
	}
	// A follower learns that the leader's process has exited when this connection ends, so it always needs one: see failover.
	disconnected := p.transport.config.RPC.transport.Disconnected(p.to, transport.Log)
	if disconnected == nil {
		return true
	}
	select {
	case <-disconnected:
	case <-time.After(min(p.transport.config.ElectionTimeout, holdMax)):
	case <-p.woken:
	case <-p.ctx.Done():
	}
	return p.sentCommit == log.LastIndex() // otherwise raft sends the new entries next
}

// wake ends the current or the next delay.
func (p *pipeline) wake() {
	select {
	case p.woken <- struct{}{}:
	default:
	}
}

func (t *raftTransport) wakePipelines() {
	for p := range t.pipelines.Range {
		p.(*pipeline).wake()
	}
}

func (t *raftTransport) wakePipelineTo(member transport.NodeID) {
	for p := range t.pipelines.Range {
		if p := p.(*pipeline); p.to.ID == member {
			p.wake()
		}
	}
}
