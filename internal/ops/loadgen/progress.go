package loadgen

import (
	"fmt"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/text/progress"
)

// progressInterval is how often the progress line changes.
const progressInterval = 500 * time.Millisecond

// showProgress shows one line about the run, which hide removes.
func (r *run) showProgress() (hide func()) {
	if r.Progress == nil {
		return func() {}
	}
	line := progress.Line{Terminal: r.Progress}
	show := func(format string, args ...any) { line.Show(fmt.Sprintf(format, args...)) }
	done := make(chan struct{})
	var showing sync.WaitGroup
	showing.Go(func() {
		ticker := time.NewTicker(progressInterval)
		defer ticker.Stop()
		since, answered := r.from, int64(0)
		for {
			select {
			case <-done:
				line.Clear()
				return
			case now := <-ticker.C:
				left := max(r.end.Sub(now), 0).Round(time.Second)
				if !now.After(r.from) {
					show("warming up, %v left", left)
					continue
				}
				all := r.total()
				rate := float64(all.Answered-answered) / now.Sub(since).Seconds()
				show("%s/s  p99 %s  errors %d  %v left", grouped(int64(rate)), milliseconds(all.latency("p99")), all.failures(), left)
				since, answered = now, all.Answered
			}
		}
	})
	return func() {
		close(done)
		showing.Wait()
	}
}
