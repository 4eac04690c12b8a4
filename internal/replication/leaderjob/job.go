// Package leaderjob runs the background jobs of a leader: indexes, backfills, migrations, inspections, collection, expiry, triggers
// and schedules.
//
// It keeps three rules. A job runs only during a term that this node leads. A job that fails or hangs delays no other
// job. While callers are active, the paced jobs together work at most half of the time, unless one would never end.
//
// The runner also keeps the progress and last error of each job, and logs failures and recoveries. It stores nothing:
// a job that must survive its leader keeps its position in the state.
//
// To add a job, write a Source in a file of its own, as in collector.go, and list it in Set.Run. A new Kind also goes into Kinds.
//
// The tests of the jobs need whole nodes. They are in node/leaderjob_*_test.go, and for backfills in internal/test/api:
//
//	go test ./node -run 'Test(Expiry|Findings|Index|IndexComparison|IndexFunction|Jobs|Migration|Rehearsal)_'
//	go test ./internal/test/api -run 'Test(Backfill|Trigger)_'
package leaderjob

import (
	"context"
	"time"

	"github.com/quorate/quorate/internal/core"
)

// Kind is a class of jobs. Its values appear in the status and in metrics.
type Kind string

// The kinds of jobs.
const (
	Backfill   Kind = "backfill"
	Collection Kind = "collection"
	Expiry     Kind = "expiry"
	Index      Kind = "index"
	Inspection Kind = "inspection"
	Migration  Kind = "migration"
	Outbox     Kind = core.OutboxKind
	Schedule   Kind = core.ScheduleKind
	Totals     Kind = "totals"
	Trigger    Kind = "trigger"
)

// Kinds returns all kinds.
func Kinds() []Kind {
	return []Kind{Backfill, Collection, Expiry, Index, Inspection, Migration, Outbox, Schedule, Totals, Trigger}
}

// ID identifies a job. Name is its index, totals, backfill, table, trigger, schedule or outbox, and empty for a job that serves its whole kind.
type ID struct {
	Kind Kind
	Name string
	// Scope tells jobs with the same name apart, such as an index on the two tables of a move.
	Scope string
}

// Job is work that is done in steps, on a goroutine of its own.
type Job struct {
	ID
	// Step does a bounded part of the work. Its context ends with the term. After an error it is called again, with
	// a growing pause unless the result has a Wait.
	Step func(ctx context.Context) (Result, error)
	// Urgent exempts the job from pacing, because callers wait for its steps, or because it paces itself.
	Urgent bool
	// Heavy makes pacing charge each step twice, because its writes also keep the storage busy after the step.
	Heavy bool
}

// Source returns the jobs that have work, and a channel that is closed when there may be others. The runner starts
// those that are not running, and calls the source again after each job that finishes. A source with a nil channel is
// called once in each term.
type Source func() (jobs []Job, changed <-chan struct{})

// Progress is how far a job has come. A job without a Phase is idle.
type Progress struct {
	Phase string
	// Done counts the rows or other units that the phase has passed. Total is how many it has to pass, or 0 if that is not known.
	Done, Total uint64
}

// Result is the outcome of a step. Without Finished, Wait and Wake, the next step follows as soon as pacing allows.
type Result struct {
	// Progress may be left empty by a step that fails. The job then keeps its earlier progress.
	Progress
	Finished bool
	// Behind exempts the next step from pacing, because callers make work faster than the job does it.
	Behind bool
	// Wait, if positive, and Wake, if not nil, delay the next step until the first of the two.
	Wait time.Duration
	Wake <-chan struct{}
}
