package loadgen

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
)

// server answers calls after some time, and none during a stall.
type server struct {
	takes          time.Duration
	stall, resumes time.Time // zero for none

	calls, closed atomic.Int64
}

// open opens a client of the server.
func (s *server) open(context.Context, int) (worker, error) {
	return fakeWorker{s.do, &s.closed}, nil
}

func (s *server) do(ctx context.Context) []error {
	s.calls.Add(1)
	if now := time.Now(); !now.Before(s.stall) && now.Before(s.resumes) {
		if !rest(ctx, s.resumes.Sub(now)) {
			return []error{ctx.Err()}
		}
	}
	if !rest(ctx, s.takes) {
		return []error{ctx.Err()}
	}
	return nil
}

// rest waits for d, and reports whether ctx has not ended before.
func rest(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// fakeWorker is a function that makes calls.
type fakeWorker struct {
	do     func(ctx context.Context) []error
	closed *atomic.Int64
}

// Do implements worker.
func (w fakeWorker) Do(ctx context.Context) []error { return w.do(ctx) }

// Close implements worker.
func (w fakeWorker) Close() {
	if w.closed != nil {
		w.closed.Add(1)
	}
}

// each returns an opener of clients that all do the same.
func each(do func(ctx context.Context) []error) opener {
	return func(context.Context, int) (worker, error) { return fakeWorker{do: do}, nil }
}

func mustRun(t *testing.T, ctx context.Context, c Config, open opener) *Result {
	t.Helper()
	c.Pipeline = max(c.Pipeline, 1)
	result, err := c.run(ctx, open, time.Sleep)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// near reports whether two latencies are the same to a histogram of three digits.
func near(got, want time.Duration) bool {
	return got >= want-want/1000 && got <= want+want/1000
}

func TestRun_OpenLoop_ShowsStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// A tenth of the calls are due while the server stalls, and wait for up to a second: 9 % of
		// all wait for more than 100 ms.
		began := time.Now()
		s := &server{takes: time.Millisecond, stall: began.Add(5 * time.Second), resumes: began.Add(6 * time.Second)}
		got := mustRun(t, t.Context(), Config{Clients: 50, Rate: 1000, Duration: 10 * time.Second}, s.open)
		if got.Answered != 10_000 || got.Waiting != 0 || got.failures() != 0 {
			t.Errorf("answered %d, waiting %d, failed %d", got.Answered, got.Waiting, got.failures())
		}
		if p50 := got.latency("p50"); !near(p50, time.Millisecond) {
			t.Errorf("p50 is %v", p50)
		}
		if p99 := got.latency("p99"); p99 < 890*time.Millisecond || p99 > 930*time.Millisecond {
			t.Errorf("p99 is %v", p99)
		}
		if worst := got.latency("max"); worst < time.Second || worst > 1010*time.Millisecond {
			t.Errorf("the longest is %v", worst)
		}
	})
}

func TestRun_ClosedLoop_HidesStall(t *testing.T) {
	testkit.Long(t)
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		s := &server{takes: time.Millisecond, stall: began.Add(5 * time.Second), resumes: began.Add(6 * time.Second)}
		got := mustRun(t, t.Context(), Config{Clients: 50, Duration: 10 * time.Second}, s.open)
		if p99 := got.latency("p99"); !near(p99, time.Millisecond) {
			t.Errorf("p99 is %v", p99)
		}
		if worst := got.latency("max"); !near(worst, 1001*time.Millisecond) {
			t.Errorf("the longest is %v", worst)
		}
		// Nine seconds of 50 clients, and for each the call that was delayed.
		if want := int64(9*50*1000 + 50); got.Answered < want-100 || got.Answered > want+100 {
			t.Errorf("answered %d, want about %d", got.Answered, want)
		}
	})
}

func TestRun_Rate_IsOfAllClients(t *testing.T) {
	testkit.Concurrent(t)
	for _, c := range []struct {
		clients, pipeline uint64
		rate              uint64
		want              int64
	}{
		{1, 1, 100, 300},
		{7, 1, 100, 300},
		{64, 1, 3000, 9000},
		{4, 16, 1600, 4800}, // 100 times a second 16 calls
		{2, 3, 10, 30},      // a period that is not a whole number
		{3, 2, 1, 2},        // at 0 s, in the warm-up; at 2 s; and at 4 s, which is the end
		{200, 1, 9_999, 29_997},
	} {
		t.Run(fmt.Sprintf("%d by %d times %d", c.rate, c.clients, c.pipeline), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &server{takes: time.Microsecond}
				got := mustRun(t, t.Context(), Config{Clients: c.clients, Pipeline: c.pipeline, Rate: c.rate, Warmup: time.Second, Duration: 3 * time.Second}, s.open)
				if got.Answered != c.want || got.Waiting != 0 {
					t.Errorf("answered %d, waiting %d, want %d", got.Answered, got.Waiting, c.want)
				}
				if elapsed := got.Elapsed; elapsed < 3 || elapsed > 3.001 {
					t.Errorf("it took %v s", elapsed)
				}
				if rate := got.Rate; rate < float64(c.want)/3*0.98 || rate > float64(c.want)/3*1.001 {
					t.Errorf("the rate is %v, want %v", rate, float64(c.want)/3)
				}
			})
		})
	}
}

func TestRun_Warmup_IsNotMeasured(t *testing.T) {
	for _, rate := range []uint64{0, 1000} {
		synctest.Test(t, func(t *testing.T) {
			warm := time.Now().Add(2 * time.Second)
			cold := quorate.Errorf(quorate.CodeUnavailable, "cold")
			got := mustRun(t, t.Context(), Config{Clients: 1, Rate: rate, Warmup: 2 * time.Second, Duration: time.Second}, each(func(ctx context.Context) []error {
				rest(ctx, time.Millisecond)
				if !time.Now().After(warm) {
					return []error{cold}
				}
				return nil
			}))
			if got.Answered != 1000 || got.failures() != 0 || got.Elapsed < 1 || got.Elapsed > 1.001 {
				t.Errorf("rate %v: answered %d, failed %d in %v s", rate, got.Answered, got.failures(), got.Elapsed)
			}
		})
	}
}

func TestRun_Backlog_IsInLatencies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Ten clients can make 1,000 calls a second, and 5,000 are due. After the 4 s they have
		// another one to catch up.
		s := &server{takes: 10 * time.Millisecond}
		got := mustRun(t, t.Context(), Config{Clients: 10, Rate: 5000, Duration: 4 * time.Second}, s.open)
		if total := got.Answered + got.Waiting; total != 20_000 {
			t.Errorf("answered %d and waiting %d are not all calls of the schedule", got.Answered, got.Waiting)
		}
		if got.Answered < 4980 || got.Answered > 5010 || got.Backlog < 14_900 || got.Backlog > got.Waiting {
			t.Errorf("answered %d, waiting %d, of which %d were never sent", got.Answered, got.Waiting, got.Backlog)
		}
		// Call n is due after n/5 ms and answered after n ms, so the answered calls took 0 to 4 s.
		// The others, three in four, are given up at 5 s, when they have waited for 1 to 4 s.
		if p50 := got.latency("p50"); p50 < 2350*time.Millisecond || p50 > 2450*time.Millisecond {
			t.Errorf("p50 is %v: waiting calls are left out", p50)
		}
		if rate := got.Rate; rate < 990 || rate > 1010 {
			t.Errorf("the rate is %v", rate)
		}
	})
}

func TestRun_Warmup_LeavesNoBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The warm-up alone leaves more calls than the whole run can make.
		s := &server{takes: 10 * time.Millisecond}
		got := mustRun(t, t.Context(), Config{Clients: 1, Rate: 1000, Warmup: time.Minute, Duration: time.Second}, s.open)
		if got.Answered < 195 || got.Answered > 201 || got.Answered+got.Waiting != 1000 {
			t.Errorf("answered %d, waiting %d", got.Answered, got.Waiting)
		}
	})
}

func TestRun_WaitingCalls_AreCounted(t *testing.T) {
	for _, c := range []struct {
		rate    uint64
		waiting int64
		backlog int64
	}{
		{0, 3, 0},
		{100, 100, 97},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			s := &server{takes: time.Millisecond, stall: began.Add(2 * time.Second), resumes: began.Add(time.Hour)}
			got := mustRun(t, t.Context(), Config{Clients: 3, Rate: c.rate, Duration: 3 * time.Second}, s.open)
			if got.Waiting != c.waiting || got.Backlog != c.backlog || got.failures() != 0 {
				t.Errorf("rate %v: waiting %d, backlog %d, failed %d", c.rate, got.Waiting, got.Backlog, got.failures())
			}
			if took := time.Since(began); took != 4*time.Second {
				t.Errorf("rate %v: it ended after %v", c.rate, took)
			}
			if got.Elapsed != 3 || !near(got.latency("max"), 2*time.Second) {
				t.Errorf("rate %v: elapsed %v, the longest is %v", c.rate, got.Elapsed, got.latency("max"))
			}
		})
	}
}

func TestRun_Failed_ByOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost := &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true, Message: "lost"}
		answers := [][]error{
			nil,
			{quorate.Errorf(quorate.CodeOverloaded, "full"), lost},
			{fmt.Errorf("call: %w", lost)},
			{errors.New("nonsense"), errors.New("more of it")},
			{quorate.Errorf(quorate.CodeOverloaded, "full again")},
		}
		n := 0
		got := mustRun(t, t.Context(), Config{Clients: 1, Pipeline: 2, Duration: 5 * time.Second}, each(func(ctx context.Context) []error {
			rest(ctx, time.Second)
			n++
			return answers[n-1]
		}))
		if got.Answered != 4 || got.failures() != 6 {
			t.Errorf("answered %d, failed %d", got.Answered, got.failures())
		}
		for outcome, want := range map[string]string{notApplied: "2 full", unknown: "2 lost", other: "2 nonsense"} {
			if f := got.Failed[outcome]; fmt.Sprint(f.Calls, " ", f.First) != want {
				t.Errorf("%v: %d, the first with %q, want %s", outcome, f.Calls, f.First, want)
			}
		}
		if !near(got.latency("max"), time.Second) {
			t.Errorf("the longest latency is %v", got.latency("max"))
		}
	})
}

func TestRun_Failed_FirstOfAllClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := mustRun(t, t.Context(), Config{Clients: 70, Duration: time.Second}, func(_ context.Context, i int) (worker, error) {
			return fakeWorker{do: func(ctx context.Context) []error {
				rest(ctx, time.Duration(200-i)*time.Millisecond)
				return []error{fmt.Errorf("client %d", i)}
			}}, nil
		})
		if first := got.Failed[other].First; first != "client 69" {
			t.Errorf("the first error is %v", first)
		}
	})
}

func TestRun_Latency_OfAllClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Client i makes one call, which takes 5*(i+1) ms.
		got := mustRun(t, t.Context(), Config{Clients: 100, Duration: time.Millisecond}, func(_ context.Context, i int) (worker, error) {
			return fakeWorker{do: func(ctx context.Context) []error {
				rest(ctx, time.Duration(i+1)*5*time.Millisecond)
				return nil
			}}, nil
		})
		if got.Answered != 100 || !near(got.latency("mean"), 252500*time.Microsecond) || !near(got.latency("max"), 500*time.Millisecond) {
			t.Errorf("answered %d, mean %v, max %v", got.Answered, got.latency("mean"), got.latency("max"))
		}
		for name, want := range map[string]time.Duration{"p1": 5, "p50": 250, "p90": 450, "p99": 495, "p100": 500} {
			want *= time.Millisecond
			if p := got.latency(name); !near(p, want) {
				t.Errorf("%s is %v, want %v", name, p, want)
			}
		}
	})
}

func TestRun_Interrupted(t *testing.T) {
	for _, rate := range []uint64{0, 10, 1000} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			began := time.Now()
			time.AfterFunc(3*time.Second+time.Millisecond/2, cancel)
			s := &server{takes: time.Millisecond}
			got := mustRun(t, ctx, Config{Clients: 1, Rate: rate, Warmup: time.Second, Duration: time.Hour}, s.open)
			if took := time.Since(began); took > 3010*time.Millisecond {
				t.Errorf("rate %v: it ended after %v", rate, took)
			}
			want := int64(2000)
			if rate > 0 {
				want = int64(2 * rate)
			}
			if !got.Interrupted || got.Answered != want || got.failures() != 0 || got.Backlog != 0 || got.Waiting > 1 {
				t.Errorf("rate %v: interrupted %v, answered %d, failed %d, waiting %d", rate, got.Interrupted, got.Answered, got.failures(), got.Waiting)
			}
			if got.Elapsed < 2 || got.Elapsed > 2.001 {
				t.Errorf("rate %v: elapsed %v", rate, got.Elapsed)
			}
		})
	}
}

func TestRun_InterruptedInWarmup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
		defer cancel()
		s := &server{takes: time.Millisecond}
		got := mustRun(t, ctx, Config{Clients: 2, Rate: 50, Warmup: time.Second, Duration: time.Hour}, s.open)
		if !got.Interrupted || got.Answered+got.Waiting != 0 || got.Elapsed != 0 || got.Rate != 0 || got.measured() {
			t.Errorf("%+v", got)
		}
	})
}

func TestRun_OpenFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &server{takes: time.Millisecond}
		refused := errors.New("refused")
		var opened atomic.Int64
		c := Config{Clients: 200, Duration: time.Hour}
		_, err := c.run(t.Context(), func(ctx context.Context, i int) (worker, error) {
			if i == 130 {
				return nil, refused
			}
			if i > 130 {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			opened.Add(1)
			return s.open(ctx, i)
		}, time.Sleep)
		if !errors.Is(err, refused) {
			t.Errorf("the error is %v", err)
		}
		if closed := s.closed.Load(); closed == 0 || closed != opened.Load() || s.calls.Load() != 0 {
			t.Errorf("%d of %d workers were closed, and %d calls made", closed, opened.Load(), s.calls.Load())
		}
	})
}

func TestRun_ClosesWorkers(t *testing.T) {
	testkit.Concurrent(t)
	synctest.Test(t, func(t *testing.T) {
		s := &server{takes: time.Millisecond}
		mustRun(t, t.Context(), Config{Clients: 100, Duration: time.Second}, s.open)
		if closed := s.closed.Load(); closed != 100 {
			t.Errorf("%d of 100 workers were closed", closed)
		}
	})
}

func TestRun_Progress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		s := &server{takes: 1500 * time.Microsecond}
		mustRun(t, t.Context(), Config{Clients: 5, Rate: 1000, Warmup: time.Second, Duration: time.Second, Progress: &out}, s.open)
		want := "\rwarming up, 2s left" +
			"\rwarming up, 1s left" +
			"\r998/s  p99 1.50 ms  errors 0  1s left" +
			"\r1,000/s  p99 1.50 ms  errors 0  0s left" +
			"\r" + strings.Repeat(" ", 39) + "\r"
		if got := out.String(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	})
}

func TestReport_Write_HGRM(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &server{takes: 2 * time.Millisecond}
		got := mustRun(t, t.Context(), Config{Clients: 1, Rate: 10, Duration: time.Second}, s.open)
		var text strings.Builder
		if err := (&Report{Result: *got}).Write(&text, nil, HGRM); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"Percentile", "       2.000     0.000000           10         1.00\n", "#[Mean    =        2.000", "Total count    =           10]"} {
			if !strings.Contains(text.String(), want) {
				t.Errorf("no %q in:\n%s", want, text.String())
			}
		}
	})
}

func TestTimer_Sleep(t *testing.T) {
	timer := newTimer()
	for _, d := range []time.Duration{-1, 0, 1, time.Microsecond, 100 * time.Microsecond, 2 * time.Millisecond} {
		began := time.Now()
		timer.Sleep(d)
		if took := time.Since(began); took < d {
			t.Errorf("it waited for %v instead of %v", took, d)
		}
	}
	timer.Close()
	began := time.Now()
	timer.Sleep(2 * time.Millisecond)
	if took := time.Since(began); took < 2*time.Millisecond {
		t.Errorf("closed, it waited for %v", took)
	}
}
