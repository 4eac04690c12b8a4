package admission_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/internal/test/seeds"
)

// runSlow runs the first call of an entry for some time, unless it is refused.
func (l *leader) runSlow(took time.Duration, calls ...quorate.Call) error {
	e := l.Begin(calls, l.users, l.term, l.now)
	if err := e.Admit(&calls[0]); err != nil {
		return err
	}
	e.ChargeSlow(&calls[0], took, false)
	l.pass(took)
	return nil
}

func TestAdmit_IdleSession_DoesNotCompete(t *testing.T) {
	l := newLeader(admission.Config{})
	for i := range 1000 {
		calls := []quorate.Call{from("loader")}
		if i%30 == 0 {
			calls = append(calls, by(t, "idle", renewal(1)))
		}
		if err := l.runSlow(100*time.Millisecond, calls...); err != nil {
			t.Fatalf("batch %d: %v", i, err)
		}
	}
}

func TestAdmit_BacklogOfSlowCalls_LetsARenewalPass(t *testing.T) {
	l := newLeader(admission.Config{})
	for began := l.now; l.runSlow(100*time.Millisecond, from("greedy"), by(t, "idle", renewal(1)), from("greedy")) == nil; {
		if l.now > began.Add(time.Second) {
			t.Fatal("the renewal has waited for a second")
		}
	}
}

// However long its calls take, a caller is refused for 3 s at most, and the others get most of the time.
func TestAdmit_SlowCaller_IsPausedButNotForLong(t *testing.T) {
	r := seeds.Random(t)
	for _, longest := range []time.Duration{10 * time.Millisecond, 100 * time.Millisecond, time.Second} {
		l := newLeader(admission.Config{})
		var used, refused time.Duration
		const length, step = 2 * time.Minute, 50 * time.Millisecond
		for end := l.now.Add(length); l.now < end; {
			l.begin(from("polite"))
			took := 1 + time.Duration(r.Int64N(int64(longest)))
			err := l.runSlow(took, from("greedy"))
			if err == nil {
				used += took
				refused = 0
				continue
			}
			if !isOverloaded(err) || refused > 3*time.Second {
				t.Fatalf("after a refusal of %v: %v", refused, err)
			}
			refused += step
			l.pass(step)
		}
		if used < length/10 || used > length/3 {
			t.Errorf("calls of up to %v have taken %v of %v", longest, used, length)
		}
	}
}
