package respapi

import (
	"bytes"
	"slices"
)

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
