// Package statemachine executes calls on the leader and merges their effects on every node.
//
// The leader executes the commands of a batch one after the other on its state ([Machine.Execute]).
// Their writes become one log entry, and once that is committed, every node merges it into its
// state ([Machine.Merge]). So a command runs on one node only: it need not be deterministic, and
// the next release may change what it does.
//
// The package keeps one rule: an entry takes effect only on the state on which it was executed,
// which it names by its revision. Every node skips an entry that meets another state, so nothing
// that a deposed leader proposed can undo later writes. That may be a state which entries in flight
// will leave ([Machine.ExecuteAfter]); queries see merged entries only.
//
// It also keeps the replies of calls that carry an id, deletes expired keys, runs waiters, and answers queries.
// It knows nothing of raft, and leaves the limits on callers to package admission.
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
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/base/watermark"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/internal/state/waiting"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/shape"
)

// Machine is a service and its state. One goroutine may execute, one may merge, and any number may
// read.
type Machine struct {
	collectors  []extension.Collector
	service     *quorate.Service
	limits      Limits
	wallOffset  func() logtime.Offset
	log         *slog.Logger
	timeout     time.Duration
	onMerge     func(before, after storage.Meta)
	tolerate    func(Mismatch) bool
	overwritten func(key []byte, index uint64)
	applied     watermark.Mark
	recordings  recordings
	// levelRecord is Config.LevelRecord. proposedLevel is nil except during ProposeLevel.
	levelRecord   LevelRecord
	proposedLevel atomic.Pointer[levelProposal]

	// storeMu guards which store is the state. It is held to look that up, and never while the
	// store is read: a reader that hangs must not block anything else.
	storeMu sync.RWMutex
	store   *storage.Store

	flights flights
	// recent holds the keys that this node changed as the leader.
	recent recentChanges
	// oldestReply is a key of the RepliesByAge space. All keys before it are deleted, so most entries
	// need not look for replies to evict. It is nil until the first search. Invariant: it changes
	// what is read, but never the result.
	oldestReply atomic.Pointer[[]byte]
	// scratch is memory that executions reuse. Only Execute uses it.
	scratch *scratch
	guard   *usercode.Guard
	// receiptSession is the name under which this machine writes receipts, and receipts counts them. Only Execute
	// uses the count.
	receiptSession string
	receipts       uint64
	// release is the shapes of the service, and shapes a cache for shapesOf.
	release       *shape.Schema
	shapes        atomic.Pointer[shapes]
	shapesChanged notifier
	recordsShapes atomic.Bool
	// olderReleaseWanted is set by each call that waits for the beginning of a migration.
	olderReleaseWanted atomic.Bool
	// storedRows is nil unless a rehearsal is open.
	storedRows atomic.Pointer[storedRows]
	// reconciled is when the state last knew the shapes and the indexes of the service. Only Execute uses it.
	reconciled storage.ShapesStamp
	// abandoned counts the abandoned commands that are still running.
	abandoned atomic.Int64
	// expired counts the keys that executions have deleted because their time was over.
	expired atomic.Uint64
	// gate applies the limits on callers to executions.
	gate *admission.Gate
	// users is those of the state. It is nil while they change, so a view is never newer than they are.
	users atomic.Pointer[acl.List]
	// turns is for long reads.
	turns share.Turns
	// expiryChanged is notified when the next expiry is earlier than was known.
	expiryChanged notifier
	// scans is for calls that need an index which is not ready.
	scans *scanBudgets
	// room holds the waiters.
	room *waiting.Room
	// Only Execute uses the fields below. executed is the state that the waiters have seen last, and waitersOffset is at
	// most the offset of the time of day with which any has gone to sleep.
	executed      position
	waitersOffset logtime.Offset
	// waitersPassedOver is set if the calls of the last entry have left no room for the waiters that were ready.
	waitersPassedOver bool
	// onTrigger is Config.OnTrigger.
	onTrigger func(TriggerRun) (pauseMin, pauseMax time.Duration)
}

// Limits bounds the replies that the state keeps for calls with an id.
type Limits struct {
	// Window is how long a reply is kept, in log time.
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
	// Timeout is how long one command or query may take. Default: TimeoutDefault.
	Timeout time.Duration
	// OnMerge is called for each entry that is about to change the state, and must return at once.
	// Default: nothing.
	OnMerge func(before, after storage.Meta)
	// Tolerate is called before an entry that does not fit the state takes effect. If it returns true, the entry is
	// merged without the patches that do not fit. Default: Merge fails with ErrDiverged.
	Tolerate func(Mismatch) bool
	// Overwritten is called for each key, with its space, that an entry has deleted or written whole in a suspect state. It may be nil.
	Overwritten func(key []byte, index uint64)
	// Cluster returns the id of the cluster. It may be nil.
	Cluster func() string
	// WallOffset returns the offset of the voters' wall clocks, or 0 if it is unknown. It may be nil.
	WallOffset func() logtime.Offset
	// LevelRecord may be nil.
	LevelRecord LevelRecord
	// Triggers runs the triggers of the service. A machine that only builds a state leaves them out.
	Triggers bool
	// OnTrigger is called after each run of a trigger, and must return at once. After a run with Again, it may return a
	// pause: the trigger then runs in the first entry after pauseMin, and needs an entry after pauseMax. It may be nil.
	OnTrigger func(TriggerRun) (pauseMin, pauseMax time.Duration)
}

// TimeoutDefault is how long one command or query may take.
const TimeoutDefault = quorate.TxTimeMax

// New returns the machine of a service and its state.
func New(c Config) *Machine {
	m := &Machine{
		service: c.Service, limits: c.Limits, store: c.Store, log: c.Log, levelRecord: c.LevelRecord,
		timeout: cmp.Or(c.Timeout, TimeoutDefault), onMerge: c.OnMerge, tolerate: c.Tolerate, overwritten: c.Overwritten,
		turns: share.NewTurns(),
	}
	m.guard = usercode.New(c.Log, m.timeout, c.Cluster)
	m.release = bridge.Schema(c.Service)
	m.receiptSession = session.NodePrefix + rand.Text()
	m.gate = admission.NewGate(admission.Config{
		ReplyWindow: c.Limits.Window, RepliesMax: c.Limits.CachedRepliesMax, Measure: m.measureRows, CallTimeout: m.timeout,
	})
	var triggers []quorate.Call
	if c.Triggers {
		triggers, m.collectors = bridge.Triggers(c.Service), extension.Collectors(c.Service)
	}
	m.room = waiting.NewRoom(triggers)
	m.onTrigger, m.wallOffset = c.OnTrigger, c.WallOffset
	m.scans = newScanBudgets(m.timeout)
	if m.onMerge == nil {
		m.onMerge = func(storage.Meta, storage.Meta) {}
	}
	if m.tolerate == nil {
		m.tolerate = func(Mismatch) bool { return false }
	}
	m.users.Store(m.Users())
	m.applied.Advance(m.store.Meta().Index)
	m.recent.reset(m.store.Meta().Revision)
	return m
}

// Abandoned returns how many abandoned commands are still running. Each occupies a processor until the
// process exits, because Go cannot stop a goroutine.
func (m *Machine) Abandoned() int { return int(m.abandoned.Load()) }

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

// StateBytes is storage.Store.Bytes.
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
	m.users.Store(nil)
	m.storeMu.Lock()
	m.store = s
	m.storeMu.Unlock()
	m.users.Store(m.Users())
	m.oldestReply.Store(nil)
	m.flights.decide(func(x *Execution) (Outcome, bool) { return m.outcomeIn(s, x) })
	m.recent.reset(s.Meta().Revision)
	m.expiryChanged.notify()
	m.shapesChanged.notify()
	m.applied.Advance(s.Meta().Index)
	return old.Close()
}

// Close closes the state.
func (m *Machine) Close() error {
	m.guard.Close()
	defer m.gate.Wait() // measurements end when the state is closed
	return m.state().Close()
}
