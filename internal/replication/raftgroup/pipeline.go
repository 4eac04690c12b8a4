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

// pipelineMax bounds the unanswered appends to one follower. Each carries the entries that have
// arrived since the previous one. A full window leaves room for appends without entries.
const pipelineMax = statemachine.WindowMax + 4

// pipelineBytesMax is the size of the unanswered appends to one follower from which the next append waits. It fills
// a link of 1 Gbit/s with a round trip of 67 ms.
const pipelineBytesMax = 2 * appendBytesMax

// pipeline implements raft.AppendPipeline: it sends appends without waiting for the previous
// response.
type pipeline struct {
	transport *raftTransport
	to        transport.Member
	ctx       context.Context // ends with Close
	cancel    context.CancelFunc
	sent      chan *appendFuture // in the order of sending
	consumer  chan raft.AppendFuture
	delivery  sync.WaitGroup
	// withEntries has the appends with entries that may be unanswered, oldest first, and withEntriesBytes is their size. Only
	// raft's sending goroutine uses them.
	withEntries      []*appendFuture
	withEntriesBytes int
	// sentCommit is the commit index in the newest append. It belongs to that goroutine too.
	sentCommit uint64
	// woken receives a value from wake.
	woken chan struct{}
}

// AppendEntriesPipeline implements raft.Transport.
func (t *raftTransport) AppendEntriesPipeline(id raft.ServerID, _ raft.ServerAddress) (raft.AppendPipeline, error) {
	ctx, cancel := context.WithCancel(t.ctx)
	p := &pipeline{
		transport: t, to: t.config.member(id), ctx: ctx, cancel: cancel, woken: make(chan struct{}, 1),
		sent: make(chan *appendFuture, pipelineMax), consumer: make(chan raft.AppendFuture, pipelineMax),
	}
	p.delivery.Go(p.deliver)
	t.pipelines.Store(p, nil)
	return p, nil
}

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if !p.holdIfIdle(req) {
		return nil, nil // raft ignores the future (replication.go: pipelineSend)
	}
	if err := p.transport.stall.Err(); err != nil {
		return nil, err
	}
	if len(req.Entries) > 0 && !p.awaitCapacity() {
		return nil, raft.ErrPipelineShutdown
	}
	if err := p.transport.prepareAppend(req); err != nil {
		return nil, err
	}
	if !p.transport.awaitDemotion(raft.ServerID(p.to.ID), req) {
		return nil, raft.ErrPipelineShutdown
	}
	body := wire.EncodeAppend(req, p.transport.lastIndex())
	f := &appendFuture{start: time.Now(), req: req, resp: resp, bytes: len(body), done: make(chan struct{})}
	last, stored, hasEntries := lastEntry(req), storedCommit(req), len(req.Entries) > 0
	p.sentCommit = stored
	if hasEntries {
		p.withEntries = append(p.withEntries, f)
		p.withEntriesBytes += f.bytes
	}
	for _, entry := range req.Entries {
		entry.Data, entry.Extensions = nil, nil // raft keeps the request, but needs only the indexes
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
		if f.complete(err) {
			if hasEntries {
				p.transport.followers.update(p.to.ID, func(known *follower) { known.noteAppend(f.start) })
			}
			p.transport.noteAccepted(raft.ServerID(p.to.ID), req.Term, last, stored)
		}
	})
	if err != nil {
		f.complete(err)
		return nil, err
	}
	return f, nil
}

// awaitCapacity waits until the follower can use another append with entries. It returns false if the pipeline closes.
//
// A follower syncs each append by itself. If a slow follower got every entry in an append of its own, it would lag by
// pipelineMax syncs, and could not vote until it had worked through them.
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

// spareAppends is how many appends a follower may have beyond its window, so that it never waits for the next one.
const spareAppends = 2

// full reports whether the withEntries appends keep the link and the disk of the follower busy.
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

// deliver passes responses to raft in the order of the appends. raft reads none after the first
// refusal (replication.go: pipelineDecode), but may go on to send until both channels are full
// (pipelineReplicate). So the pipeline closes after a refusal; otherwise the goroutine that
// replicates would be blocked in it for the rest of the term.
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
			p.cancel()
			return
		}
	}
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.consumer }

// Close implements raft.AppendPipeline.
//
// raft stops the goroutine that reads responses (replication.go: pipelineReplicate), unless the
// goroutine that sends has ended early because the log cannot be read (logStore.exitOnFailure). A
// last refusal ends the reader then.
func (p *pipeline) Close() error {
	p.transport.pipelines.Delete(p)
	p.cancel()
	p.delivery.Wait()
	last := &appendFuture{req: new(raft.AppendEntriesRequest), resp: new(raft.AppendEntriesResponse), done: make(chan struct{})}
	last.complete(raft.ErrPipelineShutdown)
	for {
		select {
		case p.consumer <- last:
			return nil
		default:
		}
		select {
		case <-p.consumer: // responses that raft has not read are dropped
		default:
		}
	}
}

// appendFuture implements raft.AppendFuture for one append of a pipeline.
type appendFuture struct {
	start time.Time
	req   *raft.AppendEntriesRequest
	resp  *raft.AppendEntriesResponse
	bytes int
	done  chan struct{} // closed when err and resp are set
	err   error
}

// complete is called once resp is set, and reports whether the follower accepted the append. After
// an error resp is empty. raft takes that for a refusal, and does not look at the error.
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
