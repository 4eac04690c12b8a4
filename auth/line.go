package auth

import (
	"context"
	"slices"
	"sync"
	"time"
)

// line is a lock that goes to the waiter who has wanted it for the longest time. The zero value is unlocked.
type line struct {
	// mu guards the fields below.
	mu      sync.Mutex
	locked  bool
	waiters []*waiter // by since
}

type waiter struct {
	since time.Time
	// chosen is closed when the waiter has the lock.
	chosen chan struct{}
}

// lock waits for the lock, which the caller has wanted since some time. It returns false if ctx ends first.
func (l *line) lock(ctx context.Context, since time.Time) bool {
	w := l.join(since)
	if w == nil {
		return true
	}
	select {
	case <-w.chosen:
		return true
	case <-ctx.Done():
	}
	if !l.leave(w) {
		l.unlock()
	}
	return false
}

// join takes the lock and returns nil, or adds a waiter.
func (l *line) join(since time.Time) *waiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.locked {
		l.locked = true
		return nil
	}
	at := len(l.waiters)
	for at > 0 && l.waiters[at-1].since.After(since) {
		at--
	}
	w := &waiter{since: since, chosen: make(chan struct{})}
	l.waiters = slices.Insert(l.waiters, at, w)
	return w
}

// leave removes a waiter. It returns false if the waiter has got the lock meanwhile.
func (l *line) leave(w *waiter) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.Index(l.waiters, w)
	if at >= 0 {
		l.waiters = slices.Delete(l.waiters, at, at+1)
	}
	return at >= 0
}

func (l *line) unlock() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiters) == 0 {
		l.locked = false
		return
	}
	close(l.waiters[0].chosen)
	l.waiters = slices.Delete(l.waiters, 0, 1)
}
