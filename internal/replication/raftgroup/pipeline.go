package raftgroup

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// A pipeline sends a leader's appends to one follower without waiting for the previous response. hashicorp/raft opens one
// once the follower has accepted an append. After any refusal or error it closes the pipeline, and sends one append at a
// time until the follower accepts again. So a pipeline never retries.
//
// Invariants:
//
//   - The follower receives the appends in the order of sending, and raft receives the responses in the same order.
//   - The unanswered appends are bounded in number and in bytes, by what the follower's link and disk can use.
//   - An append that fails looks like a refusal to raft, so raft never counts entries that the follower has not stored.
//   - None of raft's goroutines stays blocked on a pipeline that has failed, although raft itself does not ensure that.
//
// Four goroutines take part:
//
//	raft's sender     calls AppendEntries and Close (replication.go: pipelineReplicate)
//	the connection's  completes the appendFuture of each append when its response arrives
//	deliver           moves completed futures from pipeline.sent to pipeline.consumer, in order
//	raft's reader     receives from Consumer, and counts the entries as stored (replication.go: pipelineDecode)
//
// They share only channels and futures, so there is no mutex.

// pipelineMax bounds the unanswered appends to one follower. WindowMax is the most entries that a leader has in flight,
// and each of them may have an append of its own. The rest is for appends without entries.
const pipelineMax = statemachine.WindowMax + 4

// pipelineBytesMax is the size of the unanswered appends to one follower from which the next append waits. It fills
// a link of 1 Gbit/s with a round trip of 67 ms.
const pipelineBytesMax = 2 * appendBytesMax

// pipeline implements raft.AppendPipeline.
type pipeline struct {
	transport *raftTransport
	to        transport.Member
	ctx       context.Context // ends with Close, or after the first refusal
	cancel    context.CancelFunc
	sent      chan *appendFuture     // the appends that deliver has not taken yet, in the order of sending
	consumer  chan raft.AppendFuture // the answered appends that raft has not read yet
	delivery  sync.WaitGroup         // the goroutine of deliver
	// woken ends the delay of an append without news: see holdIfIdle.
	woken chan struct{}

	// Only raft's sender uses the fields below.

	// withEntries has the appends that carry entries and may be unanswered, oldest first. withEntriesBytes is their size.
	withEntries      []*appendFuture
	withEntriesBytes int
	// sentCommit is the commit index in the newest append.
	sentCommit uint64
}

// AppendEntriesPipeline implements raft.Transport.
func (t *raftTransport) AppendEntriesPipeline(id raft.ServerID, _ raft.ServerAddress) (raft.AppendPipeline, error) {
	ctx, cancel := context.WithCancel(t.ctx)
	p := &pipeline{
		transport: t,
		to:        t.config.member(id),
		ctx:       ctx,
		cancel:    cancel,
		sent:      make(chan *appendFuture, pipelineMax),
		consumer:  make(chan raft.AppendFuture, pipelineMax),
		woken:     make(chan struct{}, 1),
	}
	p.delivery.Go(p.deliver)
	t.pipelines.Store(p, nil)
	return p, nil
}

// AppendEntries implements raft.AppendPipeline. It waits until an append may be sent, and does not wait for the response.
func (p *pipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if !p.holdIfIdle(req) {
		// The append had no news and was delayed. Meanwhile new entries have arrived, which raft sends next. raft ignores
		// the future (replication.go: pipelineSend).
		return nil, nil
	}
	// A leader whose disk hangs falls silent, so that the others elect a successor.
	if err := p.transport.stall.Err(); err != nil {
		return nil, err
	}
	if len(req.Entries) > 0 && !p.awaitCapacity() {
		return nil, raft.ErrPipelineShutdown
	}
	// prepareAppend comes after the waits, because it adds the entries that have arrived meanwhile. It also lowers the commit
	// index to what is durable here, and fails if this node no longer leads the term.
	if err := p.transport.prepareAppend(req); err != nil {
		return nil, err
	}
	// A voter must not be the only node to receive the entry that takes its vote: see awaitDemotion.
	if !p.transport.awaitDemotion(raft.ServerID(p.to.ID), req) {
		return nil, raft.ErrPipelineShutdown
	}
	return p.send(req, resp)
}

// send sends an append that is ready, and queues its future for deliver.
func (p *pipeline) send(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	body := wire.EncodeAppend(req, p.transport.lastIndex())
	f := &appendFuture{start: time.Now(), req: req, resp: resp, bytes: len(body), done: make(chan struct{})}
	last := lastEntry(req)
	commit := storedCommit(req)
	hasEntries := len(req.Entries) > 0
	p.sentCommit = commit
	if hasEntries {
		p.withEntries = append(p.withEntries, f)
		p.withEntriesBytes += f.bytes
	}
	// raft keeps the request until the response arrives, but needs only the indexes. These entries are copies that
	// prepareAppend has made, so dropping their data affects no one else.
	for _, entry := range req.Entries {
		entry.Data = nil
		entry.Extensions = nil
	}
	select {
	case p.sent <- f:
	case <-p.ctx.Done():
		return nil, raft.ErrPipelineShutdown
	}
	err := p.transport.config.RPC.transport.Send(p.to, transport.Log, transport.MethodAppend, body, func(body []byte, err error) {
		if err == nil {
			err = p.transport.readAppendResponse(body, f.resp)
		}
		accepted := f.complete(err)
		if !accepted {
			return
		}
		if hasEntries {
			p.transport.followers.update(p.to.ID, func(known *follower) { known.noteAppend(f.start) })
		}
		p.transport.noteAccepted(raft.ServerID(p.to.ID), req.Term, last, commit)
	})
	if err != nil {
		// Send will not call the function above, and deliver is waiting for this future.
		f.complete(err)
		return nil, err
	}
	return f, nil
}

// awaitCapacity waits until the follower can use another append with entries. It returns false if the pipeline closes.
//
// A follower syncs each append by itself. If a slow follower got every entry in an append of its own, it would lag by
// pipelineMax syncs, and could not vote until it had worked through them. While the sender waits here, new entries
// collect in the log, and then share one append.
func (p *pipeline) awaitCapacity() bool {
	for len(p.withEntries) > 0 {
		oldest := p.withEntries[0]
		if !oldest.answered() && !p.full() {
			return true
		}
		select {
		case <-oldest.done:
		case <-p.ctx.Done():
			return false
		}
		p.withEntries = slices.Delete(p.withEntries, 0, 1)
		p.withEntriesBytes -= oldest.bytes
	}
	return true
}

// spareAppends is how many appends a follower may have beyond its window, so that it never waits for the next append.
const spareAppends = 2

// full reports whether the unanswered appends keep the link and the disk of the follower busy. The follower's window is
// the number of appends that it can sync during one commit, by the measured times.
func (p *pipeline) full() bool {
	if p.withEntriesBytes >= pipelineBytesMax {
		return true
	}
	window := 1
	if times := p.transport.followers.get(p.to.ID).times; times.trips.count > 0 {
		window, _ = fitWindow([]linkTimes{times}, 1)
	}
	return len(p.withEntries) >= window+spareAppends
}

// deliver passes responses to raft in the order of the appends, until the first refusal or Close.
func (p *pipeline) deliver() {
	for {
		var f *appendFuture
		select {
		case f = <-p.sent:
		case <-p.ctx.Done():
			return
		}
		select {
		case <-f.done:
		case <-p.ctx.Done():
			return
		}
		select {
		case p.consumer <- f:
		case <-p.ctx.Done():
			return
		}
		if !f.resp.Success {
			// raft's reader ends at the first refusal (replication.go: pipelineDecode), but its sender may continue to send
			// (pipelineReplicate). Once both channels were full, the sender would block for the rest of the term, and this
			// follower would get no more entries. The ended context releases the sender.
			p.cancel()
			return
		}
	}
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.consumer }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.transport.pipelines.Delete(p)
	p.cancel()
	p.delivery.Wait()
	// raft's sender normally stops the reader before it calls Close. But a failed read of the log ends the sender's goroutine
	// (logStore.exitOnFailure), and only its deferred Close runs. The reader would then wait forever, and raft could not shut
	// down. So the reader gets a last refusal, at which it ends.
	last := &appendFuture{req: new(raft.AppendEntriesRequest), resp: new(raft.AppendEntriesResponse), done: make(chan struct{})}
	last.complete(raft.ErrPipelineShutdown)
	for {
		select {
		case p.consumer <- last:
			return nil
		default:
		}
		select {
		case <-p.consumer: // makes room; raft sends an append again whose response it has not read
		default:
		}
	}
}

// appendFuture implements raft.AppendFuture for one append of a pipeline.
type appendFuture struct {
	start time.Time
	req   *raft.AppendEntriesRequest
	resp  *raft.AppendEntriesResponse
	bytes int           // the size of the encoded request
	done  chan struct{} // closed when err and resp are set
	err   error
}

// complete ends the future, and reports whether the follower has accepted the append. raft never looks at the error of a
// future. But after an error resp is still empty, and raft takes that for a refusal.
func (f *appendFuture) complete(err error) (accepted bool) {
	if err != nil {
		f.err = fmt.Errorf("append to a follower: %w", err)
	}
	accepted = err == nil && f.resp.Success
	close(f.done)
	return accepted
}

func (f *appendFuture) answered() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

// Error implements raft.Future.
func (f *appendFuture) Error() error {
	<-f.done
	return f.err
}

// Start implements raft.AppendFuture.
func (f *appendFuture) Start() time.Time { return f.start }

// Request implements raft.AppendFuture.
func (f *appendFuture) Request() *raft.AppendEntriesRequest { return f.req }

// Response implements raft.AppendFuture.
func (f *appendFuture) Response() *raft.AppendEntriesResponse { return f.resp }
