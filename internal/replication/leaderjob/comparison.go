package leaderjob

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
)

// A node uses an index only once it knows that the entries are those of its own function: see index.Trust. So every node, in any role,
// compares the indexes without a verdict with their rows. Calls wait for that, so it runs at full speed, in one pass for each table.
//
// An index that differs stays unused. A leader also has it filled again, but only once in a term:
//
//   - The index follows the function of the leader. Nodes of another release cannot undo that, so refills end when elections do.
//   - If the index differs again, its function depends on more than the row, and no refill would help.
//
// Two functions may differ only for rows that are written later, so the comparison is repeated in the background. It then takes turns
// with the inspections, and shares their tenth of a core. Only the leader's function makes entries during a term, so one clean
// comparison in a term is enough for the leader, and for each node that runs the same program: see program.go. Any other node repeats
// it if the state has changed. Its pauses grow with the age of the term, as a rollout then becomes unlikely.
//
// A comparison keeps one state, for hours if it is paced and the table is large, and with it the rows that are deleted meanwhile. So
// it is given up once the store wants their space. That may recur, so the next one is not given up, but then runs at full speed.

// A follower pauses between two comparisons for at least the age of the term divided by comparisonAgeShare.
const comparisonAgeShare = 4

// catchUpPauses is how often a node with an index to compare checks whether it has caught up.
var catchUpPauses = backoff.Schedule{Min: 2 * time.Millisecond, Max: 25 * time.Millisecond}

// comparer compares the indexes of one table with its rows, for as long as the node runs.
type comparer struct {
	*Set
	indexes []*comparedIndex
	// term is the newest term of the state, which the comparer has first seen at termBegan. due is when to compare in the background.
	term           uint64
	termBegan, due time.Time
	// sharedTerm is the last term whose leader is known to run the program of this node.
	sharedTerm uint64
	// gaveWay is true if a comparison was given up for the store, and none has ended since.
	gaveWay bool
}

// comparedIndex is what a comparer knows about an index beside its standing.
type comparedIndex struct {
	index.ID
	// cleanTerm and cleanRevision belong to the state that has last matched. refilledTerm is the last term in which this node has had
	// the index filled again.
	cleanTerm, cleanRevision, refilledTerm uint64
	// err is why the last comparison has failed, or nil. It has failed so many times in a row, and is not repeated before retry.
	err      error
	failures int
	retry    time.Time
	// abandoned is the comparison in which the function of the index has not returned, or nil.
	abandoned *core.Comparison
}

// newComparers returns a comparer for each table with indexes.
func (s *Set) newComparers() map[string]*comparer {
	byTable := make(map[string]*comparer)
	for _, id := range bridge.Service(s.leader.Service).Info().Indexes {
		if byTable[id.Table] == nil {
			// A node that starts needs its processors for the calls that have waited.
			byTable[id.Table] = &comparer{Set: s, due: time.Now().Add(rehearsalPauseMin)}
		}
		byTable[id.Table].indexes = append(byTable[id.Table].indexes, &comparedIndex{ID: id})
	}
	return byTable
}

func (c *comparer) run(ctx context.Context) {
	machine, earliest := c.leader.Machine, c.due
	for waits := 0; ctx.Err() == nil; {
		trustChanged, shapesChanged, leaderChanged := machine.Trust().Changed(), machine.ShapesChanged(), c.leader.Group.Changed()
		if term := machine.Meta().Term; term != c.term {
			c.term, c.termBegan, c.due = term, time.Now(), earliest
		}
		var wait time.Duration
		// A node that lags would compare a state that lacks the newest rows.
		if c.Runner.term() != 0 || c.leader.Serves() == nil {
			waits, wait = 0, c.round(ctx)
		} else if waits++; machine.Trust().Awaited() {
			wait = catchUpPauses.After(waits)
		} else {
			wait = refreshInterval
		}
		select {
		case <-ctx.Done():
		case <-trustChanged:
		case <-shapesChanged:
		case <-leaderChanged:
		case <-time.After(wait):
		}
	}
}

// round does what is due, and returns the pause before the next round.
func (c *comparer) round(ctx context.Context) time.Duration {
	machine := c.leader.Machine
	if c.sharedTerm != c.term && !time.Now().Before(c.due) && !c.hasUrgentWork() && c.leaderRunsThisProgram(ctx, c.term) {
		c.sharedTerm = c.term
	}
	view := machine.View()
	defer view.Release()
	machine.TrustAbsent(view)
	uncompared, compared := c.comparable(view)
	began := time.Now()
	switch {
	case len(uncompared) > 0:
		c.compare(ctx, view, uncompared, false)
		c.wakeWaiters(ctx)
	case began.Before(c.due) || view.KeepsSpace():
	case len(compared) > 0:
		c.compare(ctx, view, compared, true)
	}
	if len(uncompared) > 0 || !began.Before(c.due) {
		c.due = time.Now().Add(max(rehearsalPauseMin, rehearsalPauseFactor*time.Since(began), time.Since(c.termBegan)/comparisonAgeShare))
	}
	_ = machine.SaveTrust() // without the note, the next process only compares again

	next := c.due
	for _, x := range c.indexes {
		if !x.IsReady(view) && !x.hangs() {
			x.err = nil // a fill has its own job
		}
		err := errors.Join(x.err, c.refill(ctx, x))
		if ctx.Err() == nil && !isTransient(err) {
			c.Runner.Report(ID{Kind: Inspection, Name: x.Name, Scope: schema.IndexDiffers}, Progress{}, err)
		}
		if retry := time.Now().Add(refreshInterval); isTransient(err) && retry.Before(next) {
			next = retry
		}
		if x.retry.After(began) && x.retry.Before(next) {
			next = x.retry
		}
	}
	if len(uncompared) > 0 { // a failure may have left some of them
		return 0
	}
	return time.Until(next)
}

// wakeWaiters makes a leader run the triggers and waiters that may sleep until an index is ready. A verdict writes nothing that would wake them.
func (c *comparer) wakeWaiters(ctx context.Context) {
	l := c.leader
	if c.Runner.term() != 0 && (l.Machine.Room().Count() > 0 || l.Machine.TriggersHaveWork(l.Clock.Reading().Time)) {
		for l.Batch.ProposeTime(ctx) != nil && c.Runner.term() != 0 && backoff.Sleep(ctx, retries.Min) {
		}
	}
}

// comparable returns the indexes that can be compared in a state: those without a verdict, and those that have one, which may be out of
// date. The readiness of the node does not wait for any other.
func (c *comparer) comparable(view *storage.View) (uncompared, compared []*comparedIndex) {
	trust := c.leader.Machine.Trust()
	for _, x := range c.indexes {
		s := trust.Standings()[x.ID]
		switch {
		case s.Since > view.Meta().Revision: // the next round has a newer state
			x.retry = time.Now().Add(catchUpPauses.Max)
		case isTransient(x.err) && time.Now().Before(x.retry):
		case !x.IsReady(view) || x.hangs() || x.err != nil && time.Now().Before(x.retry):
			trust.StopAwaiting(x.ID)
		case s.Verdict == index.Uncompared:
			uncompared = append(uncompared, x)
		case s.Verdict == index.Differs || !c.isStillClean(x, view.Meta()):
			compared = append(compared, x)
		}
	}
	return uncompared, compared
}

// isStillClean reports whether an index has matched in the term of a state, and no other program has written since.
func (c *comparer) isStillClean(x *comparedIndex, state storage.Meta) bool {
	if x.cleanTerm == 0 || x.cleanTerm != state.Term {
		return false
	}
	return state.Term == c.Runner.term() || state.Term == c.sharedTerm || state.Revision == x.cleanRevision
}

// hangs reports whether the function of the index has not returned. Each further call would leave one more goroutine behind.
func (x *comparedIndex) hangs() bool {
	if x.abandoned != nil {
		if _, hangs := x.abandoned.Hanging(); !hangs {
			x.abandoned = nil
		}
	}
	return x.abandoned != nil
}

// compare compares some indexes with the rows of a state, and records the verdicts. A paced comparison gives way to any other work.
func (c *comparer) compare(ctx context.Context, view *storage.View, indexes []*comparedIndex, paced bool) {
	machine, began := c.leader.Machine, time.Now()
	var ids []index.ID
	for _, x := range indexes {
		ids = append(ids, x.ID)
	}
	comparison := core.NewComparison(bridge.Service(c.leader.Service), ids)
	comparison.GuardOf = c.crashes.comparisonGuards()
	step := func() error { return machine.Compare(comparison, view) }
	for !comparison.Done() {
		var err error
		switch {
		case paced && !view.KeepsSpace():
			err = c.inTurn(ctx, step)
		case paced && !c.gaveWay:
			c.gaveWay = true
			return
		default:
			err = step()
		}
		if ctx.Err() != nil || paced && c.hasUrgentWork() {
			return
		}
		if err != nil {
			fail(indexes, comparison, err)
			return
		}
	}
	c.gaveWay = false
	if !paced && time.Since(began) >= time.Second {
		c.leader.Log.Info("indexes compared with their rows", "table", ids[0].Table, "count", len(ids), "took", time.Since(began))
	}
	for i, x := range indexes {
		// An earlier verdict still holds. Without one, the index stays unused, since a fill would stop at the same row.
		if obstacle := comparison.Obstacle(i); obstacle != nil && !paced {
			x.err, x.retry = obstacle, time.Now().Add(max(rehearsalPauseMin, rehearsalPauseFactor*time.Since(began)))
			continue
		} else if obstacle != nil {
			continue
		}
		x.err, x.failures = nil, 0
		verdict := index.Matches
		if comparison.Finding(i).Count > 0 {
			verdict = index.Differs
		} else {
			x.cleanTerm, x.cleanRevision = view.Meta().Term, view.Meta().Revision
		}
		if verdict == index.Differs && machine.Trust().Standings()[x.ID].Verdict != verdict {
			c.leader.Log.Warn("an index does not match its rows by the function of this release, and is not used until it is filled again",
				"table", x.Table, "index_name", x.Name)
		}
		machine.Trust().Settle(x.ID, verdict, view.Meta().Revision)
	}
}

// hasUrgentWork reports whether calls may wait for an index of the table: for its first comparison, or until this leader fills it again.
func (c *comparer) hasUrgentWork() bool {
	view, term := c.leader.Machine.View(), c.Runner.term()
	defer view.Release()
	uncompared, _ := c.comparable(view)
	return len(uncompared) > 0 || term != 0 && slices.ContainsFunc(c.indexes, func(x *comparedIndex) bool {
		return c.leader.Machine.Trust().Standings()[x.ID].Verdict == index.Differs && x.refilledTerm != term
	})
}

// fail notes the error of a comparison. If the function of one index is to blame, the others can be compared without it.
func fail(indexes []*comparedIndex, comparison *core.Comparison, err error) {
	culprit, hangs := comparison.Hanging()
	for _, x := range indexes {
		if hangs && x.ID != culprit {
			continue
		}
		x.failures++
		x.err, x.retry = err, time.Now().Add(retries.After(x.failures))
		if hangs {
			x.abandoned = comparison
			x.err = quorate.Errorf(quorate.CodeTooSlow, "the function of index %q has not returned for a row; the leader's log has its stack", x.Name)
		}
	}
}

// refill has an index that differs filled again, if this node leads.
func (c *comparer) refill(ctx context.Context, x *comparedIndex) error {
	machine := c.leader.Machine
	switch term := c.Runner.term(); {
	case term == 0 || machine.Trust().Standings()[x.ID].Verdict != index.Differs:
		return nil
	case term == x.refilledTerm:
		return fmt.Errorf("index %q does not match its rows although this leader has filled it, so lookups scan the table or wait: "+
			"make its function depend only on the key and the row; upgrade check names the rows", x.Name)
	default:
		err := c.leader.commit(ctx, machine.RefillIndex(term, x.ID))
		if err == nil {
			x.refilledTerm, x.cleanTerm = term, 0
		}
		return err
	}
}
