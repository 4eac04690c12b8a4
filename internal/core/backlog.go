package core

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
)

// This file has what schedules and outboxes have in common: both work off rows, retry those that fail, and tell the status.

// The kinds of a Backlog.
const (
	OutboxKind   = "outbox"
	ScheduleKind = "schedule"
)

// Backlog is the value of the Extension by which the leader finds a schedule or an outbox.
type Backlog struct {
	Kind, Name string
	// Count returns the number of rows that wait.
	Count func(view *Handle) uint64
}

// Extension returns the part that adds the backlog to a service.
func (b Backlog) Extension() *Extension { return &Extension{Name: b.Kind + " " + b.Name, Value: b} }

// RowRetries is the pauses after the failed attempts for one row.
var RowRetries = backoff.Schedule{Min: time.Second, Max: 30 * time.Second}

// The first NamedRowsMax failed rows are named, each with rowErrorMax characters of its error. Together they about fill the error of a job.
const (
	NamedRowsMax = 10
	rowErrorMax  = 200
)

// FailedRows describes the rows of a table whose last attempt has failed.
type FailedRows struct {
	Table string
	// Count is their number, and Attempts the number of attempts that have failed since the previous report.
	Count, Attempts uint64
	// Named has the first of them, the oldest failure first. It is empty only if Count is 0.
	Named []FailedRow
}

// FailedRow is one of FailedRows.
type FailedRow struct {
	// Key is JSON, as package rows takes it. Error is from RowError.
	Key, Error string
	// Failures counts the attempts, of which the first has failed at Since.
	Failures int
	Since    time.Time
}

// RowError returns the text of a FailedRow.
func RowError(err error) string { return fmt.Sprintf("%.*s", rowErrorMax, describeFailure(err)) }

// Err returns an error that names the rows, or nil if there are none.
func (f FailedRows) Err() error {
	if len(f.Named) == 0 {
		return nil
	}
	var parts []string
	for _, row := range f.Named {
		parts = append(parts, fmt.Sprintf("row %s of table %q: %s", row.Key, f.Table, row.Error))
	}
	if named := uint64(len(f.Named)); f.Count > named {
		parts = append(parts, fmt.Sprintf("and %d more", f.Count-named))
	}
	return errors.New(strings.Join(parts, "; "))
}
