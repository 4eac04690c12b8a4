package respapi

import (
	"context"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/quorate/quorate"
)

// run starts the goroutine unless it runs. It passes on messages after a revision.
func (w *watcher) run(since uint64) {
	if w.running {
		return
	}
	w.running = true
	go w.follow(since)
}

// idle ends the goroutine if nobody needs it.
func (w *watcher) idle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running = len(w.subscriptions)+len(w.waiting) > 0 && w.server.base.Err() == nil
	return !w.running
}

const (
	// watchRest is how much longer than a look the pause after it is, so that many clients which wait
	// take a bounded part of a processor.
	watchRest = 3
	// watchStaleMax lets the state of this node answer in any case.
	watchStaleMax = 365 * 24 * time.Hour
)

// follow looks at the state after each change.
func (w *watcher) follow(revision uint64) {
	position := Position(revision, math.MaxUint32)
	versions := make(map[string]quorate.Value)
	for !w.idle() {
		revision = w.await(revision + 1)
		began := time.Now()
		position = w.passOn(position)
		w.wake(versions)
		time.Sleep(watchRest * time.Since(began))
	}
}

// await waits until the state has reached a revision, for a second at most, and returns its revision.
func (w *watcher) await(revision uint64) uint64 {
	ctx, cancel := context.WithTimeout(w.server.base, time.Second)
	defer cancel()
	reached, _ := w.server.member.AwaitRevision(ctx, revision) // after an error the state has not changed
	return reached
}

// look runs queries on the state of this node.
func (w *watcher) look(calls []quorate.Call) []quorate.Reply {
	for i := range calls {
		calls[i].StaleMax = watchStaleMax
	}
	return w.server.config.Executor.Execute(w.server.base, calls)
}

// passOn sends the messages after a position to their subscribers, and returns the position of the last one.
func (w *watcher) passOn(position []byte) []byte {
	w.mu.Lock()
	needed := len(w.subscriptions) > 0
	w.mu.Unlock()
	for needed {
		reply := w.look([]quorate.Call{w.server.config.Table.Messages(position)})[0]
		if len(reply.Value.List()) == 0 {
			break
		}
		for _, m := range reply.Value.List() {
			fields, kind := m.List(), toChannel
			if position = []byte(fields[0].Text()); fields[3].Bool() {
				kind = toShard
			}
			w.send(published{revision: binary.BigEndian.Uint64(position), kind: kind, channel: fields[1].Text(), text: fields[2].Text()})
		}
	}
	return position
}

// wake wakes a client for each key that exists and has changed. versions holds what was seen of the keys.
func (w *watcher) wake(versions map[string]quorate.Value) {
	w.mu.Lock()
	keys := slices.Collect(maps.Keys(w.waiting))
	maps.DeleteFunc(versions, func(key string, _ quorate.Value) bool { return w.waiting[key] == nil })
	w.mu.Unlock()
	for some := range slices.Chunk(keys, batchSizeMax) {
		calls := make([]quorate.Call, len(some))
		for i, key := range some {
			calls[i] = w.server.config.Table.Watch([]byte(key))
		}
		for i, reply := range w.look(calls) {
			if reply.Err != nil || reply.Value.Equal(versions[some[i]]) {
				continue
			}
			if versions[some[i]] = reply.Value; reply.Value.Uint() != 0 {
				w.mu.Lock()
				wakeFirst(w.waiting[some[i]])
				w.mu.Unlock()
			}
		}
	}
}
