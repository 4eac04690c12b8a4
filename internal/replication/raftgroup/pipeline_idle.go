package raftgroup

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/transport"
)

// raft sends an append after each CommitTimeout, even if the follower knows all of it. That timeout must be short, because
// it also paces a catch-up and the retry after a broken connection (replication.go: pipelineReplicate, replicate). So a
// pipeline holds such an append back, and with it raft's sending goroutine and its timer.
//
// Each check-in of the follower releases one append. That tells the leader of a lost end of the log, and the follower
// of the commit index. It also reassures a follower whose election timeout is shorter than the leader's pause
// between heartbeats.

// holdMax bounds the delay without a check-in, which v0.2.0 does not send. It is below the default election timeout.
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
