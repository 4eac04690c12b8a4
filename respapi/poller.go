package respapi

import (
	"bytes"
	"context"
	"encoding/binary"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// poller queries the state of this node after each change, for the server's pubsub and blockedKeys. Its
// goroutine runs only while one of them has clients. It queries all blocked keys only while the invalidator does not
// report which of them have changed.
type poller struct {
	server *Server

	mu      sync.Mutex // guards running. It is locked before the mutexes of pubsub and blockedKeys
	running bool
}

const (
	// pollBackoff is the ratio of the pause after a poll to the duration of that poll, so that many waiting
	// clients use a bounded part of a processor.
	pollBackoff = 3
	// polledKeysMax is the number of blocked keys up to which querying them costs less than decoding each write.
	polledKeysMax = 16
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
	idle := s.pubsub.empty() && s.blocked.count() == 0 || s.drained.Err() != nil
	p.running = !idle
	return idle
}

// run polls after each change. It releases the invalidator only at a check of the logins, because workers return quickly.
func (p *poller) run() {
	s := p.server
	var revision uint64
	var position []byte
	follows := false
	for checked := time.Now(); ; {
		follows = p.follow(follows, follows || s.blocked.countKeys() > polledKeysMax)
		revision = p.await(revision + 1)
		began := time.Now()
		position = p.deliver(position)
		if !s.invalidator.wakesBlocked.Load() {
			s.wakeBlocked(s.blocked.keys())
		}
		time.Sleep(pollBackoff * time.Since(began))
		if began.Sub(checked) < loginCheckInterval && s.drained.Err() == nil {
			continue
		}
		checked = began
		if p.stopIfIdle() {
			p.follow(follows, false)
			return
		}
		follows = p.follow(follows, s.blocked.countKeys() > polledKeysMax)
		p.endRevoked()
	}
}

// follow acquires or releases the invalidator, and reports whether the poller holds it.
func (p *poller) follow(held, wanted bool) bool {
	wanted = wanted && p.server.config.Table.Changes != nil
	if wanted && !held {
		p.server.invalidator.acquire()
	} else if held && !wanted {
		p.server.invalidator.release()
	}
	return wanted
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
