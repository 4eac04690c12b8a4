package cadence_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/base/cadence"
)

func TestAfter_SharesItsBeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const period = 250 * time.Millisecond
		start := time.Now()
		for work := time.Duration(0); work < 2*period; work += 7 * time.Millisecond {
			time.Sleep(work)
			began := time.Now()
			<-cadence.After(period)
			if waited := time.Since(began); time.Since(start)%period != 0 || waited < period/16 || waited > period*17/16 {
				t.Errorf("after %v of work, it waits %v until %v", work, waited, time.Since(start))
			}
		}
	})
}
