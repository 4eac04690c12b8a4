package leaderjob

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/replication/batch"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/sys/platform"
)

// Leader is what the jobs use of a replica.
type Leader struct {
	Self    transport.NodeID
	Service *quorate.Service
	Group   *raftgroup.Group
	Machine *statemachine.Machine
	Batch   *batch.Batcher
	Clock   *logtime.Clock
	Port    *transport.Transport
	Log     *slog.Logger
	// Scratch holds the temporary files of a rehearsal. It is in the data directory.
	Scratch storage.Scratch
	// Calls returns a number that grows while callers are active.
	Calls func() uint64
	// CommitTime returns how long the last entry took.
	CommitTime func() time.Duration
	// DiskWait returns the longest recent wait for the disk. It may be nil.
	DiskWait func() time.Duration
	// Serves returns nil if the node can serve, apart from its rehearsal and the comparison of its indexes.
	Serves func() error
	// ReportShapes logs how this release differs from the data.
	ReportShapes func()
}

// Set is all jobs of a replica.
type Set struct {
	// Runner has the status of the jobs.
	Runner *Runner
	leader *Leader
	// findings has the results of the inspections.
	findings findings
	// waiting has the backlogs of the schedules and outboxes.
	waiting waitingRows
	// backlogs belongs to the execution of entries.
	backlogs  Backlogs
	rehearsed atomic.Bool
	// began is when the node has begun to take part in its cluster.
	began time.Time
	// crashes is nil if the service has no function that background work calls. startMarks is its marks at the start.
	crashes    *crashLog
	startMarks []byte
	// counting has the goroutines that count the keys of a fill. Each ends with its term.
	counting sync.WaitGroup
	// turn is a lock that all inspections and comparisons share. It guards nextTurn, before which none makes a step.
	turn     chan struct{}
	nextTurn time.Time
}

// NewSet returns the jobs of a replica. The caller must call Run.
func NewSet(l *Leader) *Set {
	s := &Set{leader: l, began: time.Now(), Runner: New(Config{Group: l.Group, Calls: l.Calls, IsTransient: isTransient, Log: l.Log}), turn: make(chan struct{}, 1)}
	if service := bridge.Service(l.Service); service.HasFills() {
		disk := platform.Platform{FS: l.Scratch.FS}
		s.crashes = openCrashLog(disk, disk.FS.PathDir(l.Scratch.Dir), platform.ProgramHash(service.ProgramVersion()), l.Log)
		s.startMarks = s.crashes.encode()
		l.Machine.GuardSchedules(s.crashes.scheduleGuard)
	}
	return s
}

// Serve registers the handlers of this package. set returns an error until the node is in a cluster.
func Serve(port *transport.Transport, set func() (*Set, error)) {
	serveCrashes(port, set)
	serveProgram(port, set)
}

// Run runs the jobs in each term that this node leads, and rehearses migrations and compares indexes in any role, until ctx ends.
func (s *Set) Run(ctx context.Context) {
	l := s.leader
	defer s.crashes.close()
	h := newRehearser(l, s.Runner, s.crashes)
	var anyRole sync.WaitGroup
	defer anyRole.Wait()
	defer s.counting.Wait()
	anyRole.Go(func() { h.run(ctx, l.Serves, func() { s.rehearsed.Store(true) }) })
	for _, c := range s.newComparers() {
		anyRole.Go(func() { c.run(ctx) })
	}
	s.Runner.Run(ctx, l.expiryJobs, l.wakeJobs, l.auditJobs, s.indexJobs, migrator{l, s, h}.jobs, s.inspectionJobs, s.countJobs)
}

// Rehearsed reports whether the readiness of the node no longer waits for its first rehearsal.
func (s *Set) Rehearsed() bool { return s.rehearsed.Load() }

// AwaitsComparison reports whether the readiness of the node waits for the first comparison of an index. A node leads meanwhile only if
// no other voter can, and is then ready after unreadyMax: it serves all calls that need no index, and may be the only node that does.
func (s *Set) AwaitsComparison() bool {
	return s.leader.Machine.Trust().Awaited() && (!s.leader.Group.IsLeader() || time.Since(s.began) < unreadyMax)
}

// isTransient reports whether the step of a job has failed because of the cluster's condition, which has its own reports.
func isTransient(err error) bool {
	e, ok := errors.AsType[*quorate.Error](err)
	return ok && (e.Code == quorate.CodeUnavailable || e.Code == quorate.CodeOverloaded || quorate.OutcomeUnknown(e))
}
