package usercode

import (
	"runtime/pprof"
	"time"

	"github.com/quorate/quorate"
)

// Time is counted in checks and not by a clock, so a pause of the whole process abandons no call.
const (
	// timeoutChecks is how often a call is found running before it is abandoned.
	timeoutChecks = 20
	// observedChecks is the same for a Run with an Observer.
	observedChecks = 200
)

// Observer is called at each check with the running call and its time so far. The time is 0, and the call may be nil,
// if the call of the previous check has ended.
type Observer func(call *quorate.Call, elapsed time.Duration)

// Supervise runs work on another goroutine and waits for it. work puts each call between r.Enter and r.Leave. If a call
// exceeds the time limit or exits its goroutine, Supervise logs that and returns the error of the call. work then never
// continues. observe may be nil.
func (g *Guard) Supervise(r *Run, work func(), observe Observer) error {
	s := g.idle.take(g)
	r.supervisor = s
	first := r.entered + 1
	s.jobs <- job{r, work}
	err := s.watch(r, first, observe)
	s.unblockWrites()
	if err == nil {
		g.idle.put(s)
	} else {
		close(s.jobs)
	}
	return err
}

// run runs one job on the goroutine of the supervisor.
func (s *supervisor) run(r *Run, work func()) {
	pprof.SetGoroutineLabels(s.labels)
	defer func() {
		var err error
		if call := r.exit(); call != nil {
			r.Lock()
			r.abandoned.Store(true)
			r.Unlock()
			err = Panicked(call.Name, recover())
			s.guard.Failed(InfoOf(call), err)
		} else if r.Abandoned() {
			_ = recover() // the call has its answer
		}
		s.exited <- err
	}()
	work()
}

// watch checks the calls, from the one with a number on, until the job ends or a call is abandoned.
func (s *supervisor) watch(r *Run, watched int, observe Observer) error {
	g := s.guard
	interval := max(g.limit/timeoutChecks, 1)
	if observe != nil {
		interval = max(g.limit/observedChecks, 1)
	}
	defer s.timer.Stop()
	var elapsed time.Duration
	for {
		s.timer.Reset(interval)
		select {
		case err := <-s.exited:
			return err
		case <-s.timer.C:
		}
		call, number := r.current()
		if call == nil || number != watched {
			watched, elapsed = number, 0
		} else if !r.Queued.Load() {
			elapsed += interval
		}
		if observe != nil {
			observe(call, elapsed)
		}
		if elapsed >= g.limit && g.abandon(r, number, InfoOf(call), g.limit, s.marker()) {
			return tooSlow(call.Name, g.limit)
		}
	}
}
