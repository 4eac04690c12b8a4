package usercode_test

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/quoratetest"
)

// reading is the body of a query that reads a row every 10 ms.
type reading struct {
	t *testing.T
	// length is how long each run wants to read.
	length        time.Duration
	runs, running atomic.Int64
}

func (c *cluster) readFor(length time.Duration) *reading {
	r := &reading{t: c.t, length: length}
	c.read = r.read
	return r
}

func (r *reading) read(view *quorate.View) error {
	r.runs.Add(1)
	defer r.running.Add(-1)
	if r.running.Add(1) > 1 {
		r.t.Error("the query runs twice at the same time")
	}
	for began := time.Now(); time.Since(began) < r.length; time.Sleep(10 * time.Millisecond) {
		counts.Get(view, "first")
		if err := view.Context().Err(); err != nil {
			return err
		}
	}
	return nil
}

// mustHaveEnded checks that the query no longer runs a moment later, and that it is not started again.
func (r *reading) mustHaveEnded(runs int64) {
	r.t.Helper()
	time.Sleep(200 * time.Millisecond)
	running := r.running.Load()
	time.Sleep(5 * time.Second)
	if running != 0 || r.runs.Load() != runs {
		r.t.Errorf("%d copies were still running, and %d have begun; want 0 and %d", running, r.runs.Load(), runs)
	}
}

// serveHTTP serves a follower, and returns a function that asks the query there.
func (c *cluster) serveHTTP() (*httpapi.Server, func(context.Context) error) {
	l, err := c.net.Host("web").Listen("web:80")
	c.must(err)
	server := httpapi.New(httpapi.Config{Service: service, Executor: c.follower()})
	go func() { _ = server.Serve(l) }()
	c.t.Cleanup(func() { c.must(server.Shutdown(context.Background())) })
	return server, func(ctx context.Context) error {
		conn, err := c.net.Host("c").Dial(ctx, "web:80")
		c.must(err)
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		deadline, _ := ctx.Deadline()
		fmt.Fprintf(conn, "POST /v1/query HTTP/1.1\r\nHost: localhost\r\nQuorate-Timeout: %v\r\nContent-Type: application/json\r\nContent-Length: 7\r\n\r\n{\"n\":0}",
			min(time.Until(deadline)-100*time.Millisecond, time.Minute))
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			return err
		}
		body, _ := io.ReadAll(response.Body)
		for _, code := range []quorate.Code{quorate.CodeTooSlow, quorate.CodeUnavailable} {
			if strings.Contains(string(body), `"`+string(code)+`"`) {
				return quorate.Errorf(code, "%s", body)
			}
		}
		if response.StatusCode != http.StatusOK {
			return errors.New(string(body))
		}
		return nil
	}
}

// eachAsker runs a test for each way to ask with a deadline. runs is how often that way starts a long query.
func eachAsker(t *testing.T, test func(t *testing.T, c *cluster, ask func(context.Context) error, runs int64)) {
	on := func(executor func(*cluster) quorate.Executor, options ...quorate.Option) func(*cluster) func(context.Context) error {
		return func(c *cluster) func(context.Context) error {
			e := executor(c)
			return func(ctx context.Context) error { return errorOf(quorate.Ask(ctx, e, query{}, options...)) }
		}
	}
	leader := func(c *cluster) quorate.Executor { return c.leader() }
	follower := func(c *cluster) quorate.Executor { return c.follower() }
	remote := func(c *cluster) quorate.Executor { return c.client }
	for name, way := range map[string]struct {
		asker func(*cluster) func(context.Context) error
		runs  int64
	}{
		"leader":         {on(leader), 1},
		"follower":       {on(follower), 1},
		"stale":          {on(follower, quorate.Stale(2*time.Second)), 1},
		"waiting":        {on(follower, quorate.Wait(time.Hour/4)), 1},
		"local":          {on(func(c *cluster) quorate.Executor { return quoratetest.NewLocal(c.t, service) }), 1},
		"client":         {on(remote), 2},
		"stale client":   {on(remote, quorate.Stale(2*time.Second)), 2},
		"waiting client": {on(remote, quorate.Wait(time.Hour/4)), 1},
		"HTTP": {func(c *cluster) func(context.Context) error {
			_, ask := c.serveHTTP()
			return ask
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, 0, func(t *testing.T, c *cluster) {
				test(t, c, way.asker(c), way.runs)
				c.expect(stats.Mistakes{})
			})
		})
	}
}

func TestLongQuery_RunsUntilItsDeadline(t *testing.T) {
	eachAsker(t, func(t *testing.T, c *cluster, ask func(context.Context) error, runs int64) {
		r := c.readFor(20 * time.Second)
		c.must(ask(within(t, 22*time.Second)))
		r.mustHaveEnded(runs)

		for deadline, end := range map[time.Duration]time.Duration{4 * time.Second: 4 * time.Second, 10 * time.Minute: time.Minute} {
			r = c.readFor(time.Hour)
			began := time.Now()
			err := ask(within(t, deadline))
			took := time.Since(began)
			// A client that waits has no time to spare for the answer of its node.
			if quorate.CodeOf(err) != quorate.CodeTooSlow && !errors.Is(err, context.DeadlineExceeded) || took < end-time.Second/4 || took > end+5*time.Second/4 {
				t.Errorf("with a deadline of %v: %v after %v", deadline, err, took)
			}
			mustNotSpeakOfWrites(t, err)
			r.mustHaveEnded(runs)
		}
	})
}

func TestLongQuery_EndsWhenItsCallerLeaves(t *testing.T) {
	eachAsker(t, func(t *testing.T, c *cluster, ask func(context.Context) error, runs int64) {
		r := c.readFor(time.Hour)
		ctx, cancel := context.WithCancel(within(t, time.Minute))
		time.AfterFunc(3*time.Second, cancel)
		mustNotSpeakOfWrites(t, ask(ctx))
		r.mustHaveEnded(runs)
	})
}

func mustNotSpeakOfWrites(t *testing.T, err error) {
	t.Helper()
	if err == nil {
		t.Error("the query has succeeded")
	} else if e, ok := errors.AsType[*quorate.Error](err); ok && (strings.Contains(e.Message, "writes") || strings.Contains(e.Message, " applied")) {
		t.Errorf("the error of a query is %v", err)
	}
}

func TestLongQuery_OverRedis(t *testing.T) {
	withCluster(t, 1, 0, func(t *testing.T, c *cluster) {
		conn, err := c.net.Host("c").Dial(t.Context(), "n0:7301")
		c.must(err)
		defer conn.Close()
		replies := bufio.NewReader(conn)
		for length, want := range map[time.Duration]string{4 * time.Second: ":1", time.Hour: core.StillReadingText + "at its deadline"} {
			r := c.readFor(length)
			fmt.Fprint(conn, "QUERY 0\r\n")
			if line, err := replies.ReadString('\n'); !strings.Contains(line, want) {
				t.Errorf("after %v: %q, %v", length, line, err)
			}
			r.mustHaveEnded(1)
		}
	})
}

func TestLongQuery_DoesNotDelayAStop(t *testing.T) {
	for _, name := range []string{"node", "HTTP"} {
		withCluster(t, 3, 0, func(t *testing.T, c *cluster) {
			n := c.follower()
			stop, ask := n.Close, func(ctx context.Context) error {
				return errorOf(quorate.Ask(ctx, n, query{}, quorate.Stale(time.Minute)))
			}
			if name == "HTTP" {
				server, overHTTP := c.serveHTTP()
				stop, ask = server.Shutdown, overHTTP
			}
			r := c.readFor(time.Hour)
			answer := make(chan error)
			go func() { answer <- ask(within(t, time.Minute)) }()
			time.Sleep(3 * time.Second)
			began := time.Now()
			c.must(stop(t.Context()))
			if took := time.Since(began); took > time.Second {
				t.Errorf("the stop of the %s took %v", name, took)
			}
			wantCode(t, <-answer, quorate.CodeUnavailable)
			r.mustHaveEnded(1)
		})
	}
}

// A follower that lags forwards its queries. Its stop ends the wait for the leader.
func TestLongQuery_Forwarded_DoesNotDelayAStop(t *testing.T) {
	withCluster(t, 3, 0, func(t *testing.T, c *cluster) {
		lagging := (c.leading() + 1) % len(c.nodes)
		c.net.LimitBandwidth(fmt.Sprint("n", lagging), 100<<10)
		c.must(c.leader().Update(t.Context(), func(tx *quorate.Tx) error {
			random := make([]byte, 450<<10)
			for _, key := range []string{"a", "b", "c"} {
				_, _ = rand.Read(random) // never fails
				words.Put(tx, key, word{hex.EncodeToString(random)})
			}
			return nil
		}))
		r := c.readFor(time.Hour)
		answer := make(chan error)
		go func() { answer <- errorOf(quorate.Ask(within(t, 20*time.Second), c.nodes[lagging], query{})) }()
		time.Sleep(5 * time.Second)
		began := time.Now()
		c.nodes[lagging].EndWaits()
		if err := <-answer; !errors.Is(err, quorate.ErrClosed) || time.Since(began) > time.Second {
			t.Errorf("the query gets %v after %v", err, time.Since(began))
		}
		if r.running.Load() != 1 {
			t.Error("the query did not run on the leader")
		}
		time.Sleep(15 * time.Second) // until its deadline
		r.mustHaveEnded(1)
		c.net.LimitBandwidth(fmt.Sprint("n", lagging), 1<<30)
	})
}

// The long queries of a client delay its other calls by no more than a call may take, even if it shares a single connection.
func TestLongQuery_LeavesTheSharedConnection(t *testing.T) {
	withCluster(t, 1, 0, func(t *testing.T, c *cluster) {
		shared, err := client.Open(service, client.Config{Addrs: []string{"n0:7301"}, ConnsPerNode: 1, Dial: c.net.Host("c").Dial})
		c.must(err)
		defer shared.Close()
		r := c.readFor(30 * time.Second)
		answer := make(chan error)
		go func() { answer <- errorOf(quorate.Ask(within(t, time.Minute), shared, query{})) }()
		for range 40 {
			time.Sleep(time.Second / 2)
			c.must(errorOf(quorate.Do(within(t, 1200*time.Millisecond), shared, add{Key: "beside"})))
		}
		c.must(<-answer)
		r.mustHaveEnded(2)
	})
}

// Beside a command, inside a command, and after it has ignored its end, a query has the time limit of a call.
func TestLongQuery_GetsNoOvertime(t *testing.T) {
	withCluster(t, 1, 0, func(t *testing.T, c *cluster) {
		c.readFor(3 * time.Second)
		write, err := service.Call(add{Key: "k"})
		c.must(err)
		read, err := service.Call(query{})
		c.must(err)
		err = c.leader().Execute(within(t, time.Minute), []quorate.Call{write, read})[1].Err
		wantCode(t, err, quorate.CodeTooSlow)
		mustNotSpeakOfWrites(t, err)

		time.Sleep(time.Minute)
		c.apply = func(tx *quorate.Tx) error { return errorOf(quorate.Ask(tx.Context(), c.leader(), query{})) }
		wantCode(t, errorOf(quorate.Do(within(t, time.Minute), c.leader(), command{})), quorate.CodeTooSlow)

		time.Sleep(time.Minute)
		c.read = func(view *quorate.View) error {
			for ; c.released.Err() == nil; time.Sleep(10 * time.Millisecond) {
				func() {
					defer func() { _ = recover() }()
					counts.Get(view, "first")
				}()
			}
			return nil
		}
		began := time.Now()
		wantCode(t, errorOf(quorate.Ask(within(t, 3*time.Second), c.leader(), query{})), quorate.CodeTooSlow)
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("it was abandoned after %v", took)
		}
		c.release()
		time.Sleep(time.Second)
	})
}

// A command may pass on the error of a long query, such as one in another cluster. Each call of its frame keeps its own reply.
func TestLongQuery_ErrorFromACommand_IsFinal(t *testing.T) {
	withCluster(t, 1, 0, func(t *testing.T, c *cluster) {
		c.apply = func(*quorate.Tx) error { return retry.StillReading("at its deadline") }
		applied, err := service.Call(add{Key: "k"})
		c.must(err)
		failing, err := service.Call(command{})
		c.must(err)
		replies := c.client.Execute(within(t, 5*time.Second), []quorate.Call{applied, failing})
		if replies[0].Err != nil || c.count("k") != 1 {
			t.Errorf("the first command gets %v, and was applied %d times", replies[0].Err, c.count("k"))
		}
		wantCode(t, replies[1].Err, quorate.CodeTooSlow)
	})
}

// However many long queries one address runs, a query of another address gets about half of the turns.
func TestLongQuery_GreedyCaller_DoesNotStopOthers(t *testing.T) {
	withCluster(t, 1, 0, func(t *testing.T, c *cluster) {
		c.read = func(view *quorate.View) error {
			for range 20 {
				time.Sleep(10 * time.Millisecond)
				for range 64 {
					counts.Get(view, "first")
				}
			}
			return nil
		}
		var greedy sync.WaitGroup
		defer greedy.Wait()
		for range 30 * runtime.GOMAXPROCS(0) {
			own := c.dial("n0:7301")
			greedy.Go(func() { _, _ = quorate.Ask(within(t, 4*time.Second), own, query{}) })
		}
		other, err := client.Open(service, client.Config{Addrs: []string{"n0:7301"}, Dial: c.net.Host("other").Dial})
		c.must(err)
		defer other.Close()
		time.Sleep(time.Second / 2)
		if _, err := quorate.Ask(within(t, 2*time.Second), other, query{}); err != nil {
			t.Errorf("a query of 200 ms gets %v", err)
		}
	})
}

func TestLongQuery_Abandoned_LosesItsContext(t *testing.T) {
	withCluster(t, 1, 0, func(t *testing.T, c *cluster) {
		c.read = func(view *quorate.View) error {
			<-view.Context().Done()
			return nil
		}
		wantCode(t, errorOf(quorate.Ask(within(t, time.Minute), c.leader(), query{})), quorate.CodeTooSlow)
		c.expect(stats.Mistakes{Timeouts: 1})
	})
}

// A query with random pauses between its reads succeeds exactly if no pause exceeds the time limit and it ends before its deadline.
// The reads are lookups or the rows of one scan, which the node reads ahead.
func TestLongQuery_RandomPauses(t *testing.T) {
	const rows, slack = 150, 150 * time.Millisecond
	seeds.Check(t, func(random *rapid.T) {
		usual := rapid.SampledFrom([]time.Duration{0, time.Millisecond, 30 * time.Millisecond, 450 * time.Millisecond, 800 * time.Millisecond})
		pauses := rapid.SliceOfN(usual, 1, rows).Draw(random, "pauses")
		hangsAt := rapid.IntRange(0, 3*len(pauses)).Draw(random, "hangs at")
		deadline := time.Duration(rapid.IntRange(2, 90).Draw(random, "deadline")) * time.Second
		scans := rapid.Bool().Draw(random, "scans")
		if hangsAt < len(pauses) {
			pauses[hangsAt] = time.Second + slack
		}
		var total time.Duration
		for _, pause := range pauses {
			total += pause
		}
		end := min(deadline, time.Minute)
		var err error
		var took time.Duration
		withLocal(t, func(c *cluster, local *quoratetest.Local) {
			c.must(local.Update(context.Background(), func(tx *quorate.Tx) error {
				for i := range len(pauses) + 1 {
					counts.Add(tx, fmt.Sprint(i), 1)
				}
				return nil
			}))
			c.read = func(view *quorate.View) error { return readWithPauses(view, pauses, scans) }
			began := time.Now()
			err = errorOf(quorate.Ask(within(c.t, deadline), local, query{}))
			took = time.Since(began)
			time.Sleep(2 * time.Second) // an abandoned query ends at its next read
		})
		switch hangs := hangsAt < len(pauses); {
		case took > end+time.Second+slack:
			random.Fatalf("%v after %v", err, took)
		case !hangs && total < end && err != nil, (hangs || total > end+slack) && quorate.CodeOf(err) != quorate.CodeTooSlow:
			random.Fatalf("a query of %v gets %v after %v", total, err, took)
		}
	})
}

// readWithPauses reads a row before and after each pause.
func readWithPauses(view *quorate.View, pauses []time.Duration, scans bool) error {
	if !scans {
		counts.Get(view, "0")
		for _, pause := range pauses {
			time.Sleep(pause)
			counts.Get(view, "0")
		}
		return nil
	}
	for range counts.Range(view) {
		if len(pauses) > 0 {
			time.Sleep(pauses[0])
			pauses = pauses[1:]
		}
	}
	return nil
}

// withLocal is withCluster without nodes.
func withLocal(t *testing.T, test func(*cluster, *quoratetest.Local)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t}
		current.Store(c)
		test(c, quoratetest.NewLocal(t, service))
	})
}
