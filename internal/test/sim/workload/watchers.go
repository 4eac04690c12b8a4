package workload

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// watchers follow the marks through all faults: one as fast as it can, and one that falls behind.
type watchers struct {
	sim     *world.World
	all     []*markWatcher
	stop    context.CancelFunc
	running sync.WaitGroup
}

// markWatcher keeps a copy of the marks. It is the executor of its watch, and changes its node at random.
type markWatcher struct {
	sim    *world.World
	random *rand.Rand
	node   int
	// seen holds every mark that was ever delivered, and sizes the size of the copy at each revision.
	seen     map[int64][]uint64
	sizes    map[uint64]int
	revision atomic.Uint64
}

func startWatchers(w *world.World) *watchers {
	ctx, stop := context.WithCancel(w.Ctx)
	ws := &watchers{sim: w, stop: stop}
	if !w.Plan.Runs("watches") {
		return ws
	}
	for i, pauseMax := range []time.Duration{1, time.Second} {
		m := &markWatcher{sim: w, random: rand.New(rand.NewPCG(w.Plan.Seed, uint64(i))), seen: make(map[int64][]uint64), sizes: make(map[uint64]int)}
		ws.all = append(ws.all, m)
		var on quorate.Executor = m
		if routeOf(w.Plan, i) != routeEmbedded {
			on = w.ProgramFor("watches").Client
		}
		ws.running.Go(func() { m.run(ctx, on, pauseMax) })
	}
	return ws
}

func (m *markWatcher) run(ctx context.Context, on quorate.Executor, pauseMax time.Duration) {
	var marks map[int64][]uint64
	listings := 0
	for changes, err := range service.MarkTable.Watch(ctx, on, 0) {
		if err != nil {
			code := quorate.CodeOf(err)
			limited := code == quorate.CodeOverloaded && m.sim.Plan.Has("rate-limit") // the watch continues
			outlastedLog := code == quorate.CodeTooSlow && listings >= 2              // the watch continues too
			if ctx.Err() == nil && code != quorate.CodeUnavailable && !limited && !outlastedLog {
				m.sim.Fail("watch", "the watch ended: %v", err)
			}
			continue
		}
		if changes.Reset {
			marks = make(map[int64][]uint64)
			listings++
		} else if changes.Revision != 0 {
			listings = 1 // this may be the last page of a listing
		}
		if changes.Revision != 0 && changes.Revision < m.revision.Load() {
			m.sim.Fail("watch", "revision %d follows %d", changes.Revision, m.revision.Load())
		}
		for _, c := range changes.Rows {
			if _, twice := marks[c.Key]; twice || c.Row == nil {
				m.sim.Fail("watch", "the mark of %d came twice, or was deleted: %v", c.Key, c.Row)
				return
			}
			if earlier, ok := m.seen[c.Key]; ok && !slices.Equal(earlier, *c.Row) {
				m.sim.Fail("watch", "the mark of %d was %d, and is %d after a reset", c.Key, earlier, *c.Row)
			}
			marks[c.Key], m.seen[c.Key] = *c.Row, *c.Row
		}
		if changes.Revision != 0 {
			m.sim.ActivateFeature("watches")
			m.sizes[changes.Revision] = len(marks)
			m.revision.Store(changes.Revision)
		}
		world.Sleep(ctx, time.Duration(m.random.Int64N(int64(pauseMax))))
	}
}

// Service implements quorate.Executor.
func (m *markWatcher) Service() *quorate.Service { return service.Newer }

// Execute implements quorate.Executor.
func (m *markWatcher) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	if m.random.IntN(10) == 0 {
		m.node = m.random.IntN(len(m.sim.Machines))
	}
	replies, _, received := m.sim.Execute(ctx, m.node, calls)
	if !received {
		replies = []quorate.Reply{{Err: quorate.Errorf(quorate.CodeUnavailable, "the node is down")}}
	}
	if replies[0].Err != nil {
		replies[0].Err = core.WithoutClosed(replies[0].Err) // the watcher outlives the node
		m.node = (m.node + 1) % len(m.sim.Machines)
	}
	return replies
}

// check waits until the watchers have the last mark, and compares all that they saw with the final state.
func (ws *watchers) check() {
	w := ws.sim
	revisions := slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(w.Effects))...)))
	for _, m := range ws.all {
		for began := w.Now(); w.Ctx.Err() == nil && len(revisions) > 0 && m.revision.Load() < revisions[len(revisions)-1]; w.Sleep(20 * time.Millisecond) {
			if w.Now()-began > time.Minute {
				w.Fail("watch", "a watcher stays at revision %d; the last mark has %d", m.revision.Load(), revisions[len(revisions)-1])
			}
		}
	}
	ws.stop()
	ws.running.Wait()
	if w.Ctx.Err() != nil {
		return
	}
	for _, m := range ws.all {
		for token, mark := range m.seen {
			if !slices.Equal(mark, w.Effects[token]) {
				w.Fail("watch", "a watcher saw the mark %d of %d, which is %d in the final state", mark, token, w.Effects[token])
			}
		}
		for revision, size := range m.sizes {
			if want, _ := slices.BinarySearch(revisions, revision+1); size != want {
				w.Fail("watch", "at revision %d a watcher had %d marks of %d", revision, size, want)
			}
		}
	}
}
