package core

import (
	"bytes"
	"time"

	"github.com/quorate/quorate/internal/core/watchstep"
)

const (
	// restartsMax is the number of restarts in a row that is an error whatever their cause. A rolling restart of three nodes
	// causes fewer.
	restartsMax = 4
	// slowListingMin is the least duration of a listing that is blamed for the loss of the changes after it. A restore or a
	// change of node loses them too.
	slowListingMin = 10 * time.Second
)

// listingRestarts finds a watch that lists the same rows again and again, and never gets to their changes. A node cannot tell,
// since it knows only single steps. The zero value is a watch that follows changes.
type listingRestarts struct {
	// firstKeys, began, complete and longestGap describe the last listing. firstKeys is from its first page, by someKeys.
	// longestGap is the time between two of its pages.
	firstKeys  []byte
	began      time.Time
	complete   bool
	longestGap time.Duration
	// arrived is when the last page arrived.
	arrived time.Time
	// count is the number of restarts in a row, and slow says that the watcher has caused one of them.
	count int
	slow  bool
}

// note takes a page of a listing, and when it was requested. It returns an error if the page begins another listing that is
// unlikely to do better than the last.
func (r *listingRestarts) note(page *watchstep.Page, requested time.Time) (err error) {
	r.longestGap = max(r.longestGap, time.Since(r.arrived))
	if page.Reset {
		if sharesKey(r.firstKeys, page.Changes) {
			err = r.restart(requested.Sub(r.began))
		} else {
			r.count, r.slow = 0, false // a watcher that deletes the rows that it has handled makes progress
		}
		r.firstKeys, r.began, r.longestGap = someKeys(page.Changes), time.Now(), 0
	}
	r.arrived, r.complete = time.Now(), len(page.Next) == 0
	return err
}

// restart counts the end of a listing after some time. The first that a single pause may explain is no error.
func (r *listingRestarts) restart(took time.Duration) error {
	expired := !r.complete && took >= watchstep.ListingTimeMax-watchstep.ListingShareMax
	outlastedLog := r.complete && took >= slowListingMin
	slowBefore := r.slow
	r.slow = r.slow || expired || outlastedLog
	r.count++
	switch {
	case expired && (slowBefore || r.longestGap < took/2):
		return Errorf(CodeTooSlow, "the watcher has not read all rows within the limit of %v for a listing: "+
			"handle rows faster, or watch fewer keys", watchstep.ListingTimeMax)
	case outlastedLog && slowBefore, r.complete && r.count >= restartsMax:
		return Errorf(CodeTooSlow, "the watcher took %v to read all rows, and the changes since then have left the log again: "+
			"handle rows faster, or keep more of the log (--log-retention, Config.LogRetention, Config.LogBytesMax)", took.Round(time.Second))
	case r.count >= restartsMax:
		return Errorf(CodeUnavailable, "the watch has restarted its listing %d times in a row: it keeps losing its node", r.count)
	}
	return nil
}

// keptKeysBytes is about how much of a page's keys someKeys keeps. A node has thousands of watchers, and nothing else of a
// page stays in memory between their steps.
const keptKeysBytes = 2 << 10

// someKeys returns a page without its values. If it has many keys, it keeps an even selection of them.
func someKeys(page []byte) (kept []byte) {
	total := 0
	for c, rest, ok := watchstep.ReadChange(page); ok; c, rest, ok = watchstep.ReadChange(rest) {
		total += len(c.Key)
	}
	stride, i := total/keptKeysBytes+1, 0
	for c, rest, ok := watchstep.ReadChange(page); ok; c, rest, ok = watchstep.ReadChange(rest) {
		if i%stride == 0 {
			kept = watchstep.AppendChange(kept, watchstep.Change{Key: c.Key})
		}
		i++
	}
	return kept
}

// sharesKey reports whether two pages of listings have a key in common.
func sharesKey(a, b []byte) bool {
	for {
		x, restA, okA := watchstep.ReadChange(a)
		y, restB, okB := watchstep.ReadChange(b)
		switch order := bytes.Compare(x.Key, y.Key); {
		case !okA || !okB:
			return false
		case order < 0:
			a = restA
		case order > 0:
			b = restB
		default:
			return true
		}
	}
}
