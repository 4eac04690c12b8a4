package node

import (
	"slices"
	"time"

	"github.com/quorate/quorate/internal/replication/integrity"
)

// ConcernsState reports whether damage makes the state of a node untrustworthy: its kind is suspected, contents or
// state-file. It returns false for nil.
func (d *Damage) ConcernsState() bool {
	return d != nil && slices.Contains([]integrity.Kind{integrity.Suspected, integrity.Contents, integrity.StateFile}, integrity.Kind(d.Kind))
}

// LastComparison returns the newest comparison that any member knows, or nil.
func (s Status) LastComparison() *Comparison {
	last := s.Integrity.Comparison
	for _, m := range s.Members {
		if c := m.Integrity.Comparison; c != nil && (last == nil || c.Index > last.Index) {
			last = c
		}
	}
	return last
}

// Differences returns the differences of the last comparison that remain. It omits members that have replaced their state
// or have left the cluster since, because the next comparison may take hours. It adds each difference without a majority
// that any member knows.
func (s Status) Differences() (remaining []Difference) {
	last := s.LastComparison()
	if last == nil {
		return nil
	}
	// The comparison and the repair are dated by different machines. A member that differs again so soon reports its own damage.
	began := last.Began.Add(-2 * clocksApartMax)
	isSettled := func(name string) bool {
		return !slices.ContainsFunc(s.Members, func(m Member) bool { return m.Name == name && !m.Integrity.replacedSince(began) })
	}
	for _, d := range last.Differences {
		odd := slices.DeleteFunc(slices.Clone(d.Members), isSettled)
		if len(odd) > 0 {
			remaining = append(remaining, Difference{Table: d.Table, Members: odd})
		}
	}
	remaining = withDisputes(remaining, s.Integrity.Comparison)
	for _, m := range s.Members {
		if !m.isObserver() { // it may have missed the end of a dispute
			remaining = withDisputes(remaining, m.Integrity.Comparison)
		}
	}
	return remaining
}

// withDisputes adds the differences without a majority of a comparison, which may be nil, once for each table.
func withDisputes(all []Difference, c *Comparison) []Difference {
	if c == nil {
		return all
	}
	for _, d := range c.Differences {
		switch at := slices.IndexFunc(all, func(known Difference) bool { return known.Table == d.Table && len(known.Members) == 0 }); {
		case len(d.Members) > 0:
		case at < 0:
			all = append(all, d)
		case d.Replaced:
			all[at].Replaced = true
		}
	}
	return all
}

// replacedSince reports whether a repair has replaced the state of a node at or after a time.
func (i Integrity) replacedSince(t time.Time) bool {
	return slices.ContainsFunc(i.Repairs, func(r Repair) bool {
		method := integrity.Method(r.Method)
		return (method == integrity.Refilled || method == integrity.Rejoined) && !r.At.Before(t)
	})
}

// VerifyOverdueAfter returns the time after which a verification or a comparison in the background is overdue, given the
// settings of this node and the size of its data. It returns 0 if Config.VerifyInterval has switched them off.
func (n innerNode) VerifyOverdueAfter() time.Duration {
	const (
		// rateMax is about what the share of one core allows, whatever the configured rate is.
		rateMax = 2 << 20
		// slowdown allows for a busy machine, and for contents that are larger than their compressed files.
		slowdown = 20
		// secondsMax keeps the result within a time.Duration.
		secondsMax = 1 << 32
	)
	if n.config.VerifyInterval < 0 {
		return 0
	}
	counts := n.Stats()
	reading := (float64(counts.StateBytes) + float64(counts.LogBytes)) / float64(min(n.config.VerifyBytesPerSecond, rateMax))
	seconds := time.Hour.Seconds() + 2*n.config.VerifyInterval.Seconds() + slowdown*reading
	return time.Duration(min(seconds, secondsMax)) * time.Second
}
