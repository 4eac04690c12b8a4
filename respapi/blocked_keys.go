package respapi

import (
	"bytes"
	"container/list"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate"
)

// blockedKeys holds the clients whose commands wait for keys, such as BLPOP. Waking them costs in
// proportion to the keys that have changed: see Server.wakeBlocked.
type blockedKeys struct {
	mu    sync.Mutex // guards the fields below, and their elements
	lines map[string]*line
	all   map[*waiter]struct{}
}

func newBlockedKeys() *blockedKeys {
	return &blockedKeys{lines: make(map[string]*line), all: make(map[*waiter]struct{})}
}

// line holds the clients that wait for one key.
type line struct {
	// takers are woken one at a time, first come, first served, and readers all together. The elements are *waiter.
	takers, readers list.List
	// version is the last known result of Table.Watch.
	version quorate.Value
}

func (l *line) listOf(w *waiter) *list.List {
	if w.takesNothing {
		return &l.readers
	}
	return &l.takers
}

// waiter is a client that waits for one of several keys.
type waiter struct {
	conn *conn
	keys [][]byte
	// places holds its element in the line of each key.
	places []*list.Element
	// woken has an element if one of the keys may have what the client waits for.
	woken chan struct{}
	// takesNothing is set if the client only reads, and so does not stand in line.
	takesNothing bool
}

func (w *waiter) wake() {
	select {
	case w.woken <- struct{}{}:
	default:
	}
}

// wait adds a client that waits for keys, until leave. The caller must start the poller.
func (b *blockedKeys) wait(c *conn, keys [][]byte, takesNothing bool) *waiter {
	keys = slices.CompactFunc(slices.SortedFunc(slices.Values(keys), bytes.Compare), bytes.Equal) // or it would be next after itself
	one := &waiter{conn: c, keys: keys, woken: make(chan struct{}, 1), takesNothing: takesNothing}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all[one] = struct{}{}
	for _, key := range keys {
		l := b.lines[string(key)]
		if l == nil {
			l = new(line)
			b.lines[string(key)] = l
		}
		one.places = append(one.places, l.listOf(one).PushBack(one))
	}
	return one
}

// leave removes a client. If it was woken again, the next one is.
func (b *blockedKeys) leave(one *waiter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.all, one)
	for i, key := range one.keys {
		l := b.lines[string(key)]
		l.listOf(one).Remove(one.places[i])
		if l.takers.Len()+l.readers.Len() == 0 {
			delete(b.lines, string(key))
		}
		if len(one.woken) > 0 && !one.takesNothing {
			wakeAt(l.takers.Front())
		}
	}
}

// wakeAt wakes the client at a place in a line, which may be nil.
func wakeAt(place *list.Element) {
	if place != nil {
		place.Value.(*waiter).wake()
	}
}

// update takes the version of a key. If the key exists and has changed, it wakes all readers and the first taker. When
// that has taken something, the key has changed again, and the next one is woken.
func (b *blockedKeys) update(key string, version quorate.Value) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.lines[key]
	if l == nil || version.Equal(l.version) {
		return
	}
	l.version = version
	if version.Uint() == 0 {
		return
	}
	wakeAt(l.takers.Front())
	for place := l.readers.Front(); place != nil; place = place.Next() {
		wakeAt(place)
	}
}

// wakeNext wakes the clients after one that was woken and may have left something for them.
func (b *blockedKeys) wakeNext(one *waiter) {
	if one.takesNothing {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, place := range one.places {
		wakeAt(place.Next())
	}
}

// wakeIf wakes all clients for which a function returns true, wherever they are in the line.
func (b *blockedKeys) wakeIf(selected func(*conn) bool) {
	b.mu.Lock()
	all := slices.Collect(maps.Keys(b.all))
	b.mu.Unlock()
	for _, one := range all {
		if selected(one.conn) {
			one.wake()
		}
	}
}

// count returns how many clients wait.
func (b *blockedKeys) count() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.all)
}

// countKeys returns for how many keys clients wait.
func (b *blockedKeys) countKeys() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.lines)
}

// keys returns the keys for which clients wait.
func (b *blockedKeys) keys() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Keys(b.lines))
}

// keysAmong returns the changed keys for which clients wait.
func (b *blockedKeys) keysAmong(changes []Change) (keys []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, change := range changes {
		if key := keyInDatabase(change.Database, []byte(change.Key)); b.lines[string(key)] != nil {
			keys = append(keys, string(key))
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// wakeBlocked wakes the clients of those keys that have changed. It reports whether the node has answered for all keys.
func (s *Server) wakeBlocked(keys []string) bool {
	answered := true
	for keys := range slices.Chunk(keys, batchSizeMax) {
		calls := make([]quorate.Call, len(keys))
		for i, key := range keys {
			calls[i] = s.watchCall(key)
		}
		for i, reply := range s.poller.queryLocal(calls) {
			if reply.Err == nil {
				s.blocked.update(keys[i], reply.Value)
			}
			answered = answered && (reply.Err == nil || reply.Revision > 0) // an error may stand for a missing key
		}
	}
	return answered
}
