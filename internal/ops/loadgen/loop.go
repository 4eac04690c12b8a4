package loadgen

import (
	"context"
	"sync"
	"time"
)

// worker makes the calls of one client. It is for one goroutine at a time.
type worker interface {
	// Do makes Config.Pipeline calls at once, and returns the errors of those that failed. It
	// returns soon after ctx ends. If it cannot make calls, it waits a little before it says so,
	// because it is called again at once.
	Do(ctx context.Context) []error
	Close()
}

// opener opens the worker of client i.
type opener func(ctx context.Context, i int) (worker, error)

const (
	// drainMax is how long calls that were due in time may take after the end. That is enough to
	// measure a stall that begins shortly before the end.
	drainMax = time.Second
	// openingMax bounds the workers that are opened at the same time: the backlog of a listener has
	// room for 128 connections or more.
	openingMax = 64
	// recordersMax bounds the recorders of 140 KiB each. A call locks one for 50 ns, so that sharing
	// it costs next to nothing.
	recordersMax = 64
)

// run is one run of a load.
type run struct {
	*Config
	// from and end are when measuring begins and ends.
	from, end time.Time
	schedule  *schedule // nil in a closed loop
	recorders []*recorder
}

// run opens the workers, keeps them busy and returns the result. sleep waits for the next call that
// is due, at most for sleepMax. The error is that of a worker that could not be opened.
func (c *Config) run(ctx context.Context, open opener, sleep func(time.Duration)) (*Result, error) {
	workers, err := c.openAll(ctx, open)
	defer func() {
		for _, w := range workers {
			if w != nil {
				w.Close()
			}
		}
	}()
	if err != nil {
		return nil, err
	}
	start := time.Now()
	r := &run{Config: c, from: start.Add(c.Warmup), end: start.Add(c.Warmup + c.Duration)}
	if c.Rate > 0 {
		r.schedule = newSchedule(start, r.from, r.end, float64(c.Rate)/float64(c.Pipeline), sleep)
	}
	for range min(len(workers), recordersMax) {
		r.recorders = append(r.recorders, newRecorder())
	}
	return r.work(ctx, workers), nil
}

// openAll opens the workers. It returns those that are open even if there is an error.
func (c *Config) openAll(ctx context.Context, open opener) ([]worker, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	workers := make([]worker, c.Clients)
	room := make(chan struct{}, openingMax)
	var opening sync.WaitGroup
	for i := range workers {
		room <- struct{}{}
		opening.Go(func() {
			defer func() { <-room }()
			if ctx.Err() != nil {
				return
			}
			w, err := open(ctx, i)
			if err != nil {
				cancel(err) // the first error is the cause of the others
				return
			}
			workers[i] = w
		})
	}
	opening.Wait()
	return workers, context.Cause(ctx)
}

func (r *run) work(interrupt context.Context, workers []worker) *Result {
	// No deadline: the Go client would take it for that of its calls.
	ctx, cancel := context.WithCancel(interrupt)
	defer cancel()
	defer time.AfterFunc(time.Until(r.end)+drainMax, cancel).Stop()

	var calling sync.WaitGroup
	for i, w := range workers {
		calling.Go(func() { r.call(ctx, w, r.recorders[i%len(r.recorders)]) })
	}
	hideProgress := r.showProgress()
	calling.Wait()
	hideProgress()
	return r.result(time.Now(), interrupt.Err() != nil)
}

// call makes one call after another.
func (r *run) call(ctx context.Context, w worker, rec *recorder) {
	for {
		due, ok := r.next(ctx)
		if !ok {
			return
		}
		failed := w.Do(ctx)
		if !due.Before(r.from) {
			rec.record(due, int(r.Pipeline)-len(failed), failed, ctx.Err() != nil)
		}
	}
}

// next waits until a call is due, and returns the time from which its latency counts.
func (r *run) next(ctx context.Context) (time.Time, bool) {
	if r.schedule != nil {
		return r.schedule.next(ctx)
	}
	now := time.Now()
	return now, now.Before(r.end) && ctx.Err() == nil
}

// result returns the result of a run whose workers stopped at a time.
func (r *run) result(stopped time.Time, interrupted bool) *Result {
	all := r.total()
	end := r.end
	if interrupted && stopped.Before(end) {
		end = stopped
		all.Interrupted = true
	}
	if r.schedule != nil {
		r.schedule.recordBacklog(end, stopped, int64(r.Pipeline), all)
	}
	if all.last.After(end) {
		end = all.last
	}
	if elapsed := end.Sub(r.from).Seconds(); elapsed > 0 {
		all.Elapsed = elapsed
		all.Rate = float64(int64(float64(all.Answered)/elapsed*100)) / 100
	}
	return &all.Result
}

// total returns the sum of all recorders.
func (r *run) total() *recorder {
	all := newRecorder()
	for _, rec := range r.recorders {
		rec.addTo(all)
	}
	return all
}
