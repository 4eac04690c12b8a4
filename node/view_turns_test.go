package node_test

import (
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
)

// Sleeping stands for work here: a view that has its turn sleeps, and so lets the others show whether they wait.
func TestView_Scans_TakeTurns(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newMailRelease(strings.TrimSpace)
		c := startMails(t, r, 1)
		defer c.close()
		n, places := c.nodes[0], int64(max(1, runtime.GOMAXPROCS(0)-1))
		scan := func(body func()) {
			c.must(n.View(t.Context(), func(view *quorate.View) error {
				for id := range r.mails.Range(view) {
					if id > mailCount/2 { // the first rows need no turn
						body()
					}
				}
				return nil
			}))
		}
		var views sync.WaitGroup
		var running, excess atomic.Int64
		for range 10 * places {
			views.Go(func() {
				scan(func() {
					if running.Add(1) > places {
						excess.Add(1)
					}
					time.Sleep(10 * time.Microsecond)
					running.Add(-1)
				})
			})
		}
		if views.Wait(); excess.Load() > 0 {
			t.Errorf("more than %d views have run at a time", places)
		}

		// A view that waits, as for a slow client, does not keep its turn.
		released := make(chan struct{})
		for range places {
			views.Go(func() { scan(func() { <-released }) })
		}
		time.Sleep(time.Millisecond)
		began := time.Now()
		if scan(func() {}); time.Since(began) > 50*time.Millisecond {
			t.Errorf("a scan beside waiting views has taken %v", time.Since(began))
		}
		close(released)
		views.Wait()
	})
}
