package rows

import (
	"context"
	"encoding/json"
	"io"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/rowtool/bulk"
)

// ApplyOptions are the options of Apply.
type ApplyOptions struct {
	// DryRun only reports what each line would do.
	DryRun bool
	// Undo is the path of a file that gets the undo of each change, before that takes effect. Apply takes that file, whose conditions
	// protect what has changed since. A run that is repeated after an interruption continues the file, and skips the lines that it shows
	// to be applied. Apply adds to no other file that exists. Without a path, no undo is kept.
	Undo string
	// Partial applies the lines that can be applied, also of a file that would be atomic.
	Partial bool
	// Report, which may be nil, is called for each line that is not applied, and in a dry run for every line.
	Report func(Outcome)
}

// Outcome is what has become of a line of Apply.
type Outcome struct {
	Line int64 `json:"line"`
	// Applied means that the line changes its row, and Unchanged that the row is as the line would leave it. Otherwise Reason says why
	// the line is not applied. Without an undo, an unchanged line has a Reason too if its condition does not hold.
	Applied   bool   `json:"applied"`
	Unchanged bool   `json:"unchanged,omitempty"`
	Reason    string `json:"reason,omitempty"`
	// Row names the row for people.
	Row string `json:"row"`
	// Before and After have the values that the line changes, in a dry run. Each is nil where there is no row.
	Before json.RawMessage `json:"before,omitempty"`
	After  json.RawMessage `json:"after,omitempty"`
}

// Applied counts the lines of Apply.
type Applied struct {
	Applied    int `json:"applied"`
	Unchanged  int `json:"unchanged"`
	NotApplied int `json:"not_applied"`
	// Undo is the path of the undo, or "" if there is nothing to undo.
	Undo string `json:"undo,omitempty"`
}

// Apply makes a file of changes. Each line is a JSON object with the fields of a Key and a Change, and with "op":
//
//	{"op":"patch","table":"prices","key":7,"row":{"cents":990},"if":{"cents":9900}}
//	{"op":"put","table":"prices","key":8,"row":{"cents":100},"if_absent":true}
//	{"op":"delete","table":"prices","key":9}
//
// Apply checks all lines before it stores any, and refuses a file that names a row twice. A file of up to 1,000 lines and 2 MiB is
// atomic: if one line cannot be applied, none is. A larger file takes several transactions, and each line counts alone. That a line is
// not applied is no error, so check Applied.NotApplied.
//
// If the error has an unknown outcome, repeat the call: the lines that are applied already count as unchanged.
func (e *Editor) Apply(ctx context.Context, id quorate.CallID, changes io.Reader, options ApplyOptions) (Applied, error) {
	run := bulk.Options{ID: string(id), DryRun: options.DryRun, Partial: options.Partial, Undo: undoAt(options.Undo)}
	run.Report = func(number int64, result *bulk.Result) error {
		if outcome := Outcome(result.Outcome(number)); options.Report != nil && (options.DryRun || outcome.Reason != "") {
			options.Report(outcome)
		}
		return nil
	}
	summary, err := e.run(ctx, changes, run)
	return Applied(summary.Apply()), err
}
