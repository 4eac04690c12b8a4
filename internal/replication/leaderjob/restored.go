package leaderjob

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/shapeguard"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
)

// restored does the work of a leader on a restored state, which has no cluster.
type restored struct {
	machine *statemachine.Machine
	service *quorate.Service
}

// RehearseRestored rehearses all unfinished migrations on a restored state, with the time limit that calls will have
// in the cluster, and returns the number of rows. It then fills the indexes, and fails if one cannot be filled, differs
// from its rows or has duplicates, or if a check refuses a row. It logs the other findings as InspectRestored does. The state must be discarded afterwards.
func RehearseRestored(ctx context.Context, data *localdata.Data, log *slog.Logger, callTimeout time.Duration) (rows uint64, err error) {
	r := restored{data.Machine.Reader(callTimeout), data.Service()}
	defer r.machine.Guard().Close()
	shapeguard.LogWarnings(log, r.machine.ShapeWarnings()...)
	rehearsal := r.machine.NewRehearsal(declaredTasks(r.machine))
	err = rehearsal.Run(ctx, data.Scratch(), func() error { return nil })
	rehearsal.Close()
	if err != nil {
		return 0, err
	}
	if err := rehearsal.Failure.Err(); err != nil {
		return rehearsal.Done, err
	}
	var failures []error
	err = r.inspect(ctx, true, func(f schema.Finding, err error) {
		switch {
		case err != nil:
			failures = append(failures, fmt.Errorf("inspect the rows of table %q: %w", f.Table, err))
		case f.Kind == schema.IndexDiffers:
			failures = append(failures, fmt.Errorf("index %q does not match the rows of table %q, because its function has changed or depends on more than the row, "+
				"so lookups would scan or wait until it is filled again: to avoid that, give the index a new name; entries that are missing or wrong: %d (%s)", f.Index, f.Table, f.Count, f.Rows))
		case f.Kind == schema.DuplicateKeys:
			failures = append(failures, fmt.Errorf("rows of table %q have the same key in the unique index %q, so Get would fail for them: "+
				"change or delete one of each pair; surplus rows: %d (%s)", f.Table, f.Index, f.Count, f.Rows))
		case f.Kind == schema.RefusedRows:
			failures = append(failures, fmt.Errorf("a check refuses stored rows of table %q, so a write that does not correct or delete them would fail: "+
				"correct the rows or the check; refused rows: %d (%s)", f.Table, f.Count, f.Rows))
		default:
			logFinding(log, f)
		}
	})
	return rehearsal.Done, cmp.Or(err, errors.Join(failures...))
}

// InspectRestored logs how this release differs from a restored state, and the findings in all its rows. It changes nothing, and
// returns the number of surplus rows in unique indexes.
func InspectRestored(data *localdata.Data, log *slog.Logger) (duplicates uint64) {
	shapeguard.LogWarnings(log, data.Machine.ShapeWarnings()...)
	r := restored{data.Machine, data.Service()}
	_ = r.inspect(context.Background(), false, func(f schema.Finding, err error) { // only its context can fail it
		if err != nil {
			log.Warn("rows could not be inspected; a leader would meet the same error", "table", f.Table, "index_name", f.Index, "error", err)
			return
		}
		if f.Kind == schema.DuplicateKeys {
			duplicates += uint64(f.Count)
		}
		logFinding(log, f)
	})
	return duplicates
}

// inspect makes all inspections. Without fill it leaves the indexes that are not ready to the cluster, and also the comparison of
// indexes with their rows: that would prolong an outage, and the first leader repeats it. It then applies no checks either.
// It reports each inspection that has found rows or has failed.
func (r restored) inspect(ctx context.Context, fill bool, report func(schema.Finding, error)) error {
	service := bridge.Service(r.service)
	for _, id := range service.Info().Indexes {
		if !fill {
			break
		}
		finding, err := r.compare(ctx, id)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil, finding.Count > 0:
			report(finding, err)
		}
	}
	for _, n := range core.Inspections(service, true) {
		var err error
		if n.Kind == schema.RefusedRows {
			if !fill {
				continue
			}
			err = r.finish(ctx, nil, r.movesTo(n.Table))
		}
		for ready, more := true, true; ready && more && err == nil && ctx.Err() == nil; {
			ready, more, err = r.machine.Inspect(&n)
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil, n.Count > 0:
			report(n.Finding, err)
		}
	}
	return nil
}

// compare fills an index, and compares it with its rows.
func (r restored) compare(ctx context.Context, id index.ID) (schema.Finding, error) {
	comparison := core.NewComparison(bridge.Service(r.service), []index.ID{id})
	comparison.NamesRows = true
	empty := comparison.Finding(0)
	err := r.fill(ctx, id)
	view := r.machine.View()
	defer view.Release()
	for err == nil && id.IsReady(view) && !comparison.Done() {
		err = cmp.Or(ctx.Err(), r.machine.Compare(comparison, view))
	}
	if err != nil { // an abandoned step may still write to the comparison
		return empty, err
	}
	return comparison.Finding(0), nil
}

// fill makes an index ready, with the rows that migrations move to its table.
func (r restored) fill(ctx context.Context, id index.ID) error {
	return r.finish(ctx, []index.ID{id}, r.movesTo(id.Table))
}

// movesTo selects the migrations that move rows to a table.
func (r restored) movesTo(table string) func(schema.Task) bool {
	return func(task schema.Task) bool {
		return task.Phase == schema.Moving && r.machine.Release().Destination(task.Table) == table
	}
}

// finish begins all migrations, and then fills some indexes and finishes the selected migrations.
func (r restored) finish(ctx context.Context, indexes []index.ID, selects func(schema.Task) bool) error {
	m := r.machine
	m.RecordShapes()
	err := r.apply(ctx, m.BeginMigrations(m.Meta().Term))
	var fills []core.Fill
	for _, id := range indexes {
		fills = append(fills, core.Fill{ID: id})
	}
	for _, task := range declaredTasks(m) {
		if selects(task) {
			fills = append(fills, migrationOf(task))
		}
	}
	for _, fill := range append(fills, fills[:len(indexes)]...) { // a moved row may have made an index not ready again
		if err == nil {
			err = r.newFiller(fill).finish(ctx)
		}
	}
	return err
}

func (r restored) newFiller(fill core.Fill) *filler {
	return &filler{fill: fill, service: r.service, machine: r.machine, execute: r.apply, log: slog.New(slog.DiscardHandler), fatal: make(fatalRows)}
}

// finish makes all steps of an index or a migration.
func (f *filler) finish(ctx context.Context) error {
	for {
		if result, err := f.step(ctx); err != nil || result.Finished {
			return err
		}
	}
}

// apply executes a call on the restored state.
func (r restored) apply(ctx context.Context, call quorate.Call) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	meta := r.machine.Meta()
	return r.machine.ApplyAlone(logtime.Stamp{Time: meta.Clock.Time, Term: meta.Term, Offset: meta.Clock.Offset}, call)
}
