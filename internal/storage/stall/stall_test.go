package stall_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/storage/stall"
)

func TestWatchdog_OnlyAnOperationWithoutProgressHangs(t *testing.T) {
	const limit = stall.HangTimeouts * stall.ChecksPerTimeout
	for name, advances := range map[string]uint64{"an append that hangs": 0, "an append that fills segments": 1} {
		var w stall.Watchdog
		check := func(lastEntry uint64) bool {
			w.Check(time.Second, 0, lastEntry, slog.New(slog.DiscardHandler))
			return w.Err() != nil
		}
		long := w.Appending.Begin()
		for checks := range uint64(2 * limit) {
			w.Appending.Begin().End() // quick operations do not hide it
			if got, want := check(checks*advances), advances == 0 && checks >= limit; got != want {
				t.Fatalf("%s: after %d intervals the disk hangs: %v, want %v", name, checks, got, want)
			}
		}
		long.End()
		if check(0) {
			t.Errorf("%s: the disk still hangs after its end", name)
		}
	}
}
