package replica

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/batch"
)

func TestSlowLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		s := slowLog{log: slog.New(slog.NewTextHandler(&log, nil))}
		calls := []quorate.Call{{Name: "PUT"}}
		ago := func(ms time.Duration) time.Time { return time.Now().Add(-ms * time.Millisecond) }
		s.commands(calls, 99*time.Millisecond, batch.Timing{})
		s.commands(calls, 100*time.Millisecond, batch.Timing{Began: ago(70), Submitted: ago(50)})
		for range 7 {
			s.queries(calls, time.Second, time.Second) // too soon after the first line
		}
		s.queries(nil, time.Second, time.Second) // another node may send none
		time.Sleep(slowInterval)
		s.commands(calls, 400*time.Millisecond, batch.Timing{Began: ago(320), Submitted: ago(300)})
		time.Sleep(slowInterval)
		s.commands(calls, 400*time.Millisecond, batch.Timing{Began: ago(320)})
		time.Sleep(slowInterval)
		s.commands(calls, 400*time.Millisecond, batch.Timing{})
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		for i, want := range []string{
			"operation=PUT calls=1 ms=100 waiting_ms=30 executing_ms=20 replicating_ms=50 more_slow_calls=0",
			"operation=PUT calls=1 ms=400 waiting_ms=80 executing_ms=20 replicating_ms=300 more_slow_calls=7",
			"ms=400 waiting_ms=80 executing_ms=320 replicating_ms=0 more_slow_calls=0",
			"ms=400 waiting_ms=400 executing_ms=0 replicating_ms=0 more_slow_calls=0",
		} {
			if len(lines) != 4 || !strings.HasSuffix(lines[i], want) {
				t.Fatalf("the log is\n%s\nwant line %d with %s", log.String(), i, want)
			}
		}
	})
}
