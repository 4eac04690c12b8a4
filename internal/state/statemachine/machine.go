// Package statemachine executes calls on the leader and merges their effects on every node.
//
// The leader executes the commands of a batch one after the other on its state ([Machine.Execute]). Their writes
// become one log entry, and once that entry is committed, every node merges it into its state ([Machine.Merge]). So
// a command runs on one node only: it need not be deterministic, and the next release may change what it does.
//
// The package keeps one rule: an entry takes effect only on the state on which it was executed. The entry names that
// state by its revision, which counts the transactions in the state. Every node skips an entry that meets another
// state, so nothing that a deposed leader proposed can undo later writes. The named state may be one that earlier
// entries will leave once they are merged ([Machine.ExecuteAfter]). Queries see merged entries only.
//
// The package knows nothing of raft, and leaves the limits on callers to package admission. Its main files are:
//
//	machine.go                          the Machine, its goroutines and its store
//	execute.go, runner.go, guard.go     from a batch of calls to a log entry
//	flight.go                           executing an entry before earlier entries are committed
//	merge.go                            from a committed entry to the state
//	read.go                             queries
//	dedup.go, sessions.go, receipt.go   making a retried call take effect once
//	transaction.go, conflicts.go        functions that run as transactions on a follower
//	waiters.go                          calls that sleep until a key changes
//	indexes.go, trust.go                which indexes this node may use
//	shapes.go, rehearsal.go             the recorded types of a service, and trial runs of migrations
//
// To test the package alone, and in clusters:
//
//	go test ./internal/state/statemachine
//	go test ./node -run '^Test(Execute|CallID|Update|Expiry|Level)_'
package statemachine

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/chanmutex"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/base/watermark"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/internal/state/waiting"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/shape"
)

// A Machine is the replicated state of one node, together with the service whose operations read and write it. The
// leader executes calls on it, which yields log entries, and every node merges the committed entries into it. This
// file has the fields that those paths share, and manages the store, which a snapshot may replace at any time.
//
// Invariants:
//
//   - An execution does not change the state. Its writes take effect only when its entry is merged.
//   - The applied index never decreases, and is announced only after the state reflects it.
//   - Executions and queries work on immutable views and hold no lock of the Machine meanwhile. So user code that
//     hangs cannot block a merge, a snapshot or Close.
//
// Goroutines. These three roles run concurrently, and the fields of Machine are grouped by them:
//
//   - One goroutine at a time executes (Execute, ExecuteAfter).
//   - One goroutine at a time merges or replaces the store (Merge, ReplaceStore).
//   - Any number of goroutines read.

// Machine is a service and its state. One goroutine may execute, one may merge, and any number may read.
type Machine struct {
	// The fields of this group never change after New. Config describes most of them.
	service     *quorate.Service
	limits      Limits
	log         *slog.Logger
	timeout     time.Duration
	wallOffset  func() logtime.Offset
	onMerge     func(before, after storage.Meta)
	tolerate    func(Mismatch) bool
	overwritten func(key []byte, index uint64)
	onTrigger   func(TriggerRun) (pauseMin, pauseMax time.Duration)
	// scheduleGuard is nil until GuardSchedules.
	scheduleGuard atomic.Pointer[func(operation string) core.RowGuard]
	levelRecord   LevelRecord
	// levelMin is the level to which this node raises its cluster when it begins to lead.
	levelMin int
	// release has the shapes of the service: the properties of its types on which their encoding depends.
	release *shape.Schema
	// admitsUnfit and frozen are as in Config.
	admitsUnfit, frozen bool
	// collectors note the rows that a deleted key leaves behind as garbage (collector.go).
	collectors []extension.Collector
	// receiptSession is the name under which this machine writes receipts: numbers in the state from which a deposed
	// leader can tell whether its entries were merged (receipt.go).
	receiptSession string
	// guard runs user code under its time limit.
	guard *usercode.Guard
	// gate applies the limits on callers to executions.
	gate *admission.Gate
	// room holds the waiters, which are calls that sleep until a key changes.
	room *waiting.Room
	// turns shares the processors among long reads.
	turns share.Turns
	heap  *queryHeap
	// scans limits the table scans of calls that need an index which is not ready.
	scans *scanBudgets
	// note says which indexes this program has compared (trust.go).
	note trustNote

	// storeMu guards the pointer store. It is never held while the store is read, because a reader that hangs must
	// not block anything else. Only ReplaceStore writes the pointer, so the merging goroutine reads it without the lock.
	storeMu sync.RWMutex
	store   *storage.Store

	// The fields of this group are safe for concurrent use.

	// applied is the index of the last entry that the state reflects.
	applied watermark.Mark
	// flights holds the executions whose entries are neither merged nor skipped yet.
	flights flights
	// recent holds the keys that this node has changed as the leader, to find conflicts with the transactions of
	// followers.
	recent recentChanges
	// recordings keeps views of the state at each index, while members compare their states.
	recordings recordings
	// users caches the user accounts of the state. It is nil while they change, and readers then load them from
	// their own view. So a call never runs with rights that are older than its view.
	users atomic.Pointer[acl.List]
	// oldestReply is a key of the RepliesByAge space, before which all keys are deleted. So most entries need not
	// search for cached replies to evict. It is nil until the first search. It only saves reads, and never changes
	// a result.
	oldestReply atomic.Pointer[[]byte]
	// sharedUntil is a log time after which no shared reply must be found (dedup_shared.go). It is 0 until the first search.
	sharedUntil atomic.Int64
	// shapes caches the result of shapesOf, and shapesChanged is notified when the recorded shapes may have changed.
	shapes        atomic.Pointer[shapes]
	shapesChanged notifier
	// recordsShapes is set once executions are to record the shapes of the service in the state.
	recordsShapes atomic.Bool
	// olderReleaseWanted is set by each call that waits for the beginning of a migration.
	olderReleaseWanted atomic.Bool
	// storedRows collects the keys of changed rows during the trial run of a migration. Otherwise it is nil.
	storedRows atomic.Pointer[storedRows]
	// proposedLevel is the cluster level that the next entries raise the cluster to. It is nil except during
	// ProposeLevel and ProposeVoters.
	proposedLevel atomic.Pointer[levelProposal]
	// initialVoters is the argument of BeginVoters until an execution finds it in the merged state. Otherwise it is nil.
	initialVoters atomic.Pointer[VoterCount]
	// expiryChanged is notified when the next key may expire earlier than was known.
	expiryChanged notifier
	// abandoned counts the commands that have exceeded their time limit and are still running.
	abandoned atomic.Int64
	// expired counts the keys that executions have deleted because they had expired.
	expired atomic.Uint64

	// Only executions use the fields of this group.

	// scratch is memory that executions reuse. It is nil while an execution has it.
	scratch *scratch
	// receipts counts the receipts that this machine has written.
	receipts uint64
	// reconciled identifies the newest recorded shapes that were found to cover the types and indexes of the service.
	reconciled storage.ShapesStamp
	// executed is the state that the last execution leaves. If the next execution begins on another state, the
	// waiters may have missed writes.
	executed position
	// waitersOffset is a lower bound of the offsets from log time to the time of day with which waiters have gone to
	// sleep. They sleep by log time, so they must run again if the time of day is set forward.
	waitersOffset logtime.Offset
	// waitersVerdicts is index.Trust.Verdicts at the last execution.
	waitersVerdicts uint64
	// waitersPassedOver is set if the calls of the last entry have left no room for the waiters that were ready.
	waitersPassedOver bool
}

// Limits bounds the replies that the state caches for calls with an id, so that a retry gets the first reply.
type Limits struct {
	// Window is how long a reply is kept, in log time: by the timestamps of the log entries.
	Window time.Duration
	// CachedRepliesMax bounds the replies to calls whose caller chose the id. Sessions may have as
	// many keys again, each with up to 16 replies, and twice as many for calls of nodes. Beyond that a new id is
	// refused; no reply is dropped early.
	CachedRepliesMax uint64
}

// DefaultLimits keeps up to eight million replies for an hour: with replies of 100 bytes about 1.6 GB
// on disk, and 2,300 calls with an id a second without end. It takes one client minutes at full speed
// to reach the limit.
var DefaultLimits = Limits{Window: time.Hour, CachedRepliesMax: 8 << 20}

// Config configures a Machine.
type Config struct {
	Service *quorate.Service
	// Store is the state. The machine closes it.
	Store  *storage.Store
	Limits Limits
	Log    *slog.Logger
	// Timeout is how long one command may take, and one query between two reads. Default: TimeoutDefault.
	Timeout time.Duration
	// Memory is the budget of the node. Default: the memory limit of the process.
	Memory share.Budget
	// OnMerge is called for each entry that is about to change the state, and must return at once.
	// Default: nothing.
	OnMerge func(before, after storage.Meta)
	// Tolerate is called before an entry takes effect that shows a difference between this state and the leader's.
	// If it returns true, the entry is merged without the patches (edits of stored values) that do not fit.
	// Default: Merge fails with ErrDiverged.
	Tolerate func(Mismatch) bool
	// Overwritten is called for each key that an entry has deleted or written whole, while the state is or may be
	// damaged. The key begins with its key space. Overwritten may be nil.
	Overwritten func(key []byte, index uint64)
	// Cluster returns the id of the cluster. It may be nil.
	Cluster func() string
	// WallOffset returns the offset of the voters' wall clocks, or 0 if it is unknown. It may be nil.
	WallOffset func() logtime.Offset
	// LevelRecord stores the cluster level, which selects the formats in use, outside the state. It may be nil.
	LevelRecord LevelRecord
	// LevelMax is platform.Platform.LevelMax. A test that sets it below level.WrittenMin gets a leader that keeps its
	// cluster at that level, as earlier releases did. Default: level.Max.
	LevelMax int
	// AdmitsUnfit is platform.Platform.AdmitsUnfit.
	AdmitsUnfit bool
	// Triggers makes executions run the triggers of the service: functions that run when what they have read changes.
	// A machine that only builds a state leaves them out.
	Triggers bool
	// Frozen means that the service must not act by itself. It overrides Triggers, and skips the functions of quorate.OnRestore.
	Frozen bool
	// OnTrigger is called after each run of a trigger, and must return at once. After a run with Again, it may return a
	// pause: the trigger then runs in the first entry after pauseMin, and needs an entry after pauseMax. It may be nil.
	OnTrigger func(TriggerRun) (pauseMin, pauseMax time.Duration)
}

// TimeoutDefault is the default of Config.Timeout.
const TimeoutDefault = quorate.TxTimeMax

// New returns the machine of a service and its state.
func New(c Config) *Machine {
	m := &Machine{
		service:     c.Service,
		limits:      c.Limits,
		log:         c.Log,
		timeout:     cmp.Or(c.Timeout, TimeoutDefault),
		wallOffset:  c.WallOffset,
		onMerge:     c.OnMerge,
		tolerate:    c.Tolerate,
		overwritten: c.Overwritten,
		onTrigger:   c.OnTrigger,
		levelRecord: c.LevelRecord,
		levelMin:    min(level.WrittenMin, cmp.Or(c.LevelMax, level.Max)),
		turns:       share.NewTurns(),
		heap:        newQueryHeap(share.BudgetOf(int64(c.Memory))),
		store:       c.Store,
	}
	m.guard = usercode.New(c.Log, m.timeout, c.Cluster)
	m.release, m.admitsUnfit = bridge.Service(c.Service).Schema(), c.AdmitsUnfit
	m.receiptSession = session.NodePrefix + rand.Text()
	m.gate = admission.NewGate(admission.Config{
		ReplyWindow: c.Limits.Window, RepliesMax: c.Limits.CachedRepliesMax, Measure: m.measureRows, CallTimeout: m.timeout,
	})
	var triggers []quorate.Call
	if m.frozen = c.Frozen; c.Triggers && !c.Frozen {
		triggers = bridge.Triggers(c.Service)
		m.collectors = extension.Collectors(c.Service)
	}
	m.room = waiting.NewRoom(triggers)
	m.scans, m.note.lock = newScanBudgets(m.timeout), chanmutex.New()
	if m.onMerge == nil {
		m.onMerge = func(storage.Meta, storage.Meta) {}
	}
	if m.tolerate == nil {
		m.tolerate = func(Mismatch) bool { return false }
	}
	m.cacheUsers()
	m.applied.Advance(m.store.Meta().Index)
	m.recent.reset(m.store.Meta().Revision)
	return m
}

// Abandoned returns how many abandoned commands are still running. Each occupies a processor until the
// process exits, because Go cannot stop a goroutine.
func (m *Machine) Abandoned() int { return int(m.abandoned.Load()) }

// Frozen returns Config.Frozen.
func (m *Machine) Frozen() bool { return m.frozen }

// Timeout returns the time limit of a call.
func (m *Machine) Timeout() time.Duration { return m.timeout }

// Guard returns the guard of the service's code.
func (m *Machine) Guard() *usercode.Guard { return m.guard }

// Applied returns the watermark of the applied index.
func (m *Machine) Applied() *watermark.Mark { return &m.applied }

// Gate returns the limits on callers that Execute applies.
func (m *Machine) Gate() *admission.Gate { return m.gate }

// state returns the current store.
func (m *Machine) state() *storage.Store {
	m.storeMu.RLock()
	defer m.storeMu.RUnlock()
	return m.store
}

// Store returns the current store, which ReplaceStore may close at any time.
func (m *Machine) Store() *storage.Store { return m.state() }

// Meta returns the position of the state in the log.
func (m *Machine) Meta() storage.Meta { return m.state().Meta() }

// View returns the current state. The caller must release it.
func (m *Machine) View() *storage.View { return m.state().View() }

// FlushedView returns the current state as it is on disk. The caller must release it.
func (m *Machine) FlushedView() (*storage.View, error) { return m.state().FlushedView() }

// Flush makes the current state durable.
func (m *Machine) Flush() error { return m.state().Flush() }

// DiskHeadroom returns how much the state may grow on the disk of this node.
func (m *Machine) DiskHeadroom() (storage.Headroom, error) { return m.state().Headroom() }

// StateBytes returns the result of storage.Store.Bytes for the current state.
func (m *Machine) StateBytes() int64 { return m.state().Bytes() }

// DiskBytes returns the size of the state on the disk of this node.
func (m *Machine) DiskBytes() int64 { return m.state().DiskBytes() }

// Reclaim frees the space of deleted and overwritten data on the disk of this node.
func (m *Machine) Reclaim(ctx context.Context) error { return m.state().Reclaim(ctx) }

// ReplaceStore replaces the state with a snapshot received from another node. It closes the old
// store, whose views fail from then on. Merge must not run meanwhile.
func (m *Machine) ReplaceStore(s *storage.Store) error {
	old := m.store // only this method writes it
	invariant.Must(old.Meta().Index <= s.Meta().Index,
		"a snapshot at index %d does not replace a state at index %d", s.Meta().Index, old.Meta().Index)
	// The cache of users is emptied first, or a call could read the new state with the rights of the old state.
	m.users.Store(nil)
	m.distrustDuring(s.Meta().Revision, func() {
		m.storeMu.Lock()
		defer m.storeMu.Unlock()
		m.store = s
	})
	m.cacheUsers()

	// The snapshot covers entries that this node has never merged. It may have been the leader, so the snapshot may
	// include its entries in flight, and their callers must learn the outcome from the new state. All else that the
	// machine has derived from merged entries is out of date.
	m.oldestReply.Store(nil)
	m.sharedUntil.Store(0)
	m.flights.decide(func(x *Execution) (Outcome, bool) { return m.outcomeIn(s, x) })
	m.recent.reset(s.Meta().Revision)
	m.expiryChanged.notify()
	m.shapesChanged.notify()

	// This wakes the reads that wait for an index, so it comes after the new store is in place.
	m.applied.Advance(s.Meta().Index)
	return old.Close()
}

// cacheUsers fills the empty cache of users from the current state.
func (m *Machine) cacheUsers() { m.users.Store(m.Users()) }

// Close closes the state.
func (m *Machine) Close() error {
	m.guard.Close()
	// The gate measures quotas in the background. Those measurements end only once the state is closed.
	defer m.gate.Wait()
	return m.state().Close()
}
