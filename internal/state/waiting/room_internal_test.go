package waiting

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/seeds"
)

// taker is a waiter of the model. It takes one item of a pile, from a log time on, and may move it to another pile.
type taker struct {
	*Waiter
	number, from, to int
	notBefore        logtime.Time
	waited           time.Duration
	over, gone       bool
}

// model has the items of three piles, and takers who have no reply yet.
type model struct {
	items  [3]int
	now    logtime.Time
	takers []*taker
}

func (m *model) canTake(w *taker) bool { return m.items[w.from] > 0 && m.now >= w.notBefore }

func (m *model) take(w *taker) {
	m.items[w.from]--
	if w.to > w.from {
		m.items[w.to]++
	}
}

// poll answers takers without a room: it tries all of them, the oldest first, and begins again after each write.
func (m model) poll() (answers []string) {
	left := slices.Clone(m.takers)
	slices.SortStableFunc(left, func(a, b *taker) int { return cmp.Compare(b.waited, a.waited) })
	for {
		at := slices.IndexFunc(left, func(w *taker) bool { return !w.gone && (w.over || m.canTake(w)) })
		if at < 0 {
			return answers
		}
		w := left[at]
		left = slices.Delete(left, at, at+1)
		answers = append(answers, fmt.Sprint(w.number, m.canTake(w)))
		if m.canTake(w) {
			m.take(w)
		}
	}
}

func keyOf(pile int) []byte { return []byte{byte('a' + pile)} }

// runEntry answers the takers that a room offers, as package statemachine does.
func (m *model) runEntry(r *Room) (answers []string, runs int) {
	for next, last := r.Next(); next != nil; next, last = r.Next() {
		runs++
		w := m.takers[slices.IndexFunc(m.takers, func(w *taker) bool { return w.Waiter == next })]
		if !last && !m.canTake(w) {
			run := Run{Reads: []Range{{Start: string(keyOf(w.from)), End: string(keyOf(w.from + 1))}}}
			if m.now < w.notBefore {
				run.WakeAt = w.notBefore
			}
			r.Block(next, run)
			continue
		}
		answers = append(answers, fmt.Sprint(w.number, m.canTake(w)))
		r.Answer(next, quorate.Reply{})
		if m.canTake(w) {
			m.take(w)
			r.Wake(slices.Values([][]byte{keyOf(w.from), keyOf(w.to)}))
		}
	}
	r.End()
	return answers, runs
}

// changeTakers lets a taker join, leave or reach the end of its wait.
func (m *model) changeTakers(t *testing.T, r *Room, random *rand.Rand, number int) {
	if random.IntN(3) > 0 || len(m.takers) == 0 {
		w := &taker{number: number, from: random.IntN(3), to: random.IntN(3), waited: time.Duration(random.IntN(4))}
		if random.IntN(4) == 0 {
			w.notBefore = m.now/10*10 + 15
		}
		call := quorate.Call{Name: "TAKE", ID: quorate.CallID(fmt.Sprint(number))}
		bridge.Raw(&call).Args = [][]byte{fmt.Append(nil, w.from, w.to, w.notBefore)}
		var err error
		w.Waiter, err = r.Join(call, w.waited, 0, func() error { return map[bool]error{true: errLeft}[w.gone] })
		if err != nil {
			t.Fatal(err)
		}
		m.takers = append(m.takers, w)
		return
	}
	switch w := m.takers[random.IntN(len(m.takers))]; random.IntN(3) {
	case 0:
		w.over = true
		r.EndWait(w.Waiter)
	case 1:
		w.gone = true
	default:
		w.gone = true
		r.Withdraw(w.Waiter, errLeft)
	}
}

// The room gives the answers that polling would give, in the same order, and runs nobody without a reason.
func TestRoom_Model(t *testing.T) {
	for seed := range seeds.From(t, 20) {
		synctest.Test(t, func(t *testing.T) { // the time of Join stands still
			random, r, m := rand.New(rand.NewPCG(seed, 0)), NewRoom(nil), &model{now: 1}
			for step := range 300 {
				for i := range random.IntN(4) {
					m.changeTakers(t, r, random, 10*step+i)
				}
				m.now++
				if due := r.Due(); len(m.poll()) > 0 && (due == 0 || due > m.now) {
					t.Fatalf("seed %d, step %d: an entry would answer %q at %d, and is due at %d", seed, step, m.poll(), m.now, due)
				}
				pile, continues := random.IntN(3), random.IntN(10) > 0
				m.items[pile] += random.IntN(3)
				r.Begin(m.now, continues)
				if continues {
					r.Wake(slices.Values([][]byte{keyOf(pile)}))
				}
				want := m.poll()
				if got, _ := m.runEntry(r); !slices.Equal(got, want) {
					t.Fatalf("seed %d, step %d: the answers are %q, want %q", seed, step, got, want)
				}
				m.takers = slices.DeleteFunc(m.takers, func(w *taker) bool { return len(w.reply) > 0 })
				r.Begin(m.now, true)
				r.Wake(slices.Values([][]byte{keyOf(-1), keyOf(3)}))
				if _, runs := m.runEntry(r); runs > 0 || r.Count() != len(m.takers) {
					t.Fatalf("seed %d, step %d: unrelated writes cause %d runs; %d of %d waiters are counted", seed, step, runs, r.Count(), len(m.takers))
				}
			}
			for _, w := range m.takers {
				r.Withdraw(w.Waiter, errLeft)
			}
			mustBeEmpty(t, r)
		})
	}
}

func TestRoom_Pause(t *testing.T) {
	r := NewRoom([]quorate.Call{{Name: "trigger"}})
	written := slices.Values([][]byte{[]byte("b")})
	r.Begin(1, false)
	w, _ := r.Next()
	r.Block(w, readsOf(1))
	r.Wake(written)
	r.Pause(w, 10, 20)
	r.Begin(9, true)
	r.Wake(written)
	if r.IsReady(w) || r.Due() != 20 {
		t.Errorf("during the pause: ready %t, and an entry is due at %d", r.IsReady(w), r.Due())
	}
	r.Begin(10, true)
	if next, _ := r.Next(); next != w || r.Due() != 0 {
		t.Errorf("after the pause: %v runs, and an entry is due at %d", next, r.Due())
	}
}
