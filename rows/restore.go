package rows

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
)

// RestoreBytesMax bounds the lines of one Restore, which holds their rows in memory.
const RestoreBytesMax = 256 << 20

const (
	// A transaction ends after batchRowsMax rows, or with the row that takes it over batchBytesMax: a few milliseconds.
	batchRowsMax  = 256
	batchBytesMax = 512 << 10
	// namesMax bounds the rows that a report or an audit event names.
	namesMax = 10
)

// RestoreOptions are the options of Restore.
type RestoreOptions struct {
	// Overwrite replaces the rows that exist.
	Overwrite bool
}

// Report counts what Restore has done with the rows.
type Report struct {
	Restored int `json:"restored"`
	// Unchanged rows exist with the same content, and keep their current expiry.
	Unchanged int `json:"unchanged"`
	// Conflicts exist with other content or an earlier expiry, and are kept. Conflicting names the first ten.
	Conflicts   int      `json:"conflicts"`
	Conflicting []string `json:"conflicting"`
	// Expired rows have an expiry that has passed.
	Expired int `json:"expired"`
	// Skipped rows belong to internal tables, such as locks and sessions, or a migration drops them.
	Skipped int `json:"skipped"`
	// Invalid counts the restored rows that Put would refuse, but that a release has stored: those with the same key in a unique
	// index as another line, and those with a key or value that package kv refuses. Warnings describes the first ten.
	Invalid  int      `json:"invalid,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}

func (r *Report) add(other Report) {
	r.Restored += other.Restored
	r.Unchanged += other.Unchanged
	r.Conflicts += other.Conflicts
	r.Conflicting = append(r.Conflicting, other.Conflicting[:min(len(other.Conflicting), namesMax-len(r.Conflicting))]...)
	r.Expired += other.Expired
	r.Skipped += other.Skipped
	r.Invalid += other.Invalid
	r.Warnings = append(r.Warnings, other.Warnings[:min(len(other.Warnings), namesMax-len(r.Warnings))]...)
}

// item is a row to restore. Its exported field identifies it in stepID.
type item struct {
	Row    core.Row
	record extension.Record // nil unless it is a key of package kv
	// steps store its parts. If that is needless, verdict says why.
	steps   []func(*quorate.Tx) error
	verdict *Report
	// shared has those of its core.UniqueKeys that another item has too.
	shared []string
}

// Restore stores lines of node.ExportRows or Get in the running cluster. It ignores the header of an export, with its users.
// A row that exists is kept unless the options say otherwise. That is not an error, so check Report.Conflicts.
// A row may share its key in a unique index only if another line has that key too: see Report.Invalid.
//
// Restore checks the types of all lines before it stores any. Each row, and each collection, appears atomically, but many
// rows take several transactions. If a later one fails, the report counts the earlier ones and quorate.OutcomeUnknown is true.
func (e *Editor) Restore(ctx context.Context, id quorate.CallID, lines io.Reader, options RestoreOptions) (Report, error) {
	if err := e.admit(ctx); err != nil {
		return Report{}, err
	}
	items, skipped, err := readItems(e.db.Service(), lines)
	if err == nil {
		err = e.findShared(ctx, items)
	}
	report := Report{Skipped: skipped, Conflicting: []string{}}
	for len(items) > 0 && err == nil {
		batch := nextBatch(items)
		items = items[len(batch):]
		var done Report
		done, err = e.restoreBatch(ctx, stepID(id, len(items), batch, options), batch, options, progress{report.Restored, len(items)})
		report.add(done)
	}
	if err != nil && report.Restored > 0 {
		partial := quorate.Errorf(quorate.CodeOf(err), "%d rows were restored before this error: %w", report.Restored, err)
		partial.OutcomeUnknown = true
		return report, partial
	}
	return report, err
}

// readItems decodes all lines, and joins the records with their parts.
func readItems(service *quorate.Service, lines io.Reader) (items []item, skipped int, err error) {
	parts, seen, size := make(map[string][]byte), make(map[string]bool), 0
	err = eachLine(lines, func(_ string, line []byte) error {
		size += len(line)
		if size > RestoreBytesMax {
			return fmt.Errorf("the lines are over the limit of %d bytes: select a table or a key", RestoreBytesMax)
		}
		row, err := decodeLine(service, line)
		if errors.Is(err, core.ErrNoRow) {
			skipped++
			return nil
		}
		if err != nil {
			return err
		}
		switch group, _ := partOf(service, row); {
		case seen[string(row.Key)]:
			return fmt.Errorf("%s is given twice", rowtool.NameRow(bridge.Service(service), row))
		case group != 0:
			parts[string(row.Key)] = row.Stored
		case isManaged(service, row):
			skipped++
		default:
			items = append(items, item{Row: row})
		}
		seen[string(row.Key)] = true
		return nil
	})
	for i := 0; i < len(items) && err == nil; i++ {
		it := &items[i]
		if it.record, err = openRecord(service, it.Row, parts); it.record != nil {
			it.steps = it.record.Steps()
		}
	}
	return items, skipped, err
}

// findShared sets item.shared. Any other duplicate would be a new one, which the index refuses.
func (e *Editor) findShared(ctx context.Context, items []item) error {
	var indexed []*item
	for i := range items {
		if len(items) > 1 && core.HasUniqueIndex(bridge.Service(e.db.Service()), items[i].Row) {
			indexed = append(indexed, &items[i])
		}
	}
	for some := range slices.Chunk(indexed, batchRowsMax) {
		err := e.db.View(ctx, func(view *quorate.View) error {
			for _, it := range some {
				if !hasExpired(view, it.Row) {
					it.shared = core.UniqueKeys(bridge.Handle(view), it.Row)
				}
			}
			return nil
		})
		if err != nil && quorate.CodeOf(err) != quorate.CodeForbidden { // a user who may only write restores no duplicates
			return err
		}
	}
	holders := make(map[string]int)
	for _, it := range indexed {
		for _, key := range it.shared {
			holders[key]++
		}
	}
	for _, it := range indexed {
		it.shared = slices.DeleteFunc(it.shared, func(key string) bool { return holders[key] == 1 })
	}
	return nil
}

// nextBatch returns the items for the next transaction. Only the first may have steps.
func nextBatch(items []item) []item {
	size := 0
	for i, it := range items {
		if i == batchRowsMax || size > batchBytesMax || i > 0 && it.steps != nil {
			return items[:i]
		}
		size += len(it.Row.Key) + len(it.Row.Stored)
	}
	return items
}

// progress counts the rows that earlier transactions have restored, and the items that are left for later ones.
type progress struct{ restored, left int }

// batchResult is the result of one transaction. Action names the rows that it has stored, if any.
type batchResult struct {
	Report Report
	Action string
}

func (e *Editor) restoreBatch(ctx context.Context, id quorate.CallID, batch []item, options RestoreOptions, at progress) (Report, error) {
	// Only the first transaction that stores a row has an audit event, or a large restore would displace the whole trail.
	recorded := at.restored > 0
	if recorded { // the user may have lost the right since
		if err := e.admit(ctx); err != nil {
			return Report{}, err
		}
	}
	first := &batch[0]
	if first.steps != nil { // a transaction has no time to compare a large collection
		err := e.db.View(ctx, func(view *quorate.View) error {
			first.verdict = e.judge(view, first.Row, first.record, options)
			return nil
		})
		if err != nil {
			return Report{}, err
		}
	}
	if first.steps != nil && first.verdict == nil {
		defer func() { _ = e.db.Update(context.WithoutCancel(ctx), first.record.Release) }() // or the next leader frees the parts
		for _, step := range first.steps {
			if err := e.db.Update(ctx, step); err != nil {
				return Report{}, err
			}
		}
	}
	result, err := quorate.UpdateOnce(ctx, e.db, id, func(tx *quorate.Tx) (result batchResult, err error) {
		result, err = e.storeBatch(tx, batch, options)
		if err != nil || result.Action == "" || recorded {
			return result, err
		}
		action := result.Action
		if at.left > 0 {
			action += fmt.Sprintf(", and up to %d more in later transactions", at.left)
		}
		return result, inner.Of(e.users).Record(ctx, tx, action)
	})
	if result.Action != "" {
		inner.Of(e.users).LogAction(ctx, result.Action)
	}
	return result.Report, err
}

func (e *Editor) storeBatch(tx *quorate.Tx, batch []item, options RestoreOptions) (result batchResult, err error) {
	var names []string
	for _, it := range batch {
		row, verdict := core.ConvertRow(bridge.Handle(&tx.View), it.Row), it.verdict
		if verdict == nil {
			verdict = e.judge(&tx.View, row, it.record, options)
		}
		if verdict != nil {
			result.Report.add(*verdict)
			continue
		}
		if err := bridge.Handle(&tx.View).Isolate(func() error { return it.store(tx, row) }); err != nil {
			return result, quorate.Errorf(quorate.CodeOf(err), "%s: %w", e.name(row), err)
		}
		result.Report.Restored++
		if err := core.CheckRow(bridge.Handle(&tx.View), row); err != nil {
			result.Report.add(Report{Invalid: 1, Warnings: []string{fmt.Sprintf("%s: %v", e.name(row), err)}})
		} else if len(it.shared) > 0 {
			result.Report.add(Report{Invalid: 1, Warnings: []string{e.name(row) + ": another row has the same key in a unique index"}})
		}
		if len(names) < namesMax {
			names = append(names, e.name(row))
		}
	}
	if more := result.Report.Restored - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	if names != nil {
		result.Action = "restore " + strings.Join(names, ", ")
	}
	return result, nil
}

// judge returns the report for a converted row that must not be stored, or nil.
func (e *Editor) judge(view *quorate.View, row core.Row, record extension.Record, options RestoreOptions) *Report {
	switch {
	case row.Stored == nil:
		return &Report{Skipped: 1}
	case hasExpired(view, row):
		return &Report{Expired: 1}
	case options.Overwrite:
		return nil
	}
	switch live := core.FindRow(bridge.Handle(view), row); {
	case live.Stored == nil:
		return nil
	case !live.Expiry.IsZero() && (row.Expiry.IsZero() || live.Expiry.Before(row.Expiry)): // a mistaken expiry would still delete it
	case record == nil && bytes.Equal(live.Stored, row.Stored), record != nil && record.Equals(view, live.Stored):
		return &Report{Unchanged: 1}
	}
	return &Report{Conflicts: 1, Conflicting: []string{e.name(row)}}
}

// store stores the converted row of the item.
func (it *item) store(tx *quorate.Tx, row core.Row) error {
	row, err := commit(tx, row, it.record)
	if err != nil {
		return err
	}
	return core.RestoreRow(bridge.Handle(&tx.View), row, it.shared)
}

// commit returns a row as it must be stored with the parts of its record, which may be nil.
func commit(tx *quorate.Tx, row core.Row, record extension.Record) (_ core.Row, err error) {
	if record != nil {
		row.Stored, err = record.Commit(tx)
	}
	return row, err
}
