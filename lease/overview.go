package lease

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

const (
	// overviewScanMax bounds the claims that an Overview counts. It reads only their keys, at about a microsecond each,
	// and so stays far below the time limit of a query.
	overviewScanMax = 50_000
	// overviewLocksMax bounds the locks that it describes, and overviewClaimsMax both the holders and the queued claims of
	// each: 20 × 6 claims of at most 5.5 KiB are 660 KiB.
	overviewLocksMax  = 20
	overviewClaimsMax = 3
)

// Overview counts the locks with a prefix, and describes those that are most likely to be stuck. Its cost is bounded, so a
// monitor may repeat it. It omits the locks that the user may not use.
type Overview struct {
	Prefix string `doc:"only locks whose name has this prefix" default:""`
}

// Summary is the result of Overview.
type Summary struct {
	// Held counts the locks, Contended the locks with a queue, and Queued the claims in all queues.
	Held, Contended, Queued int
	// Partial means that only the first 50,000 claims were examined, in the order of their names.
	Partial bool
	// Locks has up to 20 locks: first those with a queue, by the longest wait, and then the others, by the oldest claim.
	Locks []LockSummary
}

// LockSummary describes one lock.
type LockSummary struct {
	Name string
	// Held and Queued count its claims. Holders and Queue have the first three of each.
	Held, Queued   int
	Holders, Queue []Claim
}

// tally counts the claims of a lock.
type tally struct {
	name         string
	held, queued int
	// ticket belongs to the first queued claim, or without a queue to the first holder. Tickets rise over all locks.
	ticket uint64
}

func (t *tally) add(place queueKey) {
	count := &t.held
	if place.Queued {
		count = &t.queued
	}
	if *count == 0 {
		t.ticket = place.Ticket
	}
	*count++
}

// Read implements quorate.Query.
func (o Overview) Read(view *quorate.View) (Summary, error) {
	tallies, partial := tallyLocks(view, o.Prefix)
	summary := Summary{Held: len(tallies), Partial: partial}
	for _, t := range tallies {
		summary.Contended += min(t.queued, 1)
		summary.Queued += t.queued
	}
	slices.SortFunc(tallies, func(a, b tally) int {
		contendedFirst := cmp.Compare(min(b.queued, 1), min(a.queued, 1))
		return cmp.Or(contendedFirst, cmp.Compare(a.ticket, b.ticket))
	})
	for _, t := range tallies[:min(len(tallies), overviewLocksMax)] {
		summary.Locks = append(summary.Locks, LockSummary{
			Name: t.name, Held: t.held, Queued: t.queued,
			Holders: firstClaims(view, queueKey{Name: t.name}), Queue: firstClaims(view, queueKey{Name: t.name, Queued: true}),
		})
	}
	return summary, nil
}

// tallyLocks counts the claims of each lock with a prefix that the user may use.
func tallyLocks(view *quorate.View, prefix string) (tallies []tally, partial bool) {
	user, scanned := bridge.Handle(view).At().User, 0
	for place := range queue.Keys(view, quorate.From(queueKey{Name: prefix})) {
		if !strings.HasPrefix(place.Name, prefix) {
			break
		}
		if scanned == overviewScanMax {
			return tallies, true
		}
		scanned++
		if !user.MayUseLock(place.Name) {
			continue
		}
		if len(tallies) == 0 || tallies[len(tallies)-1].name != place.Name {
			tallies = append(tallies, tally{name: place.Name})
		}
		tallies[len(tallies)-1].add(place)
	}
	return tallies, false
}

// firstClaims describes the first claims with the Name and Queued of a place.
func firstClaims(view *quorate.View, place queueKey) (first []Claim) {
	for _, key := range queue.Range(view, quorate.PrefixFields(place, 2)) {
		c, _ := claims.Get(view, key)
		first = append(first, describeClaim(view, key, c))
		if len(first) == overviewClaimsMax {
			break
		}
	}
	return first
}
