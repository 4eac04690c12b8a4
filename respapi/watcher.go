package respapi

import (
	"bytes"
	"context"
	"encoding/binary"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/share"
)

// watcher looks at the state of this node after each change, for clients that have subscribed to channels
// or wait for keys. Its goroutine runs only while there are any.
type watcher struct {
	server *Server
	// memory is for subscriptions.
	memory *share.Pool

	mu sync.Mutex // guards the fields below
	// subscriptions holds the subscribers of each name.
	subscriptions map[subscription]map[*subscriber]struct{}
	// patterns holds the names of kind toPattern, each with the text before its first wildcard.
	patterns map[string]string
	// waiting holds the clients that wait for a key, first come, first served.
	waiting map[string][]*waiter
	running bool
}

func newWatcher(s *Server) *watcher {
	return &watcher{
		server: s, subscriptions: make(map[subscription]map[*subscriber]struct{}), patterns: make(map[string]string),
		waiting: make(map[string][]*waiter), memory: share.NewPool(subscriptionsBytesMax),
	}
}

// lastRevision is after all revisions.
const lastRevision = math.MaxUint64

// Position returns the position of a message: the revision of the transaction that sent it, and its number
// in it. Positions are in the order of their bytes.
func Position(revision uint64, number uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, revision), number)
}

// subscribe adds a subscription, and returns how many the client has, or false if it has its share.
func (w *watcher) subscribe(s *subscriber, to subscription, since uint64) (int, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, has := s.names[to]; !has {
		if !w.memory.Take(s.conn.address, to.cost()) {
			return 0, false
		}
		s.names[to] = since
		s.kinds[to.kind]++
		if to.mayGetNotifications() {
			s.notified++
		}
		if w.subscriptions[to] == nil {
			w.subscriptions[to] = make(map[*subscriber]struct{})
		}
		w.subscriptions[to][s] = struct{}{}
		if to.kind == toPattern {
			w.patterns[to.name] = literalPrefix(to.name)
		}
		w.run(since)
	}
	return s.count(to.kind), true
}

// literalPrefix returns the text of a pattern before its first wildcard.
func literalPrefix(pattern string) string { return pattern[:strings.IndexAny(pattern+"*", `*?[\`)] }

// unsubscribe ends a subscription, if the client has it, and returns how many are left.
func (w *watcher) unsubscribe(s *subscriber, from subscription) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s == nil {
		return 0
	}
	if _, has := s.names[from]; has {
		w.memory.Return(s.conn.address, from.cost())
		s.kinds[from.kind]--
		if from.mayGetNotifications() {
			s.notified--
		}
	}
	delete(s.names, from)
	delete(w.subscriptions[from], s)
	if len(w.subscriptions[from]) == 0 {
		delete(w.subscriptions, from)
		if from.kind == toPattern {
			delete(w.patterns, from.name)
		}
	}
	return s.count(from.kind)
}

// count returns the number of subscriptions as the replies show it: those to shard channels are counted
// separately.
func (s *subscriber) count(kind subscriptionKind) int {
	if kind == toShard {
		return s.kinds[toShard]
	}
	return s.kinds[toChannel] + s.kinds[toPattern]
}

// counts returns the number of subscriptions of each kind.
func (w *watcher) counts(s *subscriber) map[subscriptionKind]int {
	counts := make(map[subscriptionKind]int)
	if s == nil {
		return counts
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for kind, n := range s.kinds {
		if n > 0 {
			counts[kind] = n
		}
	}
	return counts
}

// namesOf returns the names of a kind to which a client has subscribed.
func (w *watcher) namesOf(s *subscriber, kind subscriptionKind) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return ofKind(maps.Keys(s.names), kind)
}

// names returns the names of a kind that have subscribers.
func (w *watcher) names(kind subscriptionKind) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return ofKind(maps.Keys(w.subscriptions), kind)
}

func ofKind(all iter.Seq[subscription], kind subscriptionKind) (names []string) {
	for s := range all {
		if s.kind == kind {
			names = append(names, s.name)
		}
	}
	slices.Sort(names)
	return names
}

// subscribers returns the number of subscribers of a name.
func (w *watcher) subscribers(to subscription) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.subscriptions[to])
}

// receivers returns how many subscriptions a message is for.
func (w *watcher) receivers(kind subscriptionKind, channel string) (n int) {
	w.mu.Lock()
	candidates := w.candidates(kind, channel)
	w.mu.Unlock()
	for _, to := range candidates {
		if to.matches(channel) {
			n += w.subscribers(to)
		}
	}
	return n
}

// candidates returns the subscriptions that may match a channel. A pattern can be slow, so clients match
// them on their own goroutines.
func (w *watcher) candidates(kind subscriptionKind, channel string) []subscription {
	selected := []subscription{{kind, channel}}
	if kind == toShard {
		return selected
	}
	for pattern, prefix := range w.patterns {
		if strings.HasPrefix(channel, prefix) {
			selected = append(selected, subscription{toPattern, pattern})
		}
	}
	return selected
}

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

// published is a message on a channel.
type published struct {
	revision      uint64
	kind          subscriptionKind
	channel, text string
	// key is what a keyspace notification is about. A subscriber must have the right to read it.
	key string
}

// send queues a message for its subscribers.
func (w *watcher) send(m published) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, to := range w.candidates(m.kind, m.channel) {
		if len(w.subscriptions[to]) == 0 {
			continue
		}
		message := []resp.Value{resp.BulkValue(string(to.kind) + "message"), resp.BulkValue(to.name)}
		if to.kind == toPattern {
			message = append(message, resp.BulkValue(m.channel))
		}
		pushed := resp.PushValue(append(message, resp.BulkValue(m.text))...)
		for s := range w.subscriptions[to] {
			switch user := s.conn.rights(); {
			case m.revision <= s.names[to]:
			case user == nil:
				_ = s.conn.net.Close() // or it would wait for messages forever
			case s.conn.mayReceive(m.channel) && (m.key == "" || user.MayReadKey(m.key)):
				s.add(delivery{to, m.channel, m.revision, pushed})
			}
		}
	}
}

// waiter is a client that waits for one of several keys.
type waiter struct {
	keys [][]byte
	// woken has an element if one of the keys may have what the client waits for.
	woken chan struct{}
}

// wait adds a client that waits for keys, until leave.
func (w *watcher) wait(keys [][]byte) *waiter {
	keys = slices.CompactFunc(slices.SortedFunc(slices.Values(keys), bytes.Compare), bytes.Equal) // or it would be next after itself
	one := &waiter{keys: keys, woken: make(chan struct{}, 1)}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, key := range keys {
		w.waiting[string(key)] = append(w.waiting[string(key)], one)
	}
	w.run(0)
	return one
}

// leave removes a client. If it was woken again, the next one is.
func (w *watcher) leave(one *waiter) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, key := range one.keys {
		name := string(key)
		if w.waiting[name] = slices.DeleteFunc(w.waiting[name], func(other *waiter) bool { return other == one }); len(w.waiting[name]) == 0 {
			delete(w.waiting, name)
		}
		if len(one.woken) > 0 {
			wakeFirst(w.waiting[name])
		}
	}
}

// wakeFirst wakes the client that has waited longest for a key. When it has taken something, the key has
// changed again, and the next one is woken.
func wakeFirst(clients []*waiter) {
	if len(clients) > 0 {
		select {
		case clients[0].woken <- struct{}{}:
		default:
		}
	}
}

// wakeNext wakes the clients after one that was woken and may have left something for them.
func (w *watcher) wakeNext(one *waiter) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, key := range one.keys {
		clients := w.waiting[string(key)]
		wakeFirst(clients[slices.Index(clients, one)+1:])
	}
}

// blocked returns how many clients wait.
func (w *watcher) blocked() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := make(map[*waiter]struct{})
	for _, clients := range w.waiting {
		for _, one := range clients {
			all[one] = struct{}{}
		}
	}
	return len(all)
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
