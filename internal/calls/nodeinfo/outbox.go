package nodeinfo

import "github.com/quorate/quorate/internal/core"

// OutboxReporter is a node whose status shows the delivery of outboxes while it leads.
type OutboxReporter interface{ ReportOutbox(OutboxReport) }

// OutboxReport describes the delivery of an outbox in one term.
type OutboxReport struct {
	Name string
	// Delivered counts the messages so far. Ended is true in the last report.
	Delivered uint64
	Ended     bool
	// Failed has the messages that wait for a retry. Err is why the outbox itself could not be read or written, or nil.
	Failed core.FailedRows
	Err    error
}
