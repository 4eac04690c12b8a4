package index_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/types/index"
)

// Calls arrive for a minute, each a millisecond after the last has ended.
func TestScanBudget(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		share, lookups int
		needs          time.Duration
		// percent is the part of the time that is spent on scans.
		percent         int
		served, refused bool
	}{
		"small table":  {4, 1, ms / 4, 20, true, false},
		"no share":     {0, 1, 9 * ms, 90, true, false},
		"share":        {4, 3, 30 * ms, 25, true, true},
		"many lookups": {4, 9, 30 * ms, 25, false, true},
		"large table":  {0, 1, time.Second, 1, false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			budget := index.ScanBudget{TimeMax: 100 * ms, Share: c.share}
			scan := func(deadline time.Time) bool {
				time.Sleep(min(c.needs, time.Until(deadline)))
				return time.Now().Before(deadline)
			}
			var total, longest time.Duration
			outcomes := make(map[bool]bool)
			for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(ms) {
				spent, served := time.Duration(0), true
				for range c.lookups {
					served = served && budget.Scan(id, &spent, scan)
				}
				outcomes[served] = true
				total += spent
				longest = max(longest, spent)
			}
			if int(100*total/time.Minute) != c.percent || longest > budget.TimeMax || outcomes[true] != c.served || outcomes[false] != c.refused {
				t.Errorf("%s: scans took %v, up to %v in one call, with the outcomes %v", name, total, longest, outcomes)
			}
		})
	}
}
