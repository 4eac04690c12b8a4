package index

import (
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
)

// scanRetries is for how long a table is not scanned after scans that were given up: it is probably too large.
var scanRetries = backoff.Schedule{Min: 250 * time.Millisecond, Max: 30 * time.Second}

// ScanBudget limits the scans of tables with which one class of calls replaces indexes that are not ready. It never
// decides an answer, only whether a call waits for the index. It is safe for concurrent use.
type ScanBudget struct {
	// TimeMax bounds the scans of one call.
	TimeMax time.Duration
	// Share, unless it is 0, limits the scans of all calls to one part of the time in so many.
	Share int
	// Trust is shared by the budgets of a node. It may be nil.
	Trust *Trust

	// mu guards the fields below.
	mu sync.Mutex
	// paidUntil is when the scans so far are within the share. It may be TimeMax ahead, so that short scans can follow each other.
	paidUntil time.Time
	givenUp   map[ID]givenUp
}

// givenUp counts the scans for an index that were given up in a row. None may begin before retry.
type givenUp struct {
	count int
	retry time.Time
}

// Scan calls scan, unless the budget is used up, and reports whether it has completed. The function must give up at its
// deadline. spent is the time of the call's scans so far, to which Scan adds. A nil budget allows nothing.
func (b *ScanBudget) Scan(id ID, spent *time.Duration, scan func(deadline time.Time) (completed bool)) (completed bool) {
	began, first := time.Now(), *spent == 0
	if b == nil || *spent >= b.TimeMax || !b.allows(id, began, first) {
		return false
	}
	defer b.charge(began) // scan may end its call with a panic
	completed = scan(began.Add(b.TimeMax - *spent))
	*spent += time.Since(began)
	if first { // a call with many lookups says nothing about the table
		b.noteOutcome(id, completed)
	}
	return completed
}

// allows applies the share only to the first scan of a call, which would otherwise be wasted.
func (b *ScanBudget) allows(id ID, now time.Time, first bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !now.Before(b.givenUp[id].retry) && (!first || b.paidUntil.Sub(now) <= b.TimeMax)
}

func (b *ScanBudget) charge(began time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.paidUntil.Before(began) {
		b.paidUntil = began
	}
	b.paidUntil = b.paidUntil.Add(time.Since(began) * time.Duration(b.Share))
}

func (b *ScanBudget) noteOutcome(id ID, completed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.givenUp == nil {
		b.givenUp = make(map[ID]givenUp)
	}
	switch last := b.givenUp[id]; {
	case completed:
		delete(b.givenUp, id)
	case !time.Now().Before(last.retry): // concurrent scans count once
		b.givenUp[id] = givenUp{last.count + 1, time.Now().Add(scanRetries.After(last.count + 1))}
	}
}
