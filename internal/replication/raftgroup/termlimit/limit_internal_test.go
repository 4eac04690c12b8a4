package termlimit

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/test/seeds"
)

func TestLimit_FirstMessage(t *testing.T) {
	lastHistory := uint64(time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC).Unix())
	for _, tt := range []struct {
		own, term uint64
		want      bool
	}{
		{7, 3, true},
		{7, lastHistory, true},
		{7, math.MaxUint32, false},
		{7, 7 + 1<<32, false},
		{7, math.MaxUint64, false},
		{0, snapshots.TermMax, true},
		{0, snapshots.TermMax + 1, false},
		{1 << 40, 1<<40 + termStep, true},
		{1 << 40, 1<<40 + termStep + 1, false},
		{math.MaxUint64 - 1, math.MaxUint64, true},
	} {
		if got := new(Limit).Admits(tt.own, tt.term); got != tt.want {
			t.Errorf("a node in term %d admits term %d: %v", tt.own, tt.term, got)
		}
	}
}

func TestLimit_RisesOnlyWhileRefusing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limit
		check := func(own, beyondStep uint64, want bool) {
			t.Helper()
			if got := l.Admits(own, own+termStep+beyondStep); got != want {
				t.Errorf("%d terms beyond a step are admitted: %v", beyondStep, got)
			}
		}
		const own = 1 << 32
		check(own, 1, false)
		for range 1000 { // less than timePerTerm apart
			time.Sleep(100 * time.Microsecond)
			check(own, 101, false)
		}
		check(own, 100, true)
		time.Sleep(1000 * time.Hour)
		check(own, 60_101, false)
		check(own, 60_100, true)
		check(own+1, 1, false)
	})
}

// Whatever damaged terms a member has adopted, one that was away follows it, and a history can begin after it.
func TestLimit_NoMemberIsLeftBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := seeds.Random(t)
		for range 1000 {
			const messages = 10
			away := r.Uint64N(plausibleTermMax) >> r.IntN(33)
			ahead := away + 1
			for range messages {
				near := []uint64{ahead, ahead ^ 1<<r.IntN(64), plausibleTermMax, snapshots.TermMax - termStep}[r.IntN(4)]
				if term := near + r.Uint64N(2*termStep); new(Limit).Admits(ahead, term) {
					ahead = max(ahead, term) + 1 // an election follows
				}
			}
			if ahead > snapshots.TermMax-1<<20 {
				t.Fatalf("no history can begin after the term %#x", ahead)
			}
			var l Limit
			for seconds := 0; !l.Admits(away, ahead); seconds++ {
				if seconds > messages {
					t.Fatalf("a node in term %d still refuses term %d", away, ahead)
				}
				time.Sleep(time.Second)
			}
		}
	})
}

func TestLimit_NeverAdmitsATermThatPreventsRestores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limit
		for minutes := range 7 * 24 * 60 {
			if l.Admits(7, 7+1<<32) || l.Admits(7, snapshots.TermMax-1<<20) {
				t.Fatalf("the term is admitted after %d minutes", minutes)
			}
			time.Sleep(time.Minute)
		}
	})
}
