package replica

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
)

func TestSlowLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		s := slowLog{log: slog.New(slog.NewTextHandler(&log, nil))}
		calls := []quorate.Call{{Name: "PUT"}}
		s.entry(phases{executing: 20 * time.Millisecond, replicating: 50 * time.Millisecond})
		s.commands(t.Context(), calls, 99*time.Millisecond)
		s.commands(t.Context(), calls, 100*time.Millisecond)
		for range 7 {
			s.queries(t.Context(), calls, time.Second, time.Second) // too soon after the first line
		}
		s.queries(t.Context(), nil, time.Second, time.Second) // another node may send none
		time.Sleep(slowInterval)
		s.entry(phases{executing: 20 * time.Millisecond, since: time.Now()})
		time.Sleep(300 * time.Millisecond) // the majority does not answer
		s.commands(t.Context(), calls, 400*time.Millisecond)
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		for i, want := range []string{
			"operation=PUT calls=1 ms=100 waiting_ms=30 executing_ms=20 replicating_ms=50 more_slow_calls=0",
			"operation=PUT calls=1 ms=400 waiting_ms=80 executing_ms=20 replicating_ms=300 more_slow_calls=7",
		} {
			if len(lines) != 2 || !strings.HasSuffix(lines[i], want) {
				t.Fatalf("the log is\n%s\nwant line %d with %s", log.String(), i, want)
			}
		}
	})
}
