package usercode_test

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http/httptest"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/quoratetest"
)

func TestGuard_SlowTransaction_IsLocatedAndRolledBack(t *testing.T) {
	eachTransaction(t, func(t *testing.T, c *cluster, run func() error) {
		c.apply = func(tx *quorate.Tx) error {
			counts.Add(tx, "slow", 1)
			c.hang()
			aside(func() { counts.Add(tx, "slow", 1) })
			return nil
		}
		time.AfterFunc(2*time.Second, c.release)
		wantCode(t, run(), quorate.CodeTooSlow)
		<-c.released.Done()
		c.expect(stats.Mistakes{Timeouts: 1, LateUses: 1}, "(*cluster).hang", "user=ann")
		if n := c.count("slow"); n != 0 {
			t.Errorf("the counter is %d", n)
		}
	})
}

func hangInRange(view *quorate.View) error {
	for range counts.Range(view) {
		current.Load().hang()
	}
	return nil
}

func TestGuard_HungQuery_RunsOnce(t *testing.T) {
	for name, test := range map[string]struct {
		limit, deadline time.Duration
		option          quorate.Option
	}{
		"stale":          {time.Second, time.Minute, quorate.Stale(time.Minute)},
		"waiting":        {time.Second, time.Minute, quorate.Wait(time.Minute)},
		"short deadline": {time.Second, 1200 * time.Millisecond, quorate.Once("id")},
		"long limit":     {10 * time.Second, time.Minute, quorate.Once("id")},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, test.limit, func(t *testing.T, c *cluster) {
				c.read = hangInRange
				began := time.Now()
				wantCode(t, errorOf(quorate.Ask(within(t, test.deadline), c.client, query{}, test.option)), quorate.CodeTooSlow)
				if took := time.Since(began); took < test.limit || took > test.limit*11/10 || c.hung.Load() != 1 {
					t.Errorf("%d copies run after %v", c.hung.Load(), took)
				}
				c.expect(stats.Mistakes{Timeouts: 1, Runaways: 1}, "hangInRange", "operation=QUERY", "user=ann", "client=c")
			})
		})
	}
}

func TestGuard_HungCommand_RunsOnce(t *testing.T) {
	withCluster(t, 3, 10*time.Second, func(t *testing.T, c *cluster) {
		c.apply = func(tx *quorate.Tx) error { return hangInRange(&tx.View) }
		wantCode(t, errorOf(quorate.Do(within(t, time.Minute), c.client, command{})), quorate.CodeTooSlow)
		c.expect(stats.Mistakes{Timeouts: 1, Runaways: 1}, "hangInRange")
	})
}

func TestGuard_Runaways_AreBounded(t *testing.T) {
	withCluster(t, 1, 0, func(t *testing.T, c *cluster) {
		c.read = hangInRange
		for step, want := range []int64{4, 32} {
			for i := range 40 {
				wantCode(t, errorOf(quorate.Ask(t.Context(), c.client, query{step * i})), quorate.CodeTooSlow)
			}
			c.expect(stats.Mistakes{Timeouts: uint64(want), Runaways: want})
		}
		c.must(errorOf(quorate.Do(t.Context(), c.client, add{})))
		c.release()
		c.expect(stats.Mistakes{Timeouts: 32})
		c.must(errorOf(quorate.Ask(t.Context(), c.client, query{})))
	})
}

func TestGuard_Panic_IsLoggedAndCounted(t *testing.T) {
	for _, mistake := range []func(){runtime.Goexit, func() { panic("a mistake") }} {
		withCluster(t, 1, 0, func(t *testing.T, c *cluster) {
			c.read = func(*quorate.View) error {
				mistake()
				return nil
			}
			c.apply = func(tx *quorate.Tx) error { return c.read(&tx.View) }
			ctx := within(t, time.Minute)
			wantCode(t, errorOf(quorate.Ask(ctx, c.leader(), query{})), quorate.CodePanicked)
			wantCode(t, errorOf(quorate.Do(ctx, c.client, command{}, quorate.Once("order-7"))), quorate.CodePanicked)
			wantCode(t, errorOf(quorate.Do(ctx, c.leader(), echo{word{"panic in Validate"}})), quorate.CodePanicked)
			c.expect(stats.Mistakes{Panics: 3}, "call_id=order-7", "user=ann", "query.Read", "command.Apply", "echo.Validate")
		})
	}
}

func TestGuard_ValidateAndCodecs(t *testing.T) {
	for _, place := range []string{"%s in Validate", "%s in UnmarshalText", "%s in MarshalJSON", "row: %s in UnmarshalText"} {
		for mistake, want := range map[string]stats.Mistakes{"hang": {Timeouts: 2, Runaways: 2}, "panic": {Panics: 2}} {
			text := fmt.Sprintf(place, mistake)
			t.Run(text, func(t *testing.T) {
				withCluster(t, 1, 0, func(t *testing.T, c *cluster) {
					response := httptest.NewRecorder()
					request := httptest.NewRequest("POST", "http://localhost/v1/say", strings.NewReader(`{"word":"`+text+`"}`))
					request.Header.Set("Content-Type", "application/json")
					httpapi.New(httpapi.Config{Service: service, Executor: c.leader()}).Handler().ServeHTTP(response, request)
					conn, err := c.net.Host("c").Dial(t.Context(), "n0:7301")
					c.must(err)
					defer conn.Close()
					fmt.Fprintf(conn, "SAY %q\r\n", text)
					line, err := bufio.NewReader(conn).ReadString('\n')
					c.must(err)
					if response.Code < 400 || line[0] != '-' {
						t.Errorf("the answers are %s and %s", response.Body, line)
					}
					c.expect(want, "word.misbehave", "operation=SAY")
				})
			})
		}
	}
}

func TestGuard_WriteInsideACommand_IsRefused(t *testing.T) {
	withCluster(t, 3, 0, func(t *testing.T, c *cluster) {
		leader, follower, local := c.leader(), c.follower(), quoratetest.NewLocal(t, service)
		for _, test := range []struct {
			outer quorate.DB
			inner quorate.Executor
			want  quorate.Code
		}{
			{leader, leader, quorate.CodeInvalid}, {leader, follower, quorate.CodeInvalid}, {leader, c.client, quorate.CodeInvalid},
			{follower, follower, quorate.CodeInvalid}, {follower, leader, quorate.CodeInvalid}, {follower, c.client, quorate.CodeInvalid},
			{local, local, quorate.CodeInvalid}, {leader, local, ""}, {follower, local, ""}, {local, follower, ""},
		} {
			c.apply = func(*quorate.Tx) error {
				if db, ok := test.inner.(quorate.DB); ok {
					wantCode(t, db.Update(t.Context(), func(*quorate.Tx) error { return nil }), test.want)
					wantCode(t, updateOnce(t, db, func(*quorate.Tx) error { return nil }), test.want)
				}
				key := "inner"
				if test.want == "" {
					key = "elsewhere"
				}
				return errorOf(quorate.Do(t.Context(), test.inner, add{Key: key}))
			}
			wantCode(t, errorOf(quorate.Do(t.Context(), test.outer, command{})), test.want)
			wantCode(t, test.outer.Update(t.Context(), c.apply), test.want)
			wantCode(t, updateOnce(t, test.outer, c.apply), test.want)
		}
		if n := c.count("inner"); n != 0 {
			t.Errorf("%d inner commands were applied", n)
		}
	})
}

func updateOnce(t *testing.T, db quorate.DB, fn func(*quorate.Tx) error) error {
	return errorOf(quorate.UpdateOnce(t.Context(), db, quorate.CallID(rand.Text()), func(tx *quorate.Tx) (bool, error) { return true, fn(tx) }))
}

// Neither a deep stack, nor profiler labels, nor a function of another cluster hides the function.
func TestGuard_WriteInsideUpdate_IsRefusedFromAnywhere(t *testing.T) {
	withCluster(t, 3, 0, func(t *testing.T, c *cluster) {
		other := quoratetest.NewCluster(t, service, 1)
		for _, n := range []quorate.DB{c.leader(), c.follower()} {
			write := func() error { return errorOf(quorate.Do(t.Context(), n, add{Key: "inner"})) }
			c.must(n.Update(t.Context(), func(*quorate.Tx) error {
				wantCode(t, descend(300, write), quorate.CodeInvalid)
				pprof.Do(t.Context(), pprof.Labels("job", "test"), func(context.Context) { wantCode(t, write(), quorate.CodeInvalid) })
				wantCode(t, other.Update(t.Context(), func(*quorate.Tx) error { return write() }), quorate.CodeInvalid)
				wantCode(t, write(), quorate.CodeInvalid)
				return nil
			}))
			c.must(write())
		}
	})
}

func TestGuard_WriteInsideAnAbandonedUpdate_IsRefused(t *testing.T) {
	withCluster(t, 3, 0, func(t *testing.T, c *cluster) {
		for _, db := range []quorate.DB{c.leader(), c.follower(), quoratetest.NewLocal(t, service)} {
			inner := make(chan error, 1)
			wantCode(t, db.Update(t.Context(), func(*quorate.Tx) error {
				time.Sleep(2 * time.Second)
				inner <- errorOf(quorate.Do(t.Context(), db, add{Key: "inner"}))
				return nil
			}), quorate.CodeTooSlow)
			wantCode(t, <-inner, quorate.CodeInvalid)
		}
	})
}

func descend(depth int, fn func() error) error {
	if depth == 0 {
		return fn()
	}
	return descend(depth-1, fn)
}

// Goroutines that the function does not wait for may write, also from a function of another cluster.
func TestGuard_WriteBesideUpdate_IsAccepted(t *testing.T) {
	withCluster(t, 3, 0, func(t *testing.T, c *cluster) {
		local := quoratetest.NewLocal(t, service)
		for _, n := range []quorate.DB{c.leader(), c.follower()} {
			write := func(*quorate.Tx) error { return errorOf(quorate.Do(t.Context(), n, add{Key: "beside"})) }
			later := make(chan error)
			c.must(n.Update(t.Context(), func(*quorate.Tx) error {
				go func() { later <- write(nil) }()
				go func() { later <- local.Update(t.Context(), write) }()
				time.Sleep(time.Millisecond)
				return nil
			}))
			c.must(errors.Join(<-later, <-later))
		}
		if n := c.count("beside"); n != 4 {
			t.Errorf("%d of 4 commands were applied", n)
		}
	})
}

// A new leader tries the triggers before it has an entry in which to run them.
func TestGuard_CoversTheTrialOfATrigger(t *testing.T) {
	failOver := func(c *cluster, trigger func()) {
		c.trigger.Store(&trigger)
		c.crash(c.leading())
		time.Sleep(10 * time.Second)
	}
	withCluster(t, 3, 0, func(t *testing.T, c *cluster) {
		var tries atomic.Int64
		follower := c.follower()
		failOver(c, func() {
			tries.Add(1)
			wantCode(t, errorOf(quorate.Do(t.Context(), follower, add{Key: "inner"})), quorate.CodeInvalid)
		})
		if n := c.count("inner"); n != 0 || tries.Load() == 0 {
			t.Errorf("%d of %d inner commands were applied", n, tries.Load())
		}
	})
	withCluster(t, 3, 0, func(t *testing.T, c *cluster) {
		failOver(c, c.hang)
		c.expect(stats.Mistakes{Timeouts: 2, Runaways: 2})
		if named := strings.Count(c.log.String(), `operation="trigger tidy" user=`); named != 2 {
			t.Errorf("%d lines name the trigger, want those of its trial and its run:\n%s", named, c.log.String())
		}
	})
}

func TestGuard_HungQuery_FailsNoOtherQueryOfItsClient(t *testing.T) {
	withCluster(t, 1, 0, func(t *testing.T, c *cluster) {
		c.read = func(*quorate.View) error {
			if c.hung.Load() == 0 {
				c.hang()
			}
			return nil
		}
		call, err := service.Call(query{})
		c.must(err)
		replies := c.client.Execute(t.Context(), []quorate.Call{call, call})
		wantCode(t, replies[0].Err, quorate.CodeTooSlow)
		c.must(replies[1].Err)
	})
}
