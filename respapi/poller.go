package respapi

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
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
	// loginCheckInterval is how often the poller looks for waiting clients whose login has ended.
	loginCheckInterval = time.Second
	// localStaleMax lets the state of this node answer in any case.
	localStaleMax = 365 * 24 * time.Hour
)

// start starts the goroutine unless it runs. Call start after adding a client, or the goroutine may end without
// having seen that client.
func (p *poller) start() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.running {
		p.running = true
		p.server.serving.Go(p.run)
	}
}

// stopIfIdle reports whether the goroutine must end, because it has no clients or the server shuts down.
func (p *poller) stopIfIdle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.server
	idle := s.pubsub.empty() && s.blocked.empty() || s.drained.Err() != nil
	p.running = !idle
	return idle
}

// run polls after each change.
func (p *poller) run() {
	var revision uint64
	var position []byte
	var loginsChecked time.Time
	versions := make(map[string]quorate.Value)
	for !p.stopIfIdle() {
		revision = p.await(revision + 1)
		began := time.Now()
		position = p.deliver(position)
		p.wakeBlocked(versions)
		if began.Sub(loginsChecked) >= loginCheckInterval {
			loginsChecked = began
			p.endRevoked()
		}
		time.Sleep(pollBackoff * time.Since(began))
	}
}

// endRevoked ends the blocked commands and subscriptions of clients whose login has ended.
func (p *poller) endRevoked() {
	p.server.blocked.wakeIf((*conn).revoked) // their next try is refused
	for _, c := range p.server.clients() {
		if subscribed, _ := c.info.listens(); subscribed && c.revoked() {
			c.dismiss()
		}
	}
}

// await waits until the state has reached a revision, for a second at most, and returns its revision.
func (p *poller) await(revision uint64) uint64 {
	ctx, cancel := context.WithTimeout(p.server.drained, time.Second)
	defer cancel()
	reached, err := p.server.member.AwaitRevision(ctx, revision)
	if err != nil {
		<-ctx.Done() // a node that has stopped fails immediately
	}
	return reached
}

// queryLocal runs queries on the state of this node.
func (p *poller) queryLocal(calls []quorate.Call) []quorate.Reply {
	for i := range calls {
		calls[i].StaleMax = localStaleMax
		bridge.Raw(&calls[i]).AsIs = true
	}
	return p.server.config.Executor.Execute(p.server.drained, calls)
}

// deliver sends the messages after a position to their subscribers, and returns the position of the last message.
func (p *poller) deliver(position []byte) []byte {
	s := p.server
	start := s.pubsub.start()
	if start == nil {
		return position
	}
	if bytes.Compare(start, position) > 0 {
		position = start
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
			calls[i] = s.watchCall(key)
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
