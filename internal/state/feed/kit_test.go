package feed_test

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/feed"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

var (
	table   = quorate.NewTable[string, string]("table")
	other   = quorate.NewTable[string, string]("other")
	service = quorate.Define("test", table, other)
)

// fataler is a test, or one case of a property.
type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

// node is a state, its log and their feed. It is a quorate.Executor for watches.
type node struct {
	t       fataler
	machine *statemachine.Machine
	feed    *feed.Feed
	term    uint64
	now     logtime.Time
	// writing is set while the log is to look as if it were writing an entry.
	writing atomic.Bool

	// mu guards the fields below.
	mu      sync.Mutex
	entries []statemachine.Entry
	first   uint64
	reads   int // of entries
	steps   int
	// readBytes is the size of the entries that were read.
	readBytes int
}

// withNode runs f with a node whose leader has begun its term.
func withNode(t fataler, f func(n *node)) {
	log := slog.New(slog.DiscardHandler)
	store, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "state", Log: log})
	if err != nil {
		t.Fatalf("%v", err)
	}
	n := &node{t: t, first: 1, now: 1, machine: statemachine.New(statemachine.Config{Service: service, Store: store, Log: log, Timeout: time.Minute})}
	defer n.machine.Close()
	n.restart()
	defer func() { n.feed.Close() }()
	n.elect()
	f(n)
}

// restart replaces the feed by one that has nothing in memory.
func (n *node) restart() {
	if n.feed != nil {
		n.feed.Close()
	}
	n.feed = feed.New(n.machine, n, share.BudgetOf(0), func(context.Context, time.Duration) error { return nil })
}

func (n *node) elect() {
	n.term++
	n.commit(statemachine.NoOpAfterGap(n.term, 0))
}

// execute returns the entry of some transactions.
func (n *node) execute(functions ...func(tx *quorate.Tx)) []byte {
	var calls []quorate.Call
	for _, fn := range functions {
		calls = append(calls, bridge.Function(service, func(tx *quorate.Tx) error { fn(tx); return nil }))
	}
	x, err := n.machine.Execute(logtime.Stamp{Time: n.now, Term: n.term}, calls)
	if err != nil {
		n.t.Fatalf("%v", err)
	}
	return x.Entry
}

// commit appends an entry to the log and merges it. One without data is raft's own.
func (n *node) commit(data []byte) {
	n.mu.Lock()
	e := statemachine.Entry{Index: uint64(len(n.entries)) + 1, Term: n.term, Data: data}
	n.entries = append(n.entries, e)
	n.mu.Unlock()
	if data == nil {
		return
	}
	if _, err := n.machine.Merge([]statemachine.Entry{e}); err != nil {
		n.t.Fatalf("%v", err)
	}
}

func (n *node) write(functions ...func(tx *quorate.Tx)) { n.commit(n.execute(functions...)) }

func put(key, value string) func(tx *quorate.Tx) {
	return func(tx *quorate.Tx) { table.Put(tx, key, value) }
}

func (n *node) revision() uint64 { return n.machine.Meta().Revision }

// rows returns the rows of the table.
func (n *node) rows() (rows map[string]string) {
	err := n.machine.RunView(context.Background(), 0, statemachine.Actor{}, time.Minute, func(view *quorate.View) error {
		rows = maps.Collect(table.Range(view))
		return nil
	})
	if err != nil {
		n.t.Fatalf("%v", err)
	}
	return rows
}

// counts returns how many entries were read from the log, and how many steps were made.
func (n *node) counts() (reads, steps int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.reads, n.steps
}

func (n *node) FirstIndex() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.first
}

func (n *node) HasAfter(uint64) bool { return n.writing.Load() }

func (n *node) Entry(_ context.Context, index uint64) (statemachine.Entry, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.reads++; index < n.first {
		return statemachine.Entry{}, feed.ErrGone
	}
	n.readBytes += len(n.entries[index-1].Data)
	return n.entries[index-1], nil
}

func (n *node) Service() *quorate.Service { return service }

func (n *node) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	n.mu.Lock()
	n.steps++
	n.mu.Unlock()
	return []quorate.Reply{n.feed.Execute(ctx, &calls[0])}
}

type changes = quorate.Changes[string, string]

// apply applies changes to a copy of the table.
func apply(rows map[string]string, c changes) {
	if c.Reset {
		clear(rows)
	}
	for _, row := range c.Rows {
		if delete(rows, row.Key); row.Row != nil {
			rows[row.Key] = *row.Row
		}
	}
}

// watch runs a watch until the test ends or stop is called. Its channel has no buffer.
func watch(t *testing.T, on quorate.Executor, after uint64, bounds ...quorate.Bound[string]) (all <-chan changes, stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	out := make(chan changes)
	var running sync.WaitGroup
	running.Go(func() {
		for c, err := range table.Watch(ctx, on, after, bounds...) {
			if err != nil && ctx.Err() == nil {
				t.Error(err)
			}
			select {
			case out <- c:
			case <-ctx.Done():
				return
			}
		}
	})
	return out, func() { cancel(); running.Wait() }
}
