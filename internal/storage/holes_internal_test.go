package storage

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// pipeline runs commands in batches, as a leader does, and counts the steps of their scans.
type pipeline struct {
	t       testing.TB
	options Options
	store   *Store
	batch   *Batch
	// finished holds the batches that are not committed yet, the oldest first; there are at most window of them.
	finished []*Batch
	window   int
	revision uint64
	steps    int64
}

func newPipeline(t testing.TB, o Options, window int) *pipeline {
	o.Log = slog.New(slog.DiscardHandler)
	p := &pipeline{t: t, options: o, window: window}
	p.open()
	t.Cleanup(func() { p.must(p.store.Close()) })
	return p
}

func inMemory(memtableBytes int) Options {
	return Options{FS: vfs.NewMem(), Dir: "data", MemtableBytes: memtableBytes}
}

func (p *pipeline) must(err error) {
	if err != nil {
		p.t.Helper()
		p.t.Fatal(err)
	}
}

func (p *pipeline) open() {
	var err error
	p.store, err = Open(p.options)
	p.must(err)
	p.revision = p.store.Meta().Revision
	p.begin()
}

func (p *pipeline) begin() {
	var earlier []Unmerged
	for _, b := range p.finished {
		earlier = append(earlier, b.Share())
	}
	p.batch = p.store.View().BeginAfter(earlier, Meta{Revision: p.revision})
}

// finish ends the batch and begins the next one. It commits all but so many of the finished ones.
func (p *pipeline) finish(left int) {
	p.batch.Accept()
	p.revision++
	p.finished = append(p.finished, p.batch)
	for len(p.finished) > left {
		b := p.finished[0]
		p.finished = p.finished[1:]
		p.must(b.Commit(Meta{Index: b.revision + 1, Revision: b.revision + 1}))
		b.view.Release()
	}
	p.begin()
}

func (p *pipeline) flush() {
	p.finish(0)
	p.must(p.store.Flush())
	p.finish(0)
}

func (p *pipeline) restart() {
	p.flush()
	p.must(p.store.Close())
	p.open()
}

func rowKey(queue, n int) []byte { return fmt.Appendf(nil, "%03d/%08d", queue, n) }

func (p *pipeline) put(queue, n int) { p.batch.Set(Data, rowKey(queue, n), []byte("value")) }

// first returns the first key from start to end in a direction, or nil.
func (p *pipeline) first(start, end []byte, d direction) []byte {
	scan := p.batch.scan(Data, start, end, d)
	defer scan.Close()
	key, _, _ := scan.Next()
	p.steps += scan.steps + scan.before.view.iter.steps
	return key
}

// take deletes the first key of a queue, which must be the n-th.
func (p *pipeline) take(queue, n int, d direction) {
	key := p.first(rowKey(queue, 0), rowKey(queue+1, 0), d)
	if !bytes.Equal(key, rowKey(queue, n)) {
		p.t.Fatalf("the first key is %q, want %q", key, rowKey(queue, n))
	}
	p.batch.Delete(Data, key)
}

// Each pattern makes the i-th of n calls, each with one scan for one key. mirror reverses the numbers of the rows for
// descending scans.
var deletePatterns = []struct {
	name string
	fill func(p *pipeline, n int, mirror func(int) int)
	call func(p *pipeline, i, n int, mirror func(int) int, d direction)
}{
	{"a queue is drained", fillRows, func(p *pipeline, i, _ int, mirror func(int) int, d direction) { p.take(0, mirror(i), d) }},
	{"a queue is mostly empty", nil, func(p *pipeline, i, _ int, mirror func(int) int, d direction) {
		p.put(0, mirror(i))
		p.take(0, mirror(i), d)
	}},
	{"four queues", nil, func(p *pipeline, i, _ int, mirror func(int) int, d direction) {
		p.put(i%4, mirror(i+4))
		if i >= 4 {
			p.take(i%4, mirror(i), d)
		}
	}},
	{"a stack, or new rows before the deleted ones", func(p *pipeline, n int, mirror func(int) int) { p.put(0, mirror(n+1)) },
		func(p *pipeline, i, n int, mirror func(int) int, d direction) {
			p.put(0, mirror(n-i))
			p.first(rowKey(0, 0), rowKey(1, 0), d)
			p.batch.Delete(Data, rowKey(0, mirror(n-i)))
			p.first(rowKey(0, 0), rowKey(1, 0), d)
		}},
	{"new rows among the deleted ones", fillRows, func(p *pipeline, i, _ int, mirror func(int) int, d direction) {
		p.take(0, mirror(i), d)
		again := mirror(i * 7919 % (i + 1) * (i % 3) / 2)
		p.put(0, again)
		p.take(0, again, d)
	}},
	{"deletes in the middle", fillRows, func(p *pipeline, i, _ int, mirror func(int) int, d direction) {
		p.batch.Delete(Data, rowKey(0, mirror(i+1)))
		scan := p.batch.scan(Data, nil, nil, d)
		defer scan.Close()
		scan.Next()
		scan.Next()
		p.steps += scan.steps + scan.before.view.iter.steps
	}},
	{"all rows were deleted, and scans begin anywhere", func(p *pipeline, n int, mirror func(int) int) {
		fillRows(p, n, mirror)
		p.flush()
		for i := range n {
			p.batch.Delete(Data, rowKey(0, mirror(i)))
		}
	}, func(p *pipeline, i, n int, mirror func(int) int, d direction) {
		if from := rowKey(0, mirror(i*7919%n)); d == ascending {
			p.first(from, nil, d)
		} else {
			p.first(nil, from, d)
		}
	}},
	{"a new row waits before rows that no scan has seen deleted", func(p *pipeline, n int, mirror func(int) int) {
		fillRows(p, n, mirror)
		p.flush()
		for i := range n {
			p.batch.Delete(Data, rowKey(0, mirror(i)))
		}
		p.finish(0)
		p.must(p.store.flushUpTo(p.store.current.Load().sequence)) // only to Pebble's memtable: a compaction would remove the deletions
		p.finish(0)
		p.put(0, mirror(0))
	}, func(p *pipeline, _, _ int, _ func(int) int, d direction) { p.first(nil, nil, d) }},
}

func fillRows(p *pipeline, n int, mirror func(int) int) {
	for i := range n {
		p.put(0, mirror(i))
	}
}

func TestScan_AfterDeletes_CostsWhatItReturns(t *testing.T) {
	// A scan that passed every deleted key would take calls/2 steps on average, or calls/8 with four queues.
	const calls, stepsPerCallMax = 800, 60
	layers := []struct {
		name   string
		window int
		// between is called between calls.
		between func(p *pipeline, i int)
	}{
		{"in Pebble, with restarts", 0, func(p *pipeline, i int) {
			switch {
			case i%400 == 0:
				p.restart()
			case i%100 == 0:
				p.flush()
			case i%3 == 0:
				p.finish(0)
			}
		}},
		{"in one batch", 0, func(*pipeline, int) {}},
		{"in unmerged batches", 3, func(p *pipeline, i int) {
			if i%200 == 0 {
				p.finish(p.window)
			}
		}},
		{"in the memtable", 0, func(p *pipeline, _ int) { p.finish(0) }},
	}
	for i, pattern := range deletePatterns {
		for j, layer := range layers {
			for _, d := range []direction{ascending, descending} {
				if testkit.Size(true, false) && (j != i%len(layers) || d != (i%2 == 1)) {
					continue
				}
				t.Run(fmt.Sprintf("%s/%s/descending=%v", pattern.name, layer.name, d), func(t *testing.T) {
					mirror := func(n int) int {
						if d == descending {
							return 2*calls - n
						}
						return n
					}
					p := newPipeline(t, inMemory(0), layer.window)
					if pattern.fill != nil {
						pattern.fill(p, calls, mirror)
					}
					for call := range calls {
						layer.between(p, call)
						pattern.call(p, call, calls, mirror, d)
					}
					if perCall := p.steps / calls; perCall > stepsPerCallMax {
						t.Errorf("a call takes %d steps, want at most %d", perCall, stepsPerCallMax)
					}
				})
			}
		}
	}
}

// keysModel is the keys of the Data space.
type keysModel map[string]string

// check compares a scan with the model, up to a random length.
func (m keysModel) check(t *testing.T, rng *rand.Rand, who string, scan func(start, end []byte, d direction) (next func() ([]byte, []byte, bool), close func())) {
	t.Helper()
	var start, end []byte
	if rng.IntN(2) == 0 {
		start = modelKey(rng.IntN(modelKeys))
	}
	if rng.IntN(2) == 0 {
		end = modelKey(rng.IntN(modelKeys))
	}
	var want []string
	for key := range m {
		if key >= string(start) && (end == nil || key < string(end)) {
			want = append(want, key)
		}
	}
	slices.Sort(want)
	d := direction(rng.IntN(2) == 0)
	if d == descending {
		slices.Reverse(want)
	}
	next, closeScan := scan(start, end, d)
	defer closeScan()
	for i := range 1 + rng.IntN(2)*rng.IntN(len(want)+2) {
		key, value, ok := next()
		if ok != (i < len(want)) || ok && (string(key) != want[i] || string(value) != m[want[i]]) {
			t.Fatalf("%s from %q to %q, descending=%v: key %d is %q (%v), want %q", who, start, end, d, i, key, ok, want[min(i, len(want)):])
		}
		clear(key) // it belongs to the caller
	}
}

const modelKeys = 200

// modelKey returns keys in ascending order. The first is empty, and every second one is the successor of the one before.
func modelKey(n int) []byte {
	key := []byte{}
	if n >= 2 {
		key = []byte{byte(n / 2)}
	}
	return append(key, make([]byte, n%2)...)
}

// Long runs of keys are deleted and a few are set, in batches with savepoints, while old views stay in use.
func TestScan_WithHoles_AgreesWithAModel(t *testing.T) {
	for seed := range seeds.From(t, testkit.Size[uint64](2, 6)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { checkHoles(t, seed) })
	}
}

func checkHoles(t *testing.T, seed uint64) {
	type oldView struct {
		*View
		keys keysModel
	}
	rng := rand.New(rand.NewPCG(seed, 0))
	p := newPipeline(t, inMemory([]int{100 << 10, 0}[seed%2]), int(seed%3))
	keys, byRevision := keysModel{}, map[uint64]keysModel{0: {}}
	var views []oldView
	set := func(n int) {
		value := fmt.Sprint(rng.Uint32())
		if rng.IntN(100) == 0 {
			value += string(make([]byte, 8<<10<<rng.IntN(5))) // a chunk of its own in the memtable
		}
		p.batch.Set(Data, modelKey(n), []byte(value))
		keys[string(modelKey(n))] = value
	}
	write := func() {
		from, kind := rng.IntN(modelKeys), rng.IntN(8)
		for n := from; n < min(from+60, modelKeys) && kind < 4; n++ {
			if kind == 0 {
				set(n)
			} else {
				p.batch.Delete(Data, modelKey(n))
				delete(keys, string(modelKey(n)))
			}
		}
		if kind >= 4 {
			set(from)
		}
	}
	checkBatch := func() {
		keys.check(t, rng, "the batch", func(start, end []byte, d direction) (func() ([]byte, []byte, bool), func()) {
			scan := p.batch.scan(Data, start, end, d)
			return scan.Next, scan.Close
		})
	}
	finish := func(left int) {
		p.finish(left)
		byRevision[p.revision] = maps.Clone(keys)
	}
	withHoles := [2]int{}
	for range 500 {
		switch n := rng.IntN(40); {
		case n < 10:
			write()
		case n < 18:
			checkBatch()
		case n < 20:
			before, restore := maps.Clone(keys), p.batch.Savepoint()
			write()
			checkBatch()
			restore()
			keys = before
		case n < 22:
			// This scan misses the key that is set while it runs, and one that is closed misses the rest.
			scan := p.batch.scan(Data, nil, nil, n == 20)
			scan.Next()
			if rng.IntN(3) == 0 {
				scan.Close()
			} else {
				set(rng.IntN(modelKeys))
			}
			for range scan.All() {
			}
		case n < 26:
			finish(p.window)
		case n < 27:
			finish(0)
			p.must(p.store.Flush())
		case n < 30:
			view := p.store.View()
			views = append(views, oldView{view, byRevision[view.Meta().Revision]})
			if len(views) > 3 {
				views[0].Release()
				views = views[1:]
			}
		case len(views) > 0:
			view := views[rng.IntN(len(views))]
			view.keys.check(t, rng, "a view", func(start, end []byte, d direction) (func() ([]byte, []byte, bool), func()) {
				scan := view.scan(Data, start, end, d)
				return func() ([]byte, []byte, bool) {
					one, ok := scan.next()
					return one.key, one.value, ok
				}, scan.close
			})
		}
		if p.batch.holes != nil {
			withHoles[0]++
		}
		if p.store.current.Load().holes != nil {
			withHoles[1]++
		}
	}
	if withHoles[0] == 0 || withHoles[1] == 0 {
		t.Errorf("the batch and the store had holes in %v steps, so this test proves nothing", withHoles)
	}
}

func TestHoles_UnusedOnesAreDropped(t *testing.T) {
	p := newPipeline(t, inMemory(0), 0)
	for i := range 100 {
		p.batch.Delete(Data, rowKey(0, i))
	}
	p.finish(0)
	p.first(nil, rowKey(1, 0), ascending)
	for flushes, known := range []bool{true, true, false} {
		for i := range 60 {
			p.put(1, i)
		}
		p.flush()
		if got := p.store.current.Load().holes != nil; got != known {
			t.Errorf("after %d flushes of 60 writes, a hole of 100 keys is known: %v", flushes+1, got)
		}
	}
}

func TestHoles_OutlastABurstToAnotherQueue(t *testing.T) {
	const served = 200
	p := newPipeline(t, inMemory(0), 0)
	for i := range served {
		p.batch.Delete(Data, rowKey(1, i))
	}
	p.finish(0)
	p.first(rowKey(1, 0), rowKey(2, 0), ascending)
	p.batch.view.addHole(newHole(fullKey(Data, rowKey(0, 0)), fullKey(Data, rowKey(0, 2*splitsMax)), 1<<40, true))
	for i := range splitsMax {
		p.put(0, i)
	}
	p.put(1, served)
	p.put(1, served+1)
	p.finish(0)
	p.steps = 0
	p.take(1, served, ascending)
	p.take(1, served+1, ascending)
	if p.steps >= served {
		t.Errorf("two rows take %d steps, so the %d deleted ones were passed again", p.steps, served)
	}
}

func TestHoles_AreLimited(t *testing.T) {
	var holes []*hole
	for i := range 1100 {
		lower := append(rowKey(0, i), make([]byte, 4<<10)...)
		holes = append(holes, newHole(lower, successor(lower), int64(i%100), true))
	}
	kept := limitHoles(treeOf(holes))
	if kept.bytes() > holeBytesMax*6/10 || kept.find(holes[99].lower) == nil || kept.find(holes[100].lower) != nil {
		t.Errorf("%d bytes of holes are kept, or not those that save most steps", kept.bytes())
	}

	p := newPipeline(t, inMemory(0), 0)
	p.batch.view.addHole(newHole([]byte("d"), []byte("e"), 1<<40, true))
	for i := range splitsMax + 1 {
		p.put(0, i)
	}
	p.finish(0)
	if left := p.batch.view.holeTree().appendTo(nil); len(left) != splitsMax {
		t.Errorf("%d holes are left after %d writes to one", len(left), splitsMax+1)
	}
}
