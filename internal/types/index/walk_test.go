package index_test

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/types/index"
)

// Writers append twice as many rows between two steps as a first step visits: at the end of the table, or in its middle.
func TestWalker_EndsBesideAppendingWriters(t *testing.T) {
	for prefix, stepsMax := range map[string]int{"z": 4, "a": 20} {
		synctest.Test(t, func(t *testing.T) { // so that no step ends by the clock
			const old = 2500
			state, visits := make(inmem.State), make(map[string]int)
			for i := range old {
				state.Set(fmt.Appendf(nil, "t\x00%c%08d", "am"[i%2], i), nil)
			}
			index.Reconcile(state, []index.ID{id})
			w := index.Walker{Total: old, Visit: func(rowKey, _ []byte) index.Visit { visits[string(rowKey)]++; return index.Visit{} }}
			for steps, next := 1, old; w.Step(state, id).More; steps++ {
				if steps == stepsMax {
					t.Fatalf("with the prefix %s, the fill has not ended after %d steps", prefix, steps)
				}
				for range 2000 {
					rowKey := fmt.Appendf(nil, "t\x00%s%08d", prefix, next)
					next++
					state.Set(rowKey, nil)
					if id.HasFilled(state, rowKey) { // as a total adds the row itself
						visits[string(rowKey)]++
					}
				}
			}
			for key := range state {
				if !strings.HasPrefix(key, index.Prefix) && visits[key] != 1 {
					t.Fatalf("row %q was counted %d times", key, visits[key])
				}
			}
		})
	}
}

// Each row takes a millisecond.
func TestWalker_WithoutCallers_ContinuesUntilOneWaits(t *testing.T) {
	for _, tt := range []struct {
		name                  string
		idle, awaitedAt, want int
		timeMax               time.Duration
	}{
		{"beside callers", 0, 1000, 5, time.Second},
		{"awaited from the start", index.IdleDoublingsMax, 0, 40, time.Second},
		{"awaited later", index.IdleDoublingsMax, 100, 100, time.Second},
		{"never awaited", index.IdleDoublingsMax, 1000, 250, time.Minute},
		{"a short time limit", index.IdleDoublingsMax, 1000, 50, 200 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			state, visits := make(inmem.State), 0
			for i := range 500 {
				state.Set(fmt.Appendf(nil, "t\x00%08d", i), nil)
			}
			w := index.Walker{Idle: tt.idle, TimeMax: tt.timeMax, IsAwaited: func() bool { return visits >= tt.awaitedAt }}
			w.Visit = func(_, _ []byte) index.Visit {
				visits++
				time.Sleep(time.Millisecond)
				return index.Visit{}
			}
			if w.Advance(state, "t\x00", new(index.Position)); visits != tt.want {
				t.Errorf("%s: a step has visited %d rows, want %d", tt.name, visits, tt.want)
			}
		})
	}
}

// released is a leader of release v0.6.0, whose Reconcile and Step it repeats for one index.
type released struct{ leader }

const (
	releasedReady = "\x00ix/r"
	releasedTask  = "\x00ix/t"
	releasedName  = "t\x00x"
)

func (l released) reconcile() {
	for _, key := range slices.Collect(maps.Keys(l.State)) {
		if name, marked := strings.CutPrefix(key, releasedReady); marked && (name != releasedName || l.known == nil) {
			l.Delete([]byte(key))
			l.Set([]byte(releasedTask+name), []byte{byte(index.Dropping), 0})
		}
	}
	key := []byte(releasedTask + releasedName)
	task, found := l.Get(key)
	_, ready := l.Get(id.ReadyKey())
	switch dropping := found && index.Phase(task[0]) == index.Dropping; {
	case l.known == nil && found && !dropping:
		l.Set(key, []byte{byte(index.Dropping), 0})
	case l.known != nil && dropping:
		l.Set(key, []byte{byte(index.Clearing), 0})
	case l.known != nil && !found && !ready:
		l.Set(key, []byte{byte(index.Filling), 0})
	}
}

func (l released) step() {
	taskKey := []byte(releasedTask + releasedName)
	task, found := l.Get(taskKey)
	if !found {
		return
	}
	phase, prefix := index.Phase(task[0]), id.Entries()
	if phase == index.Filling {
		prefix = "t\x00"
	}
	done, size := binary.Uvarint(task[1:])
	last := done + 1000
	for key, value := range l.Scan(append([]byte(prefix), task[1+size:]...), []byte(prefix[:len(prefix)-1]+"\x01")) {
		if phase == index.Filling {
			l.Set(entryOf(key, value), nil)
		} else {
			l.Delete(key)
		}
		if done++; done == last {
			l.Set(taskKey, append(append(binary.AppendUvarint(task[:1:1], done), key[len(prefix):]...), 0))
			return
		}
	}
	l.Delete(taskKey)
	switch phase {
	case index.Clearing:
		l.Set(taskKey, []byte{byte(index.Filling), 0})
	case index.Filling:
		l.Set(id.ReadyKey(), nil)
	}
}

// A leader of release v0.6.0 may restart a fill, append rows without entries, and reach the very position at which this release has
// stopped. The end that this release had stored must then be void.
func TestWalker_TakesTurnsWithThePreviousRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const first = 100_000
		// Each pair is a leader and its number of steps: n for this release, and w and o for v0.6.0 with and without the index.
		scripts := []string{"n1o3w1", "n1w1", "w1n1", "n1w0", "n1o0", "w1n1w3"}
		r := rand.New(rand.NewPCG(1, 2))
		for range 4 {
			script := ""
			for range 5 {
				script += fmt.Sprintf("%c%d", "nnwo"[r.IntN(4)], r.IntN(3))
			}
			scripts = append(scripts, script)
		}
		for _, script := range scripts {
			without := leader{State: make(inmem.State)}
			with, rows := leader{without.State, []index.ID{id}}, 0
			for ; rows < 2100; rows++ {
				without.put(first+rows, 0)
			}
			for turn := range slices.Chunk([]byte(script+"n9"), 2) {
				l, step := with, func() { with.step() }
				if turn[0] == 'o' {
					l = without
				}
				if turn[0] == 'n' {
					index.Reconcile(l, l.known)
				} else {
					released{l}.reconcile()
					step = released{l}.step
				}
				for range turn[1] - '0' {
					step()
				}
				l.put(first+rows, 1)
				rows++
				l.check(t)
			}
			if !with.check(t) {
				t.Errorf("after %s, the index is not ready: %+v", script, index.Tasks(with))
			}
		}
	})
}
