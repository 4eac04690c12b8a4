// Package integrity finds damage to the data of a node, and repairs it from the other members.
//
// It keeps these rules:
//
//   - A node blames only itself, and only for what it has seen: a wrong checksum, or contents that differ from those of a
//     majority of independent voters at one index. Another member can only make it look.
//   - Any other difference is a dispute. It stays on record until evidence, a write or an operator's choice ends it.
//   - A damaged state is replaced, never only deleted. The old copy may be deleted only if a sound majority exists without it.
//   - The log and the vote stay, so a repair cannot lose a write.
//
// Its parts:
//
//	files.go       rereads the files of this node
//	comparison.go  asks all members for one slice of their state after the other
//	digest.go      answers those questions
//	series.go      skips members that do not answer
//	verdict.go     decides who differs, without I/O
//	damage.go      what this node knows of its own damage
//	doubt.go       a mismatch, or the report of another member, until a comparison has decided
//	dispute.go     differences that no majority has decided
//	choice.go      the operator's choice of a copy
//	provenance.go  whether the state of this node is independent, and what becomes of it when it is replaced
//	repair.go      refills the state, or stops the node
//	journal.go     what outlasts a restart
//
// Packages storage and wal check the files, and package raftgroup keeps a damaged member in the group. A node whose log
// cannot be opened is the business of package node.
//
// Most of its tests need whole nodes, and are in node/integrity*_test.go:
//
//	go test ./node -run 'TestIntegrity_'
package integrity

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage/wal"
)

// Config is what the owner of the data directory decides.
type Config struct {
	Journal *Journal
	// Interval is the pause between two verifications of the files, and between two comparisons. If it is negative, they
	// run only on demand. BytesPerSecond limits each of the two.
	Interval       time.Duration
	BytesPerSecond int64
	// NoRepair keeps a damaged state.
	NoRepair bool
	// VerifyOwn rereads the files of the owner, and returns those that it had to write again.
	VerifyOwn func() (rewritten []string, err error)
	// AsideFolder names a folder for a damaged state. If pinned is set, only an operator may delete it.
	AsideFolder func(pinned bool) string
	// MakeRoom deletes old data if the disk has less than some free bytes, and reports whether it has them then.
	MakeRoom func(bytes int64) bool
}

// Parts is what a monitor watches.
type Parts struct {
	Self            transport.NodeID
	Port            *transport.Transport
	Group           *raftgroup.Group
	Machine         *statemachine.Machine
	Snapshots       *snapshots.Store
	WAL             *wal.Log
	ElectionTimeout time.Duration
	// Name returns what people call a member.
	Name func(transport.NodeID) string
	// Stop stops the node with a *StopError.
	Stop func(error)
}

// Monitor watches the data of one node. Restore is called when its state is open, and Start when it has joined its group.
type Monitor struct {
	config Config
	log    *slog.Logger
	now    func() time.Time
	// parts is set before started is closed. ctx ends when the node closes.
	parts   Parts
	ctx     context.Context
	started chan struct{}
	woken   chan struct{}
	// onDemand has an element while files are verified on demand.
	onDemand chan struct{}
	recorder recorder
	tasks    sync.WaitGroup

	// mu guards the fields below. It is not held during I/O.
	mu      sync.Mutex
	closed  bool
	known   knownDamage
	refills refillState
	// repaired has the newest repairs of this process. Unlike in the journal, their times are from the monotonic clock.
	repaired []Repair
	// loggedDifference identifies the difference that was logged last, at loggedAt.
	loggedDifference string
	loggedAt         time.Time
}

// New returns a monitor that does not run yet. It ends with ctx.
func New(ctx context.Context, config Config, now func() time.Time, log *slog.Logger) *Monitor {
	return &Monitor{
		config: config, log: log, now: now, ctx: ctx,
		started: make(chan struct{}), woken: make(chan struct{}, 1), onDemand: make(chan struct{}, 1),
	}
}

// Start begins the work in the background.
func (m *Monitor) Start(parts Parts) {
	m.parts = parts
	close(m.started)
	m.start(m.watchDamage)
	if m.config.Interval > 0 {
		m.start(func() { m.regularly(m.verifyIfDue) })
		m.start(func() { m.regularly(m.compareIfDue) })
	}
}

// start runs f on a goroutine that Wait waits for. It returns false once Wait was called.
func (m *Monitor) start(f func()) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.closed {
		m.tasks.Go(f)
	}
	return !m.closed
}

// Wait waits until the monitor has ended, after its context has.
func (m *Monitor) Wait() {
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()
	m.tasks.Wait()
	m.recorder.close()
}

// SaveProgress lets the next start continue the work in progress exactly where it has stopped. It is called after Wait.
func (m *Monitor) SaveProgress() {
	if record := m.config.Journal.Record(); m.isStarted() && (record.Verifying != nil || record.Comparing != nil) {
		m.config.Journal.update(0, func(*Record) {})
	}
}

// Wake makes the monitor look at the state and the log. It returns immediately.
func (m *Monitor) Wake() {
	select {
	case m.woken <- struct{}{}:
	default:
	}
}

func (m *Monitor) isStarted() bool {
	select {
	case <-m.started:
		return true
	default:
		return false
	}
}

// checksPerInterval is how often within Config.Interval a node checks whether work is due.
const checksPerInterval = 8

// regularly calls a function until the node closes. Its argument is for how long the monitor has run.
func (m *Monitor) regularly(runIfDue func(running time.Duration)) {
	began := time.Now()
	ticker := time.NewTicker(max(m.config.Interval/checksPerInterval, time.Millisecond))
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			runIfDue(time.Since(began))
		case <-m.ctx.Done():
			return
		}
	}
}

// isDue reports whether work that has last ended at a time is due. A time in the future is from a wrong clock.
func (m *Monitor) isDue(ended time.Time, running time.Duration) bool {
	age := m.now().Sub(ended)
	if ended.IsZero() || age < 0 {
		age = running
	}
	return age >= m.config.Interval
}

// Status is the record of a node, with the damage that is known now.
func (m *Monitor) Status() Record {
	record := m.config.Journal.Record()
	m.mu.Lock()
	defer m.mu.Unlock()
	if damage := m.known.current(); damage != nil {
		record.Damage = new(*damage)
	}
	return record
}
