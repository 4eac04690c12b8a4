package boottime

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestClock_CountsSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slept := 5 * time.Hour // before the process was started
		now := newClock(func() time.Duration { return slept })
		var looks time.Duration // that passed here
		mustTell := func(want time.Duration) {
			t.Helper()
			time.Sleep(pollInterval)
			looks += pollInterval
			want += looks
			if got := now(); got != want {
				t.Fatalf("the clock tells %v, want %v", got, want)
			}
		}
		mustTell(0)
		time.Sleep(time.Second)
		mustTell(time.Second)
		slept += time.Hour
		mustTell(time.Hour + time.Second)
		slept += jitterMax / 2 // or an inexact reading
		mustTell(time.Hour + time.Second)
		slept -= jitterMax
		mustTell(time.Hour + time.Second)
		slept += 2 * jitterMax
		mustTell(time.Hour + time.Second + 3*jitterMax/2)
	})
}

func TestAsleep_ConstantWhileTheMachineRuns(t *testing.T) {
	before := max(asleep(), asleep(), asleep())
	time.Sleep(20 * time.Millisecond)
	if after := asleep(); after-before > jitterMax {
		t.Errorf("the machine slept for %v, and then for %v", before, after)
	}
}
