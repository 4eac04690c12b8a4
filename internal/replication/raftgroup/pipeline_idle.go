package raftgroup

import (
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/cadence"
)

// raft sends an append after each CommitTimeout, even if the follower knows all of it. That timeout must be short, because
// it also paces a catch-up and the retry after a broken connection (replication.go: pipelineReplicate, replicate). So a
// pipeline holds such an append back, and with it raft's sending goroutine and its timer.

// idleAppendsPerTimeout is how many appends an idle follower gets in an election timeout. They find a broken connection,
// and a follower that has lost the end of its log.
const idleAppendsPerTimeout = 2

// holdIfIdle delays an append that has no news for the follower, and reports whether the append is still to be sent.
func (p *pipeline) holdIfIdle(req *raft.AppendEntriesRequest) bool {
	log := p.transport.config.WAL
	if len(req.Entries) > 0 || p.sentCommit != log.LastIndex() || p.transport.hasSteppedDown(req.Term) {
		return true
	}
	select {
	case <-cadence.After(p.transport.config.ElectionTimeout / idleAppendsPerTimeout):
	case <-p.woken:
	case <-p.ctx.Done():
	}
	return p.sentCommit == log.LastIndex() // otherwise raft sends the new entries next
}

// wakePipelines ends the current or the next delay of each pipeline.
func (t *raftTransport) wakePipelines() {
	for p := range t.pipelines.Range {
		select {
		case p.(*pipeline).woken <- struct{}{}:
		default:
		}
	}
}
