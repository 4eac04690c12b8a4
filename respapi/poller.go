package respapi

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
)

// poller queries the state of this node after each change, for the server's pubsub and blockedKeys. Its
// goroutine runs only while one of them has clients.
type poller struct {
	server *Server

	mu      sync.Mutex // guards running. It is locked before the mutexes of pubsub and blockedKeys
	running bool
}

const (
	// pollBackoff is the ratio of the pause after a poll to the duration of that poll, so that many waiting
	// clients use a bounded part of a processor.
	pollBackoff = 3
	// localStaleMax lets the state of this node answer in any case.
	localStaleMax = 365 * 24 * time.Hour
)

// start starts the goroutine unless it runs; it then delivers the messages after a revision. Call start after
// adding a client, or the goroutine may end without having seen that client.
func (p *poller) start(since uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.running {
		p.running = true
		go p.run(since)
	}
}

// stopIfIdle reports whether the goroutine must end, because it has no clients or the server has ended.
func (p *poller) stopIfIdle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.server
	idle := s.pubsub.empty() && s.blocked.empty() || s.base.Err() != nil
	p.running = !idle
	return idle
}

// run polls after each change.
func (p *poller) run(revision uint64) {
	position := Position(revision, math.MaxUint32)
	versions := make(map[string]quorate.Value)
	for !p.stopIfIdle() {
		revision = p.await(revision + 1)
		began := time.Now()
		position = p.deliver(position)
		p.wakeBlocked(versions)
		time.Sleep(pollBackoff * time.Since(began))
	}
}

// await waits until the state has reached a revision, for a second at most, and returns its revision.
func (p *poller) await(revision uint64) uint64 {
	ctx, cancel := context.WithTimeout(p.server.base, time.Second)
	defer cancel()
	reached, _ := p.server.member.AwaitRevision(ctx, revision) // after an error the state has not changed
	return reached
}

// queryLocal runs queries on the state of this node.
func (p *poller) queryLocal(calls []quorate.Call) []quorate.Reply {
	for i := range calls {
		calls[i].StaleMax = localStaleMax
	}
	return p.server.config.Executor.Execute(p.server.base, calls)
}

// deliver sends the messages after a position to their subscribers, and returns the position of the last message.
func (p *poller) deliver(position []byte) []byte {
	s := p.server
	if s.pubsub.empty() {
		return position
	}
	for {
		messages := p.queryLocal([]quorate.Call{s.config.Table.Messages(position)})[0].Value.List()
		if len(messages) == 0 {
			return position
		}
		for _, m := range messages {
			fields := m.List()
			position = []byte(fields[0].Text())
			kind := toChannel
			if fields[3].Bool() {
				kind = toShard
			}
			s.pubsub.send(published{revision: binary.BigEndian.Uint64(position), kind: kind, channel: fields[1].Text(), text: fields[2].Text()})
		}
	}
}

// wakeBlocked wakes a client for each key that exists and has changed. versions holds the versions of the keys
// at the previous poll.
func (p *poller) wakeBlocked(versions map[string]quorate.Value) {
	s := p.server
	for keys := range slices.Chunk(s.blocked.keys(versions), batchSizeMax) {
		calls := make([]quorate.Call, len(keys))
		for i, key := range keys {
			calls[i] = s.config.Table.Watch([]byte(key))
		}
		for i, reply := range p.queryLocal(calls) {
			if reply.Err != nil || reply.Value.Equal(versions[keys[i]]) {
				continue
			}
			versions[keys[i]] = reply.Value
			if reply.Value.Uint() != 0 {
				s.blocked.wake(keys[i])
			}
		}
	}
}
