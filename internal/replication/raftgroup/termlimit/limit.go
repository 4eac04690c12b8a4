// Package termlimit decides which raft terms of other members a node believes. It refuses a term that elections cannot
// have reached, and never separates a member permanently that has adopted a believable term. Package raftgroup checks
// the term of each message with it.
package termlimit

import (
	"sync"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
)

// A term never decreases, so a damaged one stays once a node has adopted it. Near snapshots.TermMax it prevents restores
// and recoveries, and at 2^64 elections. So a node refuses a term that is implausibly high.
//
// But one member may adopt a term just below the limit, and go on from there. A fixed limit would then separate it from
// the others forever. So the limit rises while a node keeps refusing. It rises only as far as elections can have
// taken such a member, and never reaches a term that prevents restores.

const (
	// plausibleTermMax is above the term of a history that begins before the year 2100: see snapshots/history.go.
	plausibleTermMax = snapshots.TermMax - 1<<27
	// termStep is how far one message can raise a term beyond that.
	termStep = 1000
	// timePerTerm is how long a node refuses for each further term. Elections are much rarer.
	timePerTerm = time.Millisecond
	// refusalGapMax is the most that the time between two refusals counts, since they may be unrelated.
	refusalGapMax = time.Minute
	// refusalMax ends the rise after 3.6 million terms, of the 133 million between plausibleTermMax and such a term.
	refusalMax = time.Hour
)

// Limit decides which terms of other members a node believes. The zero value is ready to use.
type Limit struct {
	// mu guards the fields below.
	mu sync.Mutex
	// own is the term of this node in which it has been refusing for waited, and last did at refused.
	own     uint64
	waited  time.Duration
	refused time.Time
}

// Admits reports whether a node in the term own believes a term that it hears of now.
func (l *Limit) Admits(own, term uint64) bool {
	base := max(own, plausibleTermMax)
	if own == 0 {
		base = snapshots.TermMax - termStep // it may join any history
	}
	if term <= base || term-base <= termStep {
		return true
	}
	return term-base-termStep <= uint64(l.wait(own)/timePerTerm)
}

// wait notes an implausible term, and returns for how long this node has heard of such terms.
func (l *Limit) wait(own uint64) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.refused.IsZero() || l.own != own {
		l.own = own
		l.waited = 0
		l.refused = now
	}
	l.waited = min(l.waited+min(now.Sub(l.refused), refusalGapMax), refusalMax)
	l.refused = now
	return l.waited
}
