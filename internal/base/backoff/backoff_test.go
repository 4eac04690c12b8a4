package backoff_test

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
)

func TestSchedule_Doubles(t *testing.T) {
	s := backoff.Schedule{Min: 10, Max: 200}
	for failures, want := range map[int]time.Duration{-1: 10, 0: 10, 1: 10, 2: 20, 5: 160, 6: 200, 64: 200, math.MaxInt: 200} {
		if got := s.After(failures); got != want {
			t.Errorf("After(%d) = %d, want %d", failures, got, want)
		}
	}
}

func TestSchedule_JitterCoversThePause(t *testing.T) {
	s := backoff.Schedule{Min: time.Millisecond, Max: time.Second}
	for failures := 1; failures < 30; failures++ {
		bound := s.After(failures)
		least, most := bound, time.Duration(0)
		for range 1000 {
			pause := s.Jittered(failures)
			least, most = min(least, pause), max(most, pause)
		}
		if least <= 0 || least > bound/4 || most < bound*3/4 || most > bound {
			t.Errorf("after %d failures the pauses range from %v to %v, want about 0 to %v", failures, least, most, bound)
		}
	}
}

func TestSleep_EndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if !backoff.Sleep(ctx, time.Second) || time.Since(began) != time.Second {
			t.Errorf("a sleep of 1s was interrupted, or took %v", time.Since(began))
		}
		if backoff.Sleep(ctx, time.Hour) || time.Since(began) != time.Minute {
			t.Errorf("a sleep outlasted its context: %v", time.Since(began))
		}
	})
}
