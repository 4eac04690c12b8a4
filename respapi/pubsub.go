package respapi

import (
	"encoding/binary"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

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
