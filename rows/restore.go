package rows

import (
	"context"
	"io"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/rowtool/bulk"
)

// RestoreBytesMax bounds the elements of one large collection, which Restore holds in memory. The lines of other rows have no limit.
const RestoreBytesMax = 256 << 20

// namesMax bounds the rows that a report or an audit event names.
const namesMax = 10

// RestoreOptions are the options of Restore.
type RestoreOptions struct {
	// Overwrite replaces the rows that exist.
	Overwrite bool
	// DryRun, if it is not nil, gets a line for Apply for each row that is missing or differs, and nothing is stored. The line has the
	// condition that the row stays as it is now. The report counts what the restore would do, apart from unique indexes.
	DryRun io.Writer
	// Undo is as in ApplyOptions.
	Undo string
}

// Report counts what Restore has done with the rows.
type Report struct {
	Restored int `json:"restored"`
	// Unchanged rows exist with the same content, and keep their current expiry.
	Unchanged int `json:"unchanged"`
	// Conflicts exist with other content or an earlier expiry, and are kept. Or they are refused, for example because another row has
	// their key in a unique index. Conflicting names the first ten.
	Conflicts   int      `json:"conflicts"`
	Conflicting []string `json:"conflicting"`
	// Expired rows have an expiry that has passed.
	Expired int `json:"expired"`
	// Skipped rows belong to internal tables, such as locks and sessions, or a migration drops them.
	Skipped int `json:"skipped"`
	// Invalid counts the restored rows that Put would refuse, but that a release has stored: those with the same key in a unique
	// index as another line, and those with a key or value that package kv refuses. Warnings describes the first ten, and names the
	// fields that were missing and have become zero.
	Invalid  int      `json:"invalid,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	// Duplicates counts the Invalid rows that share a key of a unique index. A lookup of that key fails until one row has it.
	Duplicates int `json:"duplicates,omitempty"`
}

// Restore stores lines of node.ExportRows or Get in the running cluster. It ignores the header of an export, with its users.
// A row that exists is kept unless the options say otherwise. That is not an error, so check Report.Conflicts.
// A row may share its key in a unique index only if another line has that key too: see Report.Duplicates.
//
// Restore checks all lines before it stores any, and keeps them in a temporary file meanwhile. It refuses null and missing fields as
// Put does. But all lines of a table may lack its last fields, as an older release of the service exports them.
//
// Each row, and each collection, appears atomically, but many rows take several transactions. If a later one fails, the report
// counts the earlier ones and quorate.OutcomeUnknown is true.
func (e *Editor) Restore(ctx context.Context, id quorate.CallID, lines io.Reader, options RestoreOptions) (Report, error) {
	run := bulk.Options{ID: string(id), Restore: true, Overwrite: options.Overwrite, DryRun: options.DryRun != nil, Undo: undoAt(options.Undo)}
	if run.DryRun {
		run.Report = func(_ int64, result *bulk.Result) (err error) {
			if len(result.Data) > 0 {
				_, err = options.DryRun.Write(append(result.Data, '\n'))
			}
			return err
		}
	}
	summary, err := e.run(ctx, lines, run)
	return Report(summary.Restore()), err
}

// run is bulk.Run through this node.
func (e *Editor) run(ctx context.Context, lines io.Reader, options bulk.Options) (bulk.Summary, error) {
	if err := e.admit(ctx); err != nil {
		return bulk.Summary{}, err
	}
	return bulk.Run(ctx, inner.Of(e).Answer, lines, options)
}

// undoAt returns the bulk.Options.Undo for a path, which may be empty.
func undoAt(path string) func(digest string) string {
	if path == "" {
		return nil
	}
	return func(string) string { return path }
}
