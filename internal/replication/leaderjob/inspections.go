package leaderjob

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/schema"
)

// Any earlier leader may have had a release in which an index was not unique, and the state does not record that. So each leader
// inspects the data once. During its term only a fill, a move or a restore of rows can add duplicates.
// An inspection waits for the fill, and is repeated when the record of shapes is written, as the other two do.

// inspectionPauseFactor is how much longer than a step the pause after it is. A new leader needs its CPU for the calls that have
// waited for the election, so the inspections take turns, and together take a tenth of a core.
const inspectionPauseFactor = 9

// findings has the results of the inspections in the latest term that this node has led.
type findings struct {
	// mu guards byJob.
	mu    sync.Mutex
	byJob map[ID][]schema.Finding
}

// replace stores the result of a job, and reports whether it has changed.
func (f *findings) replace(id ID, found []schema.Finding) (changed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	changed = !slices.Equal(f.byJob[id], found)
	f.byJob[id] = found
	return changed
}

// Findings returns what this node has found as the leader, ordered by kind, table and index.
func (s *Set) Findings() []schema.Finding {
	s.findings.mu.Lock()
	defer s.findings.mu.Unlock()
	all := slices.Concat(slices.Collect(maps.Values(s.findings.byJob))...)
	sorting.Stable(all, func(a, b schema.Finding) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Table, b.Table), cmp.Compare(a.Index, b.Index))
	})
	return all
}

// inspectionJobs is a Source. Its jobs only read, and have no progress to show.
func (s *Set) inspectionJobs() ([]Job, <-chan struct{}) {
	s.findings.mu.Lock()
	defer s.findings.mu.Unlock()
	s.findings.byJob = make(map[ID][]schema.Finding)
	jobs := []Job{{ID: ID{Kind: Inspection}, Step: s.findOmitted}}
	for _, start := range core.Inspections(bridge.Service(s.leader.Service), false) {
		n := &inspector{Set: s, id: ID{Kind: Inspection, Name: cmp.Or(start.Index, start.Table), Scope: start.Kind}, start: start}
		jobs = append(jobs, Job{ID: n.id, Step: n.step, Urgent: true})
	}
	return jobs, nil
}

// findOmitted looks for the tables that this release omits. Each node logs them itself: see Leader.ReportShapes.
func (s *Set) findOmitted(context.Context) (Result, error) {
	result := Result{Wake: s.leader.Machine.ShapesChanged()}
	var found []schema.Finding
	for _, table := range s.leader.Machine.OmittedTables() {
		found = append(found, schema.Finding{Kind: schema.TableOmitted, Table: table})
		result.Wait = rehearsalPauseMin // the rows may expire
	}
	s.findings.replace(ID{Kind: Inspection}, found)
	return result, nil
}

// inspector repeats one inspection during a term.
type inspector struct {
	*Set
	id    ID
	start core.Inspection
	// pass is nil between two passes. changed and began are from its beginning.
	pass    *core.Inspection
	changed <-chan struct{}
	began   time.Time
}

// inTurn makes one step of an inspection or a comparison in its turn. The pause is before the step, so that a result is used at once.
func (s *Set) inTurn(ctx context.Context, step func() error) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	backoff.Sleep(ctx, time.Until(s.nextTurn))
	began := time.Now()
	err := step()
	s.nextTurn = time.Now().Add(inspectionPauseFactor * min(time.Since(began), pacedTimeMax))
	return err
}

func (n *inspector) step(ctx context.Context) (Result, error) {
	if n.pass == nil {
		n.pass = new(n.start)
		n.changed = n.leader.Machine.ShapesChanged()
		n.began = time.Now()
	}
	var ready, more bool
	err := n.inTurn(ctx, func() (err error) {
		ready, more, err = n.leader.Machine.Inspect(n.pass)
		return err
	})
	if err == nil && ready && more {
		return Result{}, nil
	}
	finding := n.pass.Finding
	n.pass = nil
	switch {
	case err != nil:
		return Result{}, err
	case !ready:
		return Result{Wait: refreshInterval}, nil
	case finding.Count == 0:
		n.findings.replace(n.id, nil)
		return Result{Wake: n.changed}, nil
	}
	if n.findings.replace(n.id, []schema.Finding{finding}) {
		logFinding(n.leader.Log, finding)
	}
	// Any write or expiry may end the finding.
	return Result{Wait: max(rehearsalPauseMin, rehearsalPauseFactor*time.Since(n.began)), Wake: n.changed}, nil
}

func logFinding(log *slog.Logger, f schema.Finding) {
	log = log.With("table", f.Table)
	switch f.Kind {
	case schema.DuplicateKeys:
		log.Error("rows have the same key in a unique index: change or delete one of each pair", "index_name", f.Index, "count", f.Count, "rows", f.Rows)
	default:
		log.Warn("rows are stored that a write would refuse: replace or delete them", "count", f.Count, "rows", f.Rows)
	}
}
