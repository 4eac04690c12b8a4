package metrics

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/node"
)

// damage adds the metrics of what a node has found and repaired.
func (s scrape) damage(status node.Status) {
	own := status.Integrity
	for _, kind := range []integrity.Kind{integrity.Suspected, integrity.Contents, integrity.StateFile, integrity.LogFile, integrity.SmallFile} {
		s.gauge("integrity_damage", "1 if this node has damage of a kind that is not repaired yet.", oneIf(own.Damage != nil && own.Damage.Kind == string(kind)), "kind", string(kind))
	}
	var repaired time.Time
	if len(own.Repairs) > 0 {
		repaired = own.Repairs[len(own.Repairs)-1].At
	}
	s.counter("integrity_repairs_total", "Repairs of the data directory of this node. Restarts do not reset it.", own.RepairCount)
	s.gauge("integrity_repaired_timestamp_seconds", "When this node was last repaired; 0 if it never was.", timestamp(repaired))

	var tables []string
	for _, d := range status.Differences() {
		tables = append(tables, strings.ToValidUTF8(d.Table, "?")) // an invalid label would fail the scrape
	}
	slices.Sort(tables)
	tables = slices.Compact(tables)
	s.gauge("integrity_differing_tables", "Tables that differed in the last comparison, and are not repaired yet; at most 8.", float64(len(tables)))
	for _, table := range tables {
		s.gauge("integrity_table_differs", "1 for each table that integrity_differing_tables counts.", 1, "table", table)
	}
}

// checks adds the metrics of the verifications and comparisons. A limit of 0 means that they are switched off.
func (s scrape) checks(status node.Status, now time.Time, limit time.Duration, waits *checkWaits) {
	var compared time.Time
	if last := status.LastComparison(); last != nil {
		compared = last.Ended
	}
	s.gauge("integrity_verified_timestamp_seconds", "When this node last finished verifying its files; 0 if it never has.", timestamp(status.Integrity.Verified))
	s.gauge("integrity_compared_timestamp_seconds", "When the last comparison of the members ended; 0 if there was none.", timestamp(compared))
	s.gauge("integrity_wait_limit_seconds", "Wait after which a verification or a comparison is overdue; 0 if they are switched off.", limit.Seconds())
	const help = "Time for which this node has been expecting the next check to end; 0 if it expects none."
	s.gauge("integrity_wait_seconds", help, waits.verification.observe(now, status.Integrity.Verified, limit > 0 && status.Cluster != "").Seconds(), "check", "verification")
	s.gauge("integrity_wait_seconds", help, waits.comparison.observe(now, compared, limit > 0 && leadsComparisons(status)).Seconds(), "check", "comparison")
}

// leadsComparisons reports whether a node leads, and has another member with which it can compare its contents.
func leadsComparisons(status node.Status) bool {
	return status.Role == node.Leader && slices.ContainsFunc(status.Members, func(m node.Member) bool {
		// A member that has never verified or compared anything starts no wait.
		return m.ID != status.ID && m.Reached && (!m.Integrity.Verified.IsZero() || m.Integrity.Comparison != nil)
	})
}

// checkWaits is what the scrapes of one node remember about its checks.
type checkWaits struct{ verification, comparison checkWait }

// checkWait measures the wait for one kind of check. The time in which the check could not run does not count, so a node
// that is new, was stopped, or has just got a second member is not overdue.
type checkWait struct {
	// mu guards since, which is the first of the consecutive scrapes that have expected the check; zero if the last has not.
	mu    sync.Mutex
	since time.Time
}

// observe returns the wait, given when the check has last ended and whether another is expected.
func (w *checkWait) observe(now, ended time.Time, expected bool) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !expected {
		w.since = time.Time{}
		return 0
	}
	if w.since.IsZero() {
		w.since = now
	}
	return max(0, min(now.Sub(w.since), now.Sub(ended)))
}

// timestamp returns the seconds since 1970, or 0 for the zero time.
func timestamp(t time.Time) float64 { return float64(max(t.Unix(), 0)) }
