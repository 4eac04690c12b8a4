package usercode_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/test/seeds"
)

// superviseSleep supervises one call that sleeps. An observer that takes time delays the next check, as busy processors or a
// pause of the process would.
func superviseSleep(limit, sleep time.Duration, observe usercode.Observer) (took time.Duration, err error) {
	guard := usercode.New(slog.New(slog.DiscardHandler), limit, nil)
	defer guard.Close()
	var run usercode.Run
	began := time.Now()
	err = guard.Supervise(&run, func() {
		run.Enter(&quorate.Call{Name: "SLEEP"})
		time.Sleep(sleep)
		run.Leave()
	}, observe)
	took = time.Since(began)
	time.Sleep(sleep) // an abandoned call must end before its bubble
	return took, err
}

func TestSupervise_LateChecks_DoNotExtendTheLimit(t *testing.T) {
	random := seeds.Random(t)
	for range 100 {
		limit := time.Duration(200+random.IntN(3000)) * time.Millisecond
		delayMax := time.Duration(1+random.IntN(50)) * time.Millisecond
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var uncounted time.Duration
			took, err := superviseSleep(limit, time.Hour, func(_ *quorate.Call, _, total time.Duration) {
				uncounted = time.Since(began) - total
				time.Sleep(time.Duration(random.Int64N(int64(delayMax))))
			})
			wantCode(t, err, quorate.CodeTooSlow)
			if uncounted != 0 {
				t.Errorf("the total time lacks %v", uncounted)
			}
			// The observer also delays the abandonment itself.
			if took < limit || took > limit+limit/100+2*delayMax {
				t.Fatalf("with a limit of %v and checks up to %v late, the call was abandoned after %v", limit, delayMax, took)
			}
		})
	}
}

func TestSupervise_Pause_AbandonsNoCall(t *testing.T) {
	for _, limit := range []time.Duration{10 * time.Millisecond, time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			const pause = time.Hour
			var longest time.Duration
			_, err := superviseSleep(limit, pause+limit/2, func(_ *quorate.Call, elapsed, _ time.Duration) {
				if longest == 0 {
					time.Sleep(pause)
				}
				longest = max(longest, elapsed)
			})
			if err != nil || longest > limit/2+50*time.Millisecond {
				t.Errorf("with a limit of %v, a call that ran for half of it counts as %v, and got %v", limit, longest, err)
			}
		})
	}
}

func TestSupervise_Pause_DoesNotMakeAShortCallSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		guard := usercode.New(slog.New(slog.DiscardHandler), time.Second, nil)
		defer guard.Close()
		var run usercode.Run
		var longest time.Duration
		const pause = time.Hour
		err := guard.Supervise(&run, func() {
			// The second call begins before the first check, and has run for 8 ms at the check after the pause.
			for _, sleep := range []time.Duration{2 * time.Millisecond, pause + 9*time.Millisecond} {
				run.Enter(&quorate.Call{Name: "SLEEP"})
				time.Sleep(sleep)
				run.Leave()
			}
		}, func(_ *quorate.Call, elapsed, _ time.Duration) {
			longest = max(longest, elapsed)
			if elapsed == 0 {
				time.Sleep(pause)
			}
		})
		if err != nil || longest != 5*time.Millisecond {
			t.Errorf("the call counts as %v instead of one check's 5ms, and got %v", longest, err)
		}
	})
}
