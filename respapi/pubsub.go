package respapi

import (
	"encoding/binary"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/resp"
)

// pubsub holds the subscriptions of a server's clients, and queues messages for their subscribers. The poller
// sends it the published messages, and the invalidator the keyspace notifications.
type pubsub struct {
	// memory is for subscriptions.
	memory *share.Pool

	mu sync.Mutex // guards the fields below, and the fields of subscribers that say so
	// subscriptions holds the subscribers of each name.
	subscriptions map[subscription]map[*subscriber]struct{}
	// patterns holds the names of kind toPattern, each with the text before its first wildcard.
	patterns map[string]string
	// since is the revision of the subscription that ended the last time without any. No older message has a receiver.
	since uint64
}

func newPubsub() *pubsub {
	return &pubsub{
		memory:        share.NewPool(subscriptionsBytesMax),
		subscriptions: make(map[subscription]map[*subscriber]struct{}),
		patterns:      make(map[string]string),
	}
}

// empty reports whether there are no subscriptions.
func (ps *pubsub) empty() bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return len(ps.subscriptions) == 0
}

// start returns the position before which no message has a receiver, or nil if there are no subscriptions.
func (ps *pubsub) start() []byte {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if len(ps.subscriptions) == 0 {
		return nil
	}
	return Position(ps.since, math.MaxUint32)
}

// lastRevision is after all revisions.
const lastRevision = math.MaxUint64

// Position returns the position of a message: the revision of the transaction that sent it, and its number
// within that transaction. Positions sort bytewise.
func Position(revision uint64, number uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, revision), number)
}

// subscribe adds a subscription, and returns how many the client has, or false if it has its share.
// The caller must start the poller.
func (ps *pubsub) subscribe(s *subscriber, to subscription, since uint64) (int, bool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if _, has := s.names[to]; !has {
		if !ps.memory.Take(s.conn.address, to.cost()) {
			return 0, false
		}
		if len(ps.subscriptions) == 0 {
			ps.since = since
		}
		s.names[to] = since
		s.kinds[to.kind]++
		if to.mayGetNotifications() {
			s.notified++
		}
		if ps.subscriptions[to] == nil {
			ps.subscriptions[to] = make(map[*subscriber]struct{})
		}
		ps.subscriptions[to][s] = struct{}{}
		if to.kind == toPattern {
			ps.patterns[to.name] = literalPrefix(to.name)
		}
	}
	return s.count(to.kind), true
}

// literalPrefix returns the text of a pattern before its first wildcard.
func literalPrefix(pattern string) string { return pattern[:strings.IndexAny(pattern+"*", `*?[\`)] }

// unsubscribe ends a subscription, if the client has it, and returns how many are left.
func (ps *pubsub) unsubscribe(s *subscriber, from subscription) int {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if s == nil {
		return 0
	}
	if _, has := s.names[from]; has {
		ps.memory.Return(s.conn.address, from.cost())
		s.kinds[from.kind]--
		if from.mayGetNotifications() {
			s.notified--
		}
	}
	delete(s.names, from)
	delete(ps.subscriptions[from], s)
	if len(ps.subscriptions[from]) == 0 {
		delete(ps.subscriptions, from)
		if from.kind == toPattern {
			delete(ps.patterns, from.name)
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
func (ps *pubsub) counts(s *subscriber) map[subscriptionKind]int {
	counts := make(map[subscriptionKind]int)
	if s == nil {
		return counts
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for kind, n := range s.kinds {
		if n > 0 {
			counts[kind] = n
		}
	}
	return counts
}

// namesOf returns the names of a kind to which a client has subscribed.
func (ps *pubsub) namesOf(s *subscriber, kind subscriptionKind) []string {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ofKind(maps.Keys(s.names), kind)
}

// names returns the names of a kind that have subscribers.
func (ps *pubsub) names(kind subscriptionKind) []string {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ofKind(maps.Keys(ps.subscriptions), kind)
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
func (ps *pubsub) subscribers(to subscription) int {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return len(ps.subscriptions[to])
}

// receivers returns how many subscriptions a message is for.
func (ps *pubsub) receivers(kind subscriptionKind, channel string) (n int) {
	ps.mu.Lock()
	candidates := ps.candidates(kind, channel)
	ps.mu.Unlock()
	for _, to := range candidates {
		if to.matches(channel) {
			n += ps.subscribers(to)
		}
	}
	return n
}

// candidates returns the subscriptions that may match a channel. A pattern can be slow, so clients match
// them on their own goroutines.
func (ps *pubsub) candidates(kind subscriptionKind, channel string) []subscription {
	selected := []subscription{{kind, channel}}
	if kind == toShard {
		return selected
	}
	for pattern, prefix := range ps.patterns {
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
	key      string
	database int
}

// send queues a message for its subscribers.
func (ps *pubsub) send(m published) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, to := range ps.candidates(m.kind, m.channel) {
		if len(ps.subscriptions[to]) == 0 {
			continue
		}
		message := []resp.Value{resp.BulkValue(string(to.kind) + "message"), resp.BulkValue(to.name)}
		if to.kind == toPattern {
			message = append(message, resp.BulkValue(m.channel))
		}
		pushed := resp.PushValue(append(message, resp.BulkValue(m.text))...)
		for s := range ps.subscriptions[to] {
			switch user := s.conn.rights(); {
			case m.revision <= s.names[to]:
			case user == nil:
				_ = s.conn.net.Close() // or it would wait for messages forever
			case s.conn.mayReceive(m.channel) && (m.key == "" || user.MayReadKeyIn(m.database, m.key)):
				s.add(delivery{to, m.channel, m.revision, pushed})
			}
		}
	}
}
