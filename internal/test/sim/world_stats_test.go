package sim_test

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// stats counts the events of one run, or of many.
type stats struct {
	mu            sync.Mutex
	runs          int
	virtual       time.Duration
	real          time.Duration // sum over all runs, even if parallel
	faults        map[kind]int
	calls         int
	answered      int
	unknown       int
	notApplied    int
	checked       int // by porcupine
	samples       int // of the status of a node
	slowest       time.Duration
	live          time.Duration // for which nodes had to serve while there were faults, summed over the nodes
	staleReads    int           // reads that tolerated age and were answered
	stalest       time.Duration // age of a stale read
	expiredLeases int           // leases that were seen to have expired
	upgrades      int           // of nodes to the newer release
	abandoned     int           // commands that were abandoned
	skipped       int           // committed entries that had no effect
	followed      int           // entries that were executed while another one was in flight

	servedWaiters   int // calls that have taken an item
	orderedWaiters  int // times that one of them had to be served before another one that waited
	grants          int // of the lock
	expiredSessions int // times that a session was seen to have expired
}

func newStats() *stats { return &stats{faults: make(map[kind]int)} }

func (t *stats) countFault(k kind) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.faults[k]++
}

// hasHappened reports whether a fault of a kind was counted.
func (t *stats) hasHappened(k kind) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.faults[k] > 0
}

func (t *stats) countSample() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.samples++
}

// countRecovery records how long a cluster took to serve again.
func (t *stats) countRecovery(after time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.slowest = max(t.slowest, after)
}

// countLiveness records a time for which a node had to serve.
func (t *stats) countLiveness(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.live += d
}

// countStaleRead records a stale read.
func (t *stats) countStaleRead(age time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.staleReads++
	t.stalest = max(t.stalest, age)
}

// countExpiredLease records a lease that was seen to have expired.
func (t *stats) countExpiredLease() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expiredLeases++
}

// countWaits records waiters that were served, and pairs of waiters whose order was promised.
func (t *stats) countWaits(served, ordered int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.servedWaiters += served
	t.orderedWaiters += ordered
}

// countSessions records grants of the lock and expired sessions.
func (t *stats) countSessions(grants, expired int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.grants += grants
	t.expiredSessions += expired
}

// countFollower records an entry that follows one in flight.
func (t *stats) countFollower() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.followed++
}

// countUpgrade records that a node got the newer release.
func (t *stats) countUpgrade() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.upgrades++
}

// add adds the stats of one run.
func (t *stats) add(one *stats) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.runs++
	t.virtual += one.virtual
	t.real += one.real
	for k, n := range one.faults {
		t.faults[k] += n
	}
	t.calls += one.calls
	t.answered += one.answered
	t.unknown += one.unknown
	t.notApplied += one.notApplied
	t.checked += one.checked
	t.samples += one.samples
	t.slowest = max(t.slowest, one.slowest)
	t.live += one.live
	t.staleReads += one.staleReads
	t.stalest = max(t.stalest, one.stalest)
	t.expiredLeases += one.expiredLeases
	t.upgrades += one.upgrades
	t.abandoned += one.abandoned
	t.skipped += one.skipped
	t.followed += one.followed
	t.servedWaiters += one.servedWaiters
	t.orderedWaiters += one.orderedWaiters
	t.grants += one.grants
	t.expiredSessions += one.expiredSessions
}

// summary returns everything in one line. took is the real time of all runs.
func (t *stats) summary(took time.Duration) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	total := 0
	var faults strings.Builder
	for _, k := range kinds {
		total += t.faults[k]
		fmt.Fprintf(&faults, " %s %d", k, t.faults[k])
	}
	return fmt.Sprintf("figures: %d seeds, %.2f virtual hours, %d faults (%s), %d operations checked of %d (%d answered, %d unknown, %d not applied), %d stale reads up to %v old, %d expired leases, %d upgrades, %d abandoned commands, %d skipped entries, %d entries after one in flight, %d served waiters (%d times before a later one), %d grants, %d expired sessions, %d status samples, %v in which a node had to serve, slowest recovery %v, %.0f virtual seconds per real second (%v)",
		t.runs, t.virtual.Hours(), total, strings.TrimSpace(faults.String()), t.checked, t.calls, t.answered, t.unknown, t.notApplied,
		t.staleReads, t.stalest.Round(time.Millisecond), t.expiredLeases, t.upgrades, t.abandoned, t.skipped, t.followed, t.servedWaiters, t.orderedWaiters, t.grants, t.expiredSessions, t.samples, t.live.Round(time.Second), t.slowest, t.virtual.Seconds()/took.Seconds(), took.Round(100*time.Millisecond))
}

func (w *simulation) activateFeature(name string) { w.stats.countFault(kind(name)) }
