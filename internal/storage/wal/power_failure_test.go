package wal_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/memdisk"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// lossesPerOperation is the number of random power failures after each operation of a history, in
// addition to the worst one and none.
const lossesPerOperation = 4

// history is a sequence of steps on a disk that records its operations.
type history struct {
	disk    *memdisk.Disk
	moments []moment
}

// moment holds the allowed states of the log from an operation on.
type moment struct {
	operations int
	allowed    []state
}

func (h *history) allow(allowed ...state) {
	h.moments = append(h.moments, moment{h.disk.Len(), allowed})
}

// allowed returns the possible states of the log after the first n operations.
func (h *history) allowed(n int) []state {
	var last []state
	for _, m := range h.moments {
		if m.operations <= n {
			last = m.allowed
		}
	}
	return last
}

// do makes steps in one session, each valid after the one before.
func (h *history) do(t *testing.T, model state, steps func(state) step, count int) state {
	t.Helper()
	l := mustOpen(t, small(h.disk))
	for range count {
		s := steps(model)
		h.allow(s.outcomes...)
		must(t, s.call(l))
		model = s.outcomes[len(s.outcomes)-1]
		h.allow(model)
	}
	mustClose(t, l)
	return model
}

// mustHoldEverywhere crashes after each operation in turn, with several kinds of power failure, and
// checks that the log recovers.
func (h *history) mustHoldEverywhere(t *testing.T, seed uint64) (images int) {
	t.Helper()
	for n := 0; n <= h.disk.Len(); n += testkit.Size(5, 1) {
		rng := rand.New(rand.NewPCG(seed, uint64(n)))
		losses := []memdisk.Loss{memdisk.Worst(), memdisk.None()}
		for range lossesPerOperation {
			losses = append(losses, memdisk.Sectors(rng), memdisk.Files(rng))
		}
		for i, loss := range losses {
			h.mustHoldAfter(t, n, loss, fmt.Sprintf("seed %d, %d operations, loss %d", seed, n, i))
			images++
		}
	}
	return images
}

// mustHoldAfter opens the log after a loss, appends to it, and opens it again.
func (h *history) mustHoldAfter(t *testing.T, n int, loss memdisk.Loss, what string) {
	t.Helper()
	fs, err := h.disk.After(n, loss)
	must(t, err)
	l, err := wal.Open(small(fs))
	if err != nil {
		t.Fatalf("%s: Open: %v", what, err)
	}
	now := among(t, mustRead(t, l), h.allowed(n), what)
	next := entry(now.last()+1, 99, 700)
	mustAppend(t, l, next)
	mustClose(t, l)
	mustHold(t, fs, append(now.entries[:len(now.entries):len(now.entries)], next)...)
}

// conflict returns the steps of a follower whose tail came from a deposed leader: the tail is
// truncated and written again, several times and across the end of a segment.
func conflict() func(state) step {
	var script []func(state) step
	put := func(term uint64, size int, count uint64) {
		script = append(script, func(s state) step {
			return appendOf(s, entries(s.last()+1, s.last()+count, term, size))
		})
	}
	back := func(count uint64) {
		script = append(script, func(s state) step { return backStep(s, s.last()-count) })
	}
	front := func(count uint64) {
		script = append(script, func(s state) step { return frontStep(s, s.entries[0].Index+count) })
	}
	vote := func(term uint64) {
		script = append(script, func(s state) step {
			return voteStep(s, wal.Vote{Term: term, VotedTerm: term, Candidate: []byte("n2")})
		})
	}
	put(1, 60, 5)
	put(1, 200, 4)
	back(4)
	vote(2)
	put(2, 200, 4)
	back(2)
	put(3, 900, 5) // into the next segment
	front(3)
	back(6) // truncates past the beginning of that segment
	put(4, 1100, 3)
	vote(4)
	front(4)
	put(4, 30, 1)
	next := 0
	return func(s state) step {
		next++
		return script[next-1](s)
	}
}

func TestLog_TruncateBack_PowerFailureAtAnyOperation(t *testing.T) {
	testkit.Sequential(t)
	for seed := range seeds.From(t, 1) {
		h := &history{disk: memdisk.New()}
		h.allow(state{})
		model := h.do(t, state{}, conflict(), 13)
		h.do(t, model, func(s state) step { return appendOf(s, entries(s.last()+1, s.last()+3, 5, 100)) }, 2)
		t.Logf("seed %d: %d operations, %d images", seed, h.disk.Len(), h.mustHoldEverywhere(t, seed))
	}
}

func TestLog_PowerFailureAtAnyOperation(t *testing.T) {
	testkit.Sequential(t)
	for seed := range seeds.From(t, testkit.Size[uint64](1, 2)) {
		rng := rand.New(rand.NewPCG(seed, 4))
		h := &history{disk: memdisk.New()}
		h.allow(state{})
		var model state
		for range testkit.Size(1, 3) {
			model = h.do(t, model, func(s state) step { return randomStep(rng, s) }, 5)
		}
		t.Logf("seed %d: %d operations, %d images", seed, h.disk.Len(), h.mustHoldEverywhere(t, seed))
	}
}
