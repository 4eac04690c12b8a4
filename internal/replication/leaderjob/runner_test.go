package leaderjob_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/leaderjob"
	"github.com/quorate/quorate/internal/test/testkit"
)

var errTransient, errBadRow = errors.New("not the leader"), errors.New("bad row")

// member is a runner with the group and the callers around it.
type member struct {
	*leaderjob.Runner
	log         testkit.Buffer
	term, calls atomic.Uint64
	changed     atomic.Pointer[chan struct{}]
	// callers is added to calls at each look.
	callers atomic.Uint64
}

func (m *member) LeaderTerm() (uint64, error) {
	if term := m.term.Load(); term != 0 {
		return term, nil
	}
	return 0, errTransient
}

func (m *member) Changed() <-chan struct{} { return *m.changed.Load() }

func (m *member) lead(term uint64) {
	m.term.Store(term)
	close(*m.changed.Swap(new(make(chan struct{}))))
	synctest.Wait()
}

// start returns a member that does not lead yet.
func start(t *testing.T, sources ...leaderjob.Source) *member {
	m := new(member)
	m.changed.Store(new(make(chan struct{})))
	m.Runner = leaderjob.New(leaderjob.Config{
		Group: m, Calls: func() uint64 { return m.calls.Add(m.callers.Load()) },
		IsTransient: func(err error) bool { return err == errTransient }, Log: slog.New(slog.NewTextHandler(&m.log, nil)),
	})
	var running sync.WaitGroup
	running.Go(func() { m.Run(t.Context(), sources...) })
	t.Cleanup(running.Wait)
	synctest.Wait()
	return m
}

func job(name string, step func(context.Context) (leaderjob.Result, error)) leaderjob.Job {
	return leaderjob.Job{ID: leaderjob.ID{Kind: leaderjob.Index, Name: name}, Step: step}
}

func once(jobs ...leaderjob.Job) leaderjob.Source {
	return func() ([]leaderjob.Job, <-chan struct{}) { return jobs, nil }
}

// working returns a job with endless steps of 10 ms.
func working(name string, steps *atomic.Uint64) leaderjob.Job {
	return job(name, func(context.Context) (leaderjob.Result, error) {
		time.Sleep(10 * time.Millisecond)
		return leaderjob.Result{Progress: leaderjob.Progress{Phase: "filling", Done: steps.Add(1)}}, nil
	})
}

func (m *member) mustShow(t *testing.T, want string) {
	t.Helper()
	var got []string
	for _, s := range m.Jobs() {
		got = append(got, fmt.Sprintf("%s %d %d %v", s.Name, s.Done, s.Failures, s.Err))
	}
	if got := strings.Join(got, "; "); got != want {
		t.Errorf("the jobs are %q, want %q", got, want)
	}
}

func TestRunner_FollowsTerms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started, running atomic.Int64
		hanging := job("hanging", func(context.Context) (leaderjob.Result, error) {
			<-t.Context().Done()
			return leaderjob.Result{}, nil
		})
		m := start(t, once(hanging), once(job("a", func(ctx context.Context) (leaderjob.Result, error) {
			started.Add(1)
			running.Add(1)
			defer running.Add(-1)
			<-ctx.Done()
			return leaderjob.Result{}, ctx.Err()
		})))
		for _, want := range []struct{ term, started, running int64 }{{0, 0, 0}, {1, 1, 1}, {1, 1, 1}, {2, 2, 1}, {0, 2, 0}, {4, 3, 1}} {
			m.lead(uint64(want.term))
			if started.Load() != want.started || running.Load() != want.running {
				t.Errorf("%d steps have started and %d run, want %+v", started.Load(), running.Load(), want)
			}
			m.mustShow(t, "")
		}
	})
}

func TestRunner_JobFailsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repaired atomic.Bool
		m := start(t, once(
			job("failing", func(context.Context) (leaderjob.Result, error) {
				if repaired.Load() {
					return leaderjob.Result{Finished: true}, nil
				}
				return leaderjob.Result{}, errBadRow
			}),
			job("hanging", func(ctx context.Context) (leaderjob.Result, error) { <-ctx.Done(); return leaderjob.Result{}, nil }),
			working("working", new(atomic.Uint64)),
		))
		m.lead(1)
		time.Sleep(20*time.Second + time.Millisecond)
		m.mustShow(t, "failing 0 8 bad row; working 2000 0 <nil>") // the eighth attempt is at 12.7 s
		repaired.Store(true)
		time.Sleep(10 * time.Second)
		m.mustShow(t, "working 3000 0 <nil>")
		m.lead(0)
		m.mustShow(t, "")
		if got := m.Failures(leaderjob.Index); got != 8 {
			t.Errorf("%d failures were counted", got)
		}
		for message, want := range map[string]int{"index is stuck": 2, "job has recovered": 1, "job is not finished": 2} {
			if strings.Count(m.log.String(), message) != want {
				t.Errorf("the log does not have %q %d times:\n%s", message, want, &m.log)
			}
		}
	})
}

func TestRunner_TransientErrorThatPersists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, once(job("a", func(context.Context) (leaderjob.Result, error) { return leaderjob.Result{}, errTransient })))
		m.lead(1)
		time.Sleep(4950 * time.Millisecond)
		m.mustShow(t, "")
		time.Sleep(100 * time.Millisecond)
		m.mustShow(t, "a 0 1 not the leader")
	})
}

func TestRunner_StartsEachListedJobOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var steps, left atomic.Int64
		changed, wake := make(chan struct{}), make(chan struct{})
		waiting := job("a", func(context.Context) (leaderjob.Result, error) {
			steps.Add(1)
			return leaderjob.Result{Finished: left.Add(-1) == 0, Wake: wake}, nil
		})
		start(t, func() ([]leaderjob.Job, <-chan struct{}) {
			if left.Load() == 0 {
				return nil, changed
			}
			return []leaderjob.Job{waiting}, changed
		}).lead(1)
		for i, event := range []struct {
			signal      chan struct{}
			work, steps int64
		}{{changed, 2, 1}, {changed, 0, 1}, {wake, 0, 2}, {changed, 0, 2}, {changed, 1, 3}} {
			left.Add(event.work)
			event.signal <- struct{}{}
			synctest.Wait()
			if steps.Load() != event.steps {
				t.Errorf("event %d: %d steps, want %d", i, steps.Load(), event.steps)
			}
		}
	})
}

func TestRunner_Paces(t *testing.T) {
	for name, c := range map[string]struct {
		jobs, callers, percent uint64
		urgent                 bool
	}{"idle": {1, 0, 100, false}, "callers": {1, 1, 50, false}, "five jobs": {5, 1, 50, false}, "urgent": {1, 1, 100, true}} {
		synctest.Test(t, func(t *testing.T) {
			var steps atomic.Uint64
			jobs := make([]leaderjob.Job, c.jobs)
			for i := range jobs {
				jobs[i] = working(fmt.Sprint(i), &steps)
				jobs[i].Urgent = c.urgent
			}
			m := start(t, once(jobs...))
			m.callers.Store(c.callers)
			m.lead(1)
			time.Sleep(10*time.Second + time.Millisecond)
			if got := steps.Load() / 10; got < c.percent || got > c.percent+2 {
				t.Errorf("%s: the jobs have worked for %d%% of the time, want %d%%", name, got, c.percent)
			}
		})
	}
}

func TestBacklogs(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		var b leaderjob.Backlogs
		add := func(name string, run leaderjob.Run, times int, done uint64, want leaderjob.Pause) {
			t.Helper()
			for range times - 1 {
				if _, pause := b.Add(run); pause.Max != 0 {
					t.Errorf("%s: an early pause of %v", name, pause)
				}
			}
			if progress, pause := b.Add(run); progress.Done != done || pause != want {
				t.Errorf("%s: %d done and a pause of %v, want %d and %v", name, progress.Done, pause, done, want)
			}
		}
		alone, beside := leaderjob.Run{Took: ms, Again: true}, leaderjob.Run{Took: ms, Again: true, WithCalls: true, CommitTime: 5 * ms}
		add("no backlog", leaderjob.Run{Took: time.Second, WithCalls: true}, 9, 0, leaderjob.Pause{})
		add("first burst", beside, 4, 4, leaderjob.Pause{Min: 32 * ms, Max: 42 * ms})
		add("next run", beside, 1, 5, leaderjob.Pause{Min: 8 * ms, Max: 18 * ms})
		add("between calls", alone, 1, 6, leaderjob.Pause{Min: 8 * ms, Max: 8 * ms})
		add("second trigger", leaderjob.Run{Name: "b", Took: ms / 8, Again: true}, 4, 4, leaderjob.Pause{Min: 8 * ms, Max: 8 * ms})
		time.Sleep(time.Second)
		add("callers have left", alone, 10, 16, leaderjob.Pause{})
		add("finished", leaderjob.Run{}, 1, 0, leaderjob.Pause{})
		add("short series", beside, 3, 0, leaderjob.Pause{})
	})
}
