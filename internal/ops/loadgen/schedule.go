package loadgen

import (
	"context"
	"math"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
)

const (
	// sleepMax is the longest wait with the precise sleep of a schedule, which nothing interrupts.
	// Before it a timer is used, which is up to a millisecond late on Linux.
	sleepMax = 2 * time.Millisecond
	// backlogRecordsMax bounds the records of a backlog: 20 ns for each are 20 ms. In a longer
	// backlog, neighbouring calls share one.
	backlogRecordsMax = 1_000_000
)

// schedule says when calls are due, and gives each to the next client that is free. A backlog is a
// number and takes no memory.
type schedule struct {
	// start is when the first call is due, from when measuring begins, and all calls are due
	// before end.
	start, from, end time.Time
	perSecond        float64
	sleep            func(time.Duration)
	// turn holds the number of the next call. The client that has it waits until the call is due
	// and passes it on, so only one client sleeps.
	turn chan int64
}

func newSchedule(start, from, end time.Time, perSecond float64, sleep func(time.Duration)) *schedule {
	s := &schedule{start: start, from: from, end: end, perSecond: perSecond, sleep: sleep, turn: make(chan int64, 1)}
	s.turn <- 0
	return s
}

// due returns when call n is due.
func (s *schedule) due(n int64) time.Time {
	return s.start.Add(time.Duration(float64(n) / s.perSecond * float64(time.Second)))
}

// before returns how many calls are due before t.
func (s *schedule) before(t time.Time) int64 {
	n := max(int64(math.Floor(t.Sub(s.start).Seconds()*s.perSecond))-1, 0)
	for s.due(n).Before(t) { // two or three steps, because of rounding
		n++
	}
	return n
}

// next waits until the next call is due, and returns that time. It returns false when the schedule
// or ctx has ended.
func (s *schedule) next(ctx context.Context) (time.Time, bool) {
	var n int64
	select {
	case n = <-s.turn:
	case <-ctx.Done():
		return time.Time{}, false
	}
	at := s.due(n)
	if at.Before(s.from) && !time.Now().Before(s.from) {
		// Drop the backlog of the warm-up: it would take time from what is measured.
		n = s.before(s.from)
		at = s.due(n)
	}
	if !at.Before(s.end) || !s.wait(ctx, at) {
		s.turn <- n
		return time.Time{}, false
	}
	s.turn <- n + 1
	return at, true
}

// wait waits until t. It returns false if ctx ends first.
func (s *schedule) wait(ctx context.Context, t time.Time) bool {
	if coarse := time.Until(t) - sleepMax; coarse > 0 {
		backoff.Sleep(ctx, coarse)
	}
	if left := time.Until(t); left > 0 && ctx.Err() == nil {
		s.sleep(left)
	}
	return ctx.Err() == nil
}

// recordBacklog counts the calls that were due before end and never sent, with the time that they
// had waited when the run stopped. No client may use the schedule any more.
func (s *schedule) recordBacklog(end, stopped time.Time, pipeline int64, to *recorder) {
	first, last := max(<-s.turn, s.before(s.from)), s.before(end)
	step := (last-first)/backlogRecordsMax + 1
	for n := first; n < last; n += step {
		calls := min(step, last-n) * pipeline
		to.recordWaiting(stopped.Sub(s.due(n)), calls)
		to.Backlog += calls
	}
}
