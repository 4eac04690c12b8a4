package respapi

import (
	"bytes"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate"
)

// blockedKeys holds the clients whose commands wait for keys, such as BLPOP. The poller tells it which keys
// have changed.
type blockedKeys struct {
	mu sync.Mutex // guards waiting
	// waiting holds the clients that wait for a key, first come, first served.
	waiting map[string][]*waiter
}

func newBlockedKeys() *blockedKeys { return &blockedKeys{waiting: make(map[string][]*waiter)} }

// waiter is a client that waits for one of several keys.
type waiter struct {
	conn *conn
	keys [][]byte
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
	for _, key := range keys {
		b.waiting[string(key)] = append(b.waiting[string(key)], one)
	}
	return one
}

// leave removes a client. If it was woken again, the next one is.
func (b *blockedKeys) leave(one *waiter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, key := range one.keys {
		name := string(key)
		if b.waiting[name] = slices.DeleteFunc(b.waiting[name], func(other *waiter) bool { return other == one }); len(b.waiting[name]) == 0 {
			delete(b.waiting, name)
		}
		if len(one.woken) > 0 && !one.takesNothing {
			wakeFirst(b.waiting[name])
		}
	}
}

// wakeFirst wakes the client that has waited longest for a key. When it has taken something, the key has
// changed again, and the next one is woken.
func wakeFirst(clients []*waiter) {
	if i := slices.IndexFunc(clients, func(w *waiter) bool { return !w.takesNothing }); i >= 0 {
		clients[i].wake()
	}
}

// wake wakes the first client that waits for a key that has changed, and all that take nothing.
func (b *blockedKeys) wake(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	wakeFirst(b.waiting[key])
	for _, one := range b.waiting[key] {
		if one.takesNothing {
			one.wake()
		}
	}
}

// wakeNext wakes the clients after one that was woken and may have left something for them.
func (b *blockedKeys) wakeNext(one *waiter) {
	if one.takesNothing {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, key := range one.keys {
		clients := b.waiting[string(key)]
		wakeFirst(clients[slices.Index(clients, one)+1:])
	}
}

// wakeIf wakes all clients for which a function returns true, wherever they are in the line.
func (b *blockedKeys) wakeIf(selected func(*conn) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, clients := range b.waiting {
		for _, one := range clients {
			if selected(one.conn) {
				one.wake()
			}
		}
	}
}

// count returns how many clients wait.
func (b *blockedKeys) count() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := make(map[*waiter]struct{})
	for _, clients := range b.waiting {
		for _, one := range clients {
			all[one] = struct{}{}
		}
	}
	return len(all)
}

// empty reports whether no client waits.
func (b *blockedKeys) empty() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiting) == 0
}

// keys returns the keys for which clients wait, and deletes all other keys from versions.
func (b *blockedKeys) keys(versions map[string]quorate.Value) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(versions, func(key string, _ quorate.Value) bool { return b.waiting[key] == nil })
	return slices.Collect(maps.Keys(b.waiting))
}
