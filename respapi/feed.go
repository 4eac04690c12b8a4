package respapi

import (
	"context"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/watermark"
)

// Changes is what some consecutive transactions did to the keys. See Table.Changes.
type Changes struct {
	// Revision is that of the last transaction.
	Revision uint64
	// Reset is true if the changes are no longer known. The other fields mean nothing then.
	Reset bool
	Keys  []Change
}

// Change is a write to a key.
type Change struct {
	Key string
	// Event names it in keyspace notifications, and Classes has the letters of notify-keyspace-events that
	// select it: x for a key that has expired.
	Event, Classes string
}

// feed follows the changes of all keys, for client-side caches and keyspace notifications. Its goroutines
// run only while a client uses either.
type feed struct {
	server *Server
	// lagMax is how long a client waits for the feed. After that it drops its whole cache.
	lagMax time.Duration
	// passed is the revision up to which all invalidations are queued.
	passed watermark.Mark
	caches *trackingTable

	mu sync.Mutex // guards the fields below, and is held while changes are passed on
	// users counts the clients that need the feed, and stop ends it.
	users int
	stop  context.CancelFunc
	// listeners holds the subscribers of keyspace notifications.
	listeners map[*subscriber]struct{}
}

const (
	// checkInterval is how often the feed is compared with the leader. So a cache is out of date for this
	// time and lagMax at most.
	checkInterval = time.Second
	// retryPause is the pause after an error of the feed.
	retryPause = 100 * time.Millisecond
)

func newFeed(s *Server) *feed {
	return &feed{server: s, lagMax: s.config.Timeout / 5, caches: newTrackingTable(), listeners: make(map[*subscriber]struct{})}
}

// acquire lets the feed run until release. It misses no write that is made after acquire has returned.
func (f *feed) acquire() {
	after := f.revision(watchStaleMax)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.users++; f.users > 1 {
		return
	}
	ctx, stop := context.WithCancel(f.server.base)
	f.stop = stop
	f.skipTo(after)
	f.server.serving.Go(func() { f.follow(ctx) })
	f.server.serving.Go(func() { f.check(ctx) })
}

func (f *feed) release() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.users--; f.users == 0 {
		f.stop()
	}
}

// skipTo goes on after a revision without the changes before it. f.mu must be held.
func (f *feed) skipTo(revision uint64) {
	f.caches.skipTo(revision)
	for s := range f.listeners {
		_ = s.conn.net.Close() // so the client knows that it has missed notifications
	}
	f.passed.Advance(revision)
}

// follow passes on the changes until ctx ends.
func (f *feed) follow(ctx context.Context) {
	config := &f.server.config
	for ok := true; ok; ok = sleep(ctx, retryPause) {
		for changes, err := range config.Table.Changes(ctx, config.Executor, f.passed.Index()) {
			if err != nil {
				break // if it lasts, check drops the caches
			}
			if f.passOn(ctx, changes); changes.Reset {
				break
			}
		}
	}
}

// passOn queues the invalidations and notifications for changes.
func (f *feed) passOn(ctx context.Context, changes Changes) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case ctx.Err() != nil: // the next feed may run already
	case changes.Reset:
		f.skipTo(f.revision(watchStaleMax))
	default:
		f.caches.apply(f.passed.Index(), changes)
		f.passed.Advance(changes.Revision)
		if len(f.listeners) > 0 && len(changes.Keys) > 0 {
			f.server.notify(changes)
		}
	}
}

// check drops all caches whenever the feed cannot show that it keeps up with the leader. A node that is cut
// off sees no changes, and neither does one whose disk hangs.
func (f *feed) check(ctx context.Context) {
	for sleep(ctx, checkInterval) {
		if f.caches.counts().clients > 0 && !f.awaitNewest() {
			f.caches.invalidateAll()
		}
	}
}

// await waits until the feed has passed a revision, and returns false if that takes too long.
func (f *feed) await(revision uint64) bool {
	if f.passed.Index() >= revision {
		return true
	}
	ctx, cancel := context.WithTimeout(f.server.base, f.lagMax)
	defer cancel()
	if f.revision(watchStaleMax) < revision {
		f.revision(0) // a follower hears of the last commit only with the next append, or when it reads
	}
	return f.passed.Wait(ctx, revision) == nil
}

// awaitNewest is await for all writes that were acknowledged before, through any node.
func (f *feed) awaitNewest() bool {
	ctx, cancel := context.WithTimeout(f.server.base, f.lagMax)
	defer cancel()
	revision := f.revision(0)
	return revision > 0 && f.passed.Wait(ctx, revision) == nil
}

// revision returns the revision of a state that is at most so old, or 0 if there is none.
func (f *feed) revision(age time.Duration) uint64 {
	return f.ask(f.server.config.Table.Watch([]byte("any")), age).Revision
}

// ask runs a query with all rights, on a state that is at most so old.
func (f *feed) ask(query quorate.Call, age time.Duration) quorate.Reply {
	ctx, cancel := context.WithTimeout(f.server.base, f.lagMax)
	defer cancel()
	query.StaleMax = age
	return f.server.config.Executor.Execute(ctx, []quorate.Call{query})[0]
}

// sleep returns true after some time, or false when ctx ends.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
