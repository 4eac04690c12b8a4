// Package stats counts what a node does: its calls, their durations, and the work behind them.
//
// Counting is a few atomic additions, and allocates nothing. The package knows no format: package metrics
// exports the counts to Prometheus, and package monitor turns them into charts.
package stats

import (
	"context"
	"sync/atomic"
)

// API is the way by which a call came.
type API uint8

// The APIs.
const (
	Go   API = iota // from this process
	HTTP            // package httpapi
	RESP            // package respapi
	Peer            // forwarded by another node, which counts it too
	APIs            // their number
)

// String returns the value of the label api.
func (a API) String() string { return [APIs]string{"go", "http", "resp", "peer"}[a] }

// Outcome is how a call ended.
type Outcome uint8

// The outcomes.
const (
	OK         Outcome = iota
	Refused            // an error that is the answer, such as not_found, conflict or forbidden
	NotApplied         // the cluster could not serve the call, which has no effect
	Unknown            // the cluster could not serve the call, which may have an effect
	Outcomes           // their number
)

// String returns the value of the label outcome.
func (o Outcome) String() string {
	return [Outcomes]string{"ok", "refused", "not_applied", "unknown"}[o]
}

// Calls counts calls by API and outcome.
type Calls [APIs][Outcomes]atomic.Uint64

// The names under which calls are counted that are no operation of the service.
const (
	Update = "(update)"
	View   = "(view)"
	Other  = "(other)" // names that the service does not have, and the operations of Quorate itself
)

// Counters is the counts of one node since it started. The zero value is ready, but has no operations.
type Counters struct {
	// Calls has one element for each operation, and is not changed after New.
	Calls map[string]*Calls
	// Reads and Writes have the duration of each call.
	Reads, Writes [APIs]Durations
	// Forwarded counts the attempts at calls that this node sent to the leader.
	Forwarded [Outcomes]atomic.Uint64
	// EntryCalls has the number of calls in each entry that this node proposed.
	EntryCalls Sizes
	// ReadRounds has the duration of each round that confirmed the leader, and Syncs that of each sync of the log.
	ReadRounds, Syncs Durations

	Snapshots     struct{ Taken, Sent, Received, Failed atomic.Uint64 }
	LeaderChanges atomic.Uint64
	// Handovers counts how often this node has handed leadership over, because it ailed or another had a higher priority.
	Handovers atomic.Uint64
	// RaftRestarts counts them by their reason. Transfer stays 0.
	RaftRestarts struct{ Snapshot, Transfer atomic.Uint64 }
}

// New returns the counters of a node with these operations.
func New(operations []string) *Counters {
	c := &Counters{Calls: map[string]*Calls{Update: {}, View: {}, Other: {}}}
	for _, name := range operations {
		c.Calls[name] = new(Calls)
	}
	return c
}

// Of returns the counts of an operation. Callers choose names, so unknown ones share theirs.
func (c *Counters) Of(operation string) *Calls {
	if calls, ok := c.Calls[operation]; ok {
		return calls
	}
	return c.Calls[Other]
}

// Snapshot is the counters of a node, and what is measured when it is asked.
type Snapshot struct {
	*Counters
	// Ready is true if the node can serve, and Waiting the number of calls that wait for a log entry.
	Ready   bool
	Waiting int
	// Watchers is the number of watches that have read all changes and wait for the next.
	Watchers int
	// Blocked is the number of calls that wait on this node, as the leader, because their operations are blocked.
	Blocked int
	// LogBytes and StateBytes are sizes on disk. FreeBytes is negative if the file system does not tell.
	LogBytes, StateBytes, FreeBytes int64
	// CachedReplies is the number of replies under ids that callers chose, and KeysExpired that of the keys
	// which this node has deleted as the leader because their time was over.
	CachedReplies, KeysExpired uint64
	// JobFailures counts the failed steps of background jobs on this node. It has each kind of job.
	JobFailures map[string]uint64
	// PeerConnections is those with other nodes, and PeerRefusals counts those that this node refused, by reason.
	PeerConnections int
	PeerRefusals    map[string]uint64
	Mistakes        Mistakes
}

// Mistakes counts the calls in which service code has panicked, has exceeded its time limit, or has kept its Tx or View.
type Mistakes struct {
	Panics, Timeouts, LateUses uint64
	// Runaways is the calls that have exceeded their time limit and are still running.
	Runaways int64
}

// Source is where calls come from.
type Source struct {
	API API
}

// sourceContext is context.WithValue in one allocation instead of two.
type sourceContext struct {
	context.Context
	source Source
}

type sourceKey struct{}

// Value implements context.Context.
func (c *sourceContext) Value(key any) any {
	if key == (sourceKey{}) {
		return &c.source
	}
	return c.Context.Value(key)
}

// WithSource returns a context whose calls have a source.
func WithSource(ctx context.Context, source Source) context.Context {
	return &sourceContext{ctx, source}
}

// SourceOf returns the source in a context; the zero value if there is none.
func SourceOf(ctx context.Context) Source {
	if source, ok := ctx.Value(sourceKey{}).(*Source); ok {
		return *source
	}
	return Source{}
}
