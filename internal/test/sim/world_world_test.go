package sim_test

import (
	"context"
	"log/slog"
	"math"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/server"
)

// simulation is a cluster with its faults, and everything that was observed.
type simulation struct {
	plan     plan
	net      *memnet.Network
	machines []*machine
	stats    *stats
	events   *strings.Builder // one line for each event; guarded by mu
	began    time.Time
	length   atomic.Int64 // 0 until the simulation has ended
	// parts are added to the service of a product plan, and configure is called before each start of a server. onLog gets
	// each message of the event log, and may be nil. All three are set before the first node starts.
	parts     []quorate.Part
	configure func(*process, *server.Config)
	onLog     func(slog.Record)
	// effects is the revisions at which operations took effect, by token, from the final state; nil
	// before that is read.
	effects map[int64][]uint64
	// ctx ends when a check fails.
	ctx        context.Context
	cancel     context.CancelFunc
	faults     sync.WaitGroup // running faults
	background sync.WaitGroup // goroutines that wait for a node to stop, or close it
	// closing is set when the run is over: a node that started now would never end.
	closing atomic.Bool
	// faultsDone ends when the faults do.
	faultsDone context.Context
	endFaults  context.CancelFunc

	// reached is the highest result of now, and stopped is set if the run ends early. Both can be read outside the bubble.
	reached atomic.Int64
	stopped atomic.Bool
	// checking is set when the bubble has ended.
	checking atomic.Bool
	// recovered is set when the cluster has recovered from the last fault. resting is set while the run only waits.
	recovered, resting atomic.Bool
	// restored is set when a restore has replaced the cluster. The checks of the log ignore the new cluster.
	restored atomic.Bool
	// states holds the values of stateOf, and logged the product's messages.
	states, logged sync.Map
	// entryBytes is the size of entries, and probeWritten when a probe last wrote.
	entryBytes, probeWritten atomic.Int64
	// timeline is empty in a plan with idle periods.
	timeline timeline
	// damage is what happens to entries on their way; nil if nothing does.
	damage atomic.Pointer[damage]
	// coldRowsLeft is the cold row that the next probe reads, if it is positive.
	coldRowsLeft atomic.Int64
	// disturbedMu guards disturbedUntil, the end of the events that disturb has noted. The network takes it
	// while it holds its own locks.
	disturbedMu    sync.Mutex
	disturbedUntil time.Duration

	// mu guards the fields below.
	mu     sync.Mutex
	failed []finding
	stacks []byte // of all goroutines at the first finding
	// cutCounts is how many faults cut each link.
	cutCounts map[link]int
	// impaired is how many faults break each link in another way, and impairedBy how many of each kind.
	impaired   map[link]int
	impairedBy map[impairment]int
	// cluster is the first cluster id that was seen.
	cluster string
	// suspendedTime is the total suspension of machines, outageTime the total time that all nodes
	// were down, and leaderChanges the number of changes of leader. They determine how late a key
	// may expire.
	suspendedTime, outageTime, leaderChanges atomic.Int64
	// lastStart is when a node was last started.
	lastStart atomic.Int64
	// servingSince is when the cluster served again after an idle period, or had a healthy majority again in an
	// ailing plan. Keys that expired before exist until the next commit.
	servingSince atomic.Int64
	// leaders is the leader of each term, revisions the revision after each log entry, and hashes
	// the hash of the state at each revision.
	leaders map[uint64]string
	// timeUnknown is true if the leader has changed since led, and mayLoseTime was true then.
	timeUnknown bool
	// led is when a leader was last seen serving, and ledIndex was its commit index.
	ledIndex  uint64
	led       time.Duration
	revisions map[uint64]uint64
	hashes    map[uint64]string
	// disks holds what each node has stored, by id, and configurations all configurations that a
	// disk has stored.
	disks          map[string]*diskState
	configurations []configuration
	// requested holds the ids of the members that a person wanted to remove.
	requested map[string]bool
	upgrade   upgradeState
	// moves numbers new addresses.
	moves int
	// changing is held by lockMembers. It is a channel because a change takes time.
	changing chan struct{}
	// entries holds every entry that was ever durable on a disk, committed those that a node
	// reported as committed.
	entries   map[position]logEntry
	committed map[uint64]logEntry
	// previous holds, for an entry, the one before it in the same log.
	previous map[position]logEntry
	// transactions holds entries by the revisions that they create. After a leader was deposed
	// there may be several.
	transactions map[uint64][]logEntry
	// newestRevision is the highest revision of any reply.
	newestRevision uint64
	// newestReplies is the history of newestRevision.
	newestReplies []newestReply
}

func newSimulation(p plan) *simulation {
	ctx, stop := context.WithCancel(context.Background())
	calm, soothe := context.WithCancel(ctx)
	w := &simulation{
		plan: p, net: memnet.New(), stats: newStats(), events: new(strings.Builder),
		began: time.Now(), ctx: ctx, cancel: stop, timeline: timeline{step: p.sampleStep()}, faultsDone: calm, endFaults: soothe,
		cutCounts: make(map[link]int), impaired: make(map[link]int), impairedBy: make(map[impairment]int),
		leaders: make(map[uint64]string), revisions: make(map[uint64]uint64), hashes: make(map[uint64]string),
		disks: make(map[string]*diskState), requested: make(map[string]bool), changing: make(chan struct{}, 1),
		entries: make(map[position]logEntry), committed: make(map[uint64]logEntry), transactions: make(map[uint64][]logEntry),
		previous: make(map[position]logEntry),
	}
	for i := range p.machines() {
		w.machines = append(w.machines, newPlace(w, i))
		w.machines[i].firstLevel.Store(p.Levels)
		if i >= p.Nodes {
			w.machines[i].out = spare
		}
	}
	for _, u := range p.Upgrades {
		w.machines[u.Node].older = true
	}
	w.setDelays()
	return w
}

// now returns the time since the start; after the end, the length of the run.
func (w *simulation) now() time.Duration {
	if length := w.length.Load(); length != 0 {
		return time.Duration(length)
	}
	now := time.Since(w.began)
	w.reached.Store(int64(now))
	return now
}

// sleep waits for d, or until a check fails.
func (w *simulation) sleep(d time.Duration) { sleep(w.ctx, d) }

// sleep waits for d, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// closeAll closes all nodes. None starts again, not even one that has just stopped by itself.
func (w *simulation) closeAll() {
	w.closing.Store(true)
	for _, p := range w.machines {
		p.exclusive(func() { p.closeNode(5 * time.Second) })
	}
	w.background.Wait()
}

// survivors returns the machines on which a node should run.
func (w *simulation) survivors() []*machine {
	var up []*machine
	for _, p := range w.machines {
		p.mu.Lock()
		if p.out == "" {
			up = append(up, p)
		}
		p.mu.Unlock()
	}
	return up
}

// stateOf returns the one value of a type that belongs to a run, so that a feature needs no field in simulation.
func stateOf[T any](w *simulation) *T {
	state, _ := w.states.LoadOrStore(reflect.TypeFor[T](), new(T))
	return state.(*T)
}

// never is a time after the end of any run.
const never = time.Duration(math.MaxInt64 / 2)

// canceled returns a context that has ended.
func canceled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// slack returns how much longer than in a core plan a cluster may need to recover: it may have a backlog to send, and
// pauses between retries have grown during long faults.
func (w *simulation) slack() time.Duration {
	if w.plan.Product == nil {
		return 0
	}
	return 30*time.Second + w.backlogTime()
}
