package replica

import (
	"log/slog"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/batch"
)

const (
	// slowMin is how long calls take that are logged.
	slowMin = 100 * time.Millisecond
	// slowInterval is the least time between two lines.
	slowInterval = 500 * time.Millisecond
)

// slowLog logs slow calls, with what took the time. The zero value of its fields is ready, except log.
type slowLog struct {
	log *slog.Logger

	// mu guards the fields below.
	mu   sync.Mutex
	next time.Time // when the next line may be written
	more int       // slow calls since the last line
}

// phases is how long the calls of one log entry were executed and replicated.
type phases struct {
	executing, replicating time.Duration
}

// commands notes that commands took effect, or failed, after a time on the leader. The timing is that of their entry.
func (s *slowLog) commands(calls []quorate.Call, total time.Duration, timing batch.Timing) {
	if total < slowMin || len(calls) == 0 {
		return
	}
	var p phases
	switch {
	case !timing.Submitted.IsZero():
		p = phases{executing: timing.Submitted.Sub(timing.Began), replicating: time.Since(timing.Submitted)}
	case !timing.Began.IsZero():
		p.executing = time.Since(timing.Began)
	}
	s.write(calls, total, p)
}

// queries notes that queries were executed.
func (s *slowLog) queries(calls []quorate.Call, total, executing time.Duration) {
	if total >= slowMin && len(calls) > 0 {
		s.write(calls, total, phases{executing: executing})
	}
}

func (s *slowLog) write(calls []quorate.Call, total time.Duration, p phases) {
	s.mu.Lock()
	now := time.Now()
	if now.Before(s.next) {
		s.more++
		s.mu.Unlock()
		return
	}
	more := s.more
	s.next = now.Add(slowInterval)
	s.more = 0
	s.mu.Unlock()
	ms := func(d time.Duration) int64 { return max(d, 0).Milliseconds() }
	log := s.log
	if trace := core.TraceID(calls[0].TraceParent); trace != "" {
		log = log.With("trace", trace)
	}
	log.Warn("a call was slow", "operation", calls[0].Name, "calls", len(calls), "ms", ms(total),
		"waiting_ms", ms(total-p.executing-p.replicating), "executing_ms", ms(p.executing), "replicating_ms", ms(p.replicating), "more_slow_calls", more)
}
