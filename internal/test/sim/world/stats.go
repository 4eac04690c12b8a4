package world

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/test/sim/plan"
)

// Stats counts the events of one run, or of many.
type Stats struct {
	mu            sync.Mutex
	Runs          int
	Virtual       time.Duration
	Real          time.Duration // sum over all runs, even if parallel
	Faults        map[plan.Kind]int
	Calls         int
	Answered      int
	Unknown       int
	NotApplied    int
	Checked       int // by porcupine
	samples       int // of the status of a node
	slowest       time.Duration
	live          time.Duration // for which nodes had to serve while there were faults, summed over the nodes
	staleReads    int           // reads that tolerated age and were answered
	stalest       time.Duration // age of a stale read
	expiredLeases int           // leases that were seen to have expired
	upgrades      int           // of nodes to the newer release
	Abandoned     int           // commands that were abandoned
	Skipped       int           // committed entries that had no effect
	Followed      int           // entries that were executed while another one was in flight

	ServedWaiters   int // calls that have taken an item
	OrderedWaiters  int // times that one of them had to be served before another one that waited
	Grants          int // of the lock
	ExpiredSessions int // times that a session was seen to have expired
}

// NewStats returns stats in which nothing is counted yet.
func NewStats() *Stats { return &Stats{Faults: make(map[plan.Kind]int)} }

// CountFault records a fault that has happened.
func (t *Stats) CountFault(k plan.Kind) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Faults[k]++
}

// HasHappened reports whether a fault of a kind was counted.
func (t *Stats) HasHappened(k plan.Kind) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.Faults[k] > 0
}

// CountSample records a sample of the status of a node.
func (t *Stats) CountSample() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.samples++
}

// CountRecovery records how long a cluster took to serve again.
func (t *Stats) CountRecovery(after time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.slowest = max(t.slowest, after)
}

// CountLiveness records a time for which a node had to serve.
func (t *Stats) CountLiveness(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.live += d
}

// CountStaleRead records a stale read.
func (t *Stats) CountStaleRead(age time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.staleReads++
	t.stalest = max(t.stalest, age)
}

// CountExpiredLease records a lease that was seen to have expired.
func (t *Stats) CountExpiredLease() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expiredLeases++
}

// CountWaits records waiters that were served, and pairs of waiters whose order was promised.
func (t *Stats) CountWaits(served, ordered int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ServedWaiters += served
	t.OrderedWaiters += ordered
}

// CountSessions records grants of the lock and expired sessions.
func (t *Stats) CountSessions(grants, expired int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Grants += grants
	t.ExpiredSessions += expired
}

// countFollower records an entry that follows one in flight.
func (t *Stats) countFollower() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Followed++
}

// countUpgrade records that a node got the newer release.
func (t *Stats) countUpgrade() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.upgrades++
}

// Add adds the stats of one run.
func (t *Stats) Add(one *Stats) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Runs++
	t.Virtual += one.Virtual
	t.Real += one.Real
	for k, n := range one.Faults {
		t.Faults[k] += n
	}
	t.Calls += one.Calls
	t.Answered += one.Answered
	t.Unknown += one.Unknown
	t.NotApplied += one.NotApplied
	t.Checked += one.Checked
	t.samples += one.samples
	t.slowest = max(t.slowest, one.slowest)
	t.live += one.live
	t.staleReads += one.staleReads
	t.stalest = max(t.stalest, one.stalest)
	t.expiredLeases += one.expiredLeases
	t.upgrades += one.upgrades
	t.Abandoned += one.Abandoned
	t.Skipped += one.Skipped
	t.Followed += one.Followed
	t.ServedWaiters += one.ServedWaiters
	t.OrderedWaiters += one.OrderedWaiters
	t.Grants += one.Grants
	t.ExpiredSessions += one.ExpiredSessions
}

// Summary returns everything in one line. took is the real time of all runs.
func (t *Stats) Summary(took time.Duration) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	total := 0
	var faults strings.Builder
	for _, k := range plan.Kinds {
		total += t.Faults[k]
		fmt.Fprintf(&faults, " %s %d", k, t.Faults[k])
	}
	return fmt.Sprintf("figures: %d seeds, %.2f virtual hours, %d faults (%s), %d operations checked of %d (%d answered, %d unknown, %d not applied), %d stale reads up to %v old, %d expired leases, %d upgrades, %d abandoned commands, %d skipped entries, %d entries after one in flight, %d served waiters (%d times before a later one), %d grants, %d expired sessions, %d status samples, %v in which a node had to serve, slowest recovery %v, %.0f virtual seconds per real second (%v)",
		t.Runs, t.Virtual.Hours(), total, strings.TrimSpace(faults.String()), t.Checked, t.Calls, t.Answered, t.Unknown, t.NotApplied,
		t.staleReads, t.stalest.Round(time.Millisecond), t.expiredLeases, t.upgrades, t.Abandoned, t.Skipped, t.Followed, t.ServedWaiters, t.OrderedWaiters, t.Grants, t.ExpiredSessions, t.samples, t.live.Round(time.Second), t.slowest, t.Virtual.Seconds()/took.Seconds(), took.Round(100*time.Millisecond))
}

// ActivateFeature records that a feature has had an effect in this run.
func (w *World) ActivateFeature(name string) { w.Stats.CountFault(plan.Kind(name)) }
