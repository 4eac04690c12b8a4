package client_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// TestClient_Execute_SurvivesEachFault injects each fault into a single frame. Its call is still
// served, once.
func TestClient_Execute_SurvivesEachFault(t *testing.T) {
	for name, do := range map[string]fault{
		"never answers":                       swallow,
		"closes the connection":               hangUp,
		"closes the connection after the run": runAndHide,
		"closes the connection in the answer": runAndBreak,
		"answers twice":                       answerTwice,
		"speaks another protocol":             babble,
		"answers what is no replies":          misspell,
		"gives too many replies":              miscount,
		"answers an integer":                  speakOther,
		"refuses the frame":                   refuseFrame,
	} {
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s, %d nodes", name, nodes), func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					w := startCluster(t, nodes)
					defer w.close()
					var mu sync.Mutex
					victim := true
					for _, d := range w.nodes {
						d.fault = func(int, frame) fault {
							mu.Lock()
							defer mu.Unlock()
							if !victim {
								return serve
							}
							victim = false
							return do
						}
					}
					c := w.open()
					defer mustClose(t, c)
					for want := range int64(20) {
						got, err := inc(t.Context(), c, "k")
						if err != nil || got != want+1 {
							t.Fatalf("inc %d is %d, %v", want+1, got, err)
						}
						synctest.Wait() // so that a second answer is seen as one
					}
				})
			})
		}
	}
}

func TestClient_Execute_RetriesOnAnotherNodeUnderTheSameID(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 2)
		defer w.close()
		for _, d := range w.nodes {
			d.fault = func(n int, _ frame) fault {
				if n == 0 {
					return runAndHide
				}
				return serve
			}
		}
		c := w.open()
		defer mustClose(t, c)
		if n, err := inc(t.Context(), c, "k"); err != nil || n != 1 {
			t.Fatalf("inc is %d, %v", n, err)
		}
		a, b := w.nodes[0].seen(), w.nodes[1].seen()
		if len(a) == 0 || len(b) == 0 || a[0].calls[0].ID != b[0].calls[0].ID {
			t.Errorf("the nodes saw %v and %v", a, b)
		}
	})
}

func TestClient_Execute_ReturnsByItsDeadline(t *testing.T) {
	testkit.Long(t)
	for name, prepare := range map[string]func(w *fakeCluster){
		"frozen before": func(w *fakeCluster) {
			for _, d := range w.nodes {
				d.freeze()
			}
		},
		"cut off": func(w *fakeCluster) {
			for i := range w.nodes {
				w.net.Cut("c", fmt.Sprintf("n%d", i))
			}
		},
		"never answer": func(w *fakeCluster) {
			for _, d := range w.nodes {
				d.fault = func(int, frame) fault { return swallow }
			}
		},
		"refuse each frame": func(w *fakeCluster) {
			for _, d := range w.nodes {
				d.fault = func(int, frame) fault { return refuseFrame }
			}
		},
		"gone": func(w *fakeCluster) {
			for _, d := range w.nodes {
				d.close()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := startCluster(t, 3)
				defer w.close()
				prepare(w)
				c := w.open()
				defer mustClose(t, c)
				for _, timeout := range []time.Duration{time.Microsecond, time.Millisecond, 70 * time.Millisecond, time.Second, 20 * time.Second, time.Hour} {
					begun := time.Now()
					_, err := inc(within(t, timeout), c, "k")
					took := time.Since(begun)
					if err == nil || took > min(timeout, 30*time.Minute) {
						t.Errorf("timeout %v: %v after %v", timeout, err, took)
					}
					if surely := name != "never answer"; surely == quorate.OutcomeUnknown(err) {
						t.Errorf("timeout %v: %v, outcome unknown: %v", timeout, err, !surely)
					}
				}
				if w.state.Index != 0 {
					t.Errorf("%d commands ran", w.state.Index)
				}
			})
		})
	}
}

func TestClient_Execute_WithoutADeadline_UsesTimeout(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		w.nodes[0].freeze()
		c := w.open(func(config *client.Config) { config.Timeout = 700 * time.Millisecond })
		defer mustClose(t, c)
		begun := time.Now()
		_, err := inc(context.Background(), c, "k")
		if took := time.Since(begun); err == nil || took > 700*time.Millisecond || took < 500*time.Millisecond {
			t.Errorf("%v after %v", err, took)
		}
	})
}

func TestClient_Execute_ReturnsWhenCanceled(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		w.nodes[0].fault = func(int, frame) fault { return swallow }
		c := w.open()
		defer mustClose(t, c)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		begun := time.Now()
		_, err := inc(ctx, c, "k")
		if took := time.Since(begun); !quorate.OutcomeUnknown(err) || took != time.Second {
			t.Errorf("%v after %v", err, took)
		}
		if _, err := inc(ctx, c, "k"); err == nil || quorate.OutcomeUnknown(err) {
			t.Errorf("with a context that has ended: %v", err)
		}
	})
}

func TestClient_FrozenNode_CostsPartOfTheTimeout(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 3)
		defer w.close()
		c := w.open()
		defer mustClose(t, c)
		if _, err := inc(t.Context(), c, "warm"); err != nil {
			t.Fatal(err)
		}
		var frozen *fakeNode
		for _, d := range w.nodes {
			if len(d.seen()) > 0 {
				frozen = d
			}
		}
		frozen.freeze()
		var group sync.WaitGroup
		for range 100 {
			group.Go(func() {
				begun := time.Now()
				if _, err := inc(within(t, 3*time.Second), c, "k"); err != nil {
					t.Error(err)
				}
				if took := time.Since(begun); took > 1100*time.Millisecond {
					t.Errorf("a call with 3 s took %v", took)
				}
			})
		}
		group.Wait()
		// Later calls do not use the frozen node.
		begun := time.Now()
		if _, err := inc(within(t, 3*time.Second), c, "k"); err != nil {
			t.Error(err)
		}
		if took := time.Since(begun); took > 0 {
			t.Errorf("the next call took %v", took)
		}
		// It runs its frames late, which changes nothing.
		frozen.thaw()
		synctest.Wait()
		if n, err := inc(t.Context(), c, "k"); err != nil || n != 102 {
			t.Errorf("the counter is %d, %v", n, err)
		}
	})
}

func TestClient_FrozenNode_ConnectionIsClosed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		c := w.open()
		defer mustClose(t, c)
		if _, err := inc(t.Context(), c, "warm"); err != nil {
			t.Fatal(err)
		}
		w.nodes[0].freeze()
		var group sync.WaitGroup
		group.Go(func() {
			if n, err := inc(within(t, 20*time.Second), c, "k"); err != nil || n != 1 {
				t.Errorf("inc is %d, %v", n, err)
			}
		})
		time.Sleep(5 * time.Second)
		w.nodes[0].thaw()
		group.Wait()
		if n := w.nodes[0].accepted.Load(); n < 2 {
			t.Errorf("%d connections were made", n)
		}
	})
}

// busy is a slow executor that runs one slice after the other.
type busy struct {
	quorate.Executor
	each time.Duration
	mu   chan struct{}
}

func (b busy) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	b.mu <- struct{}{}
	defer func() { <-b.mu }()
	time.Sleep(b.each)
	return b.Executor.Execute(ctx, calls)
}

func TestClient_BusyNode_GetsNoRetries(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		w.nodes[0].executor = busy{w.nodes[0].executor, 10 * time.Millisecond, make(chan struct{}, 1)}
		c := w.open(func(config *client.Config) { config.ConnsPerNode = 1 })
		defer mustClose(t, c)
		const callers = 100
		var group sync.WaitGroup
		for range callers {
			group.Go(func() {
				// The last is answered after 1 s, and an attempt has a third of 2 s.
				if _, err := inc(within(t, 2*time.Second), c, "k"); err != nil {
					t.Error(err)
				}
			})
		}
		group.Wait()
		if n := w.nodes[0].frames.Load(); n != callers {
			t.Errorf("%d frames for %d calls", n, callers)
		}
	})
}

func TestClient_RestartedNode_IsUsedAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 2)
		defer w.close()
		c := w.open()
		defer mustClose(t, c)
		want := int64(0)
		for round := range 10 {
			gone := round % 2
			w.nodes[gone].close()
			for range 5 {
				want++
				if n, err := inc(t.Context(), c, "k"); err != nil || n != want {
					t.Fatalf("round %d: inc is %d, want %d, %v", round, n, want, err)
				}
			}
			w.restart(gone)
			time.Sleep(time.Second)
		}
	})
}

func TestClient_Execute_WaitsForANode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		w.nodes[0].close()
		c := w.open()
		defer mustClose(t, c)
		var group sync.WaitGroup
		group.Go(func() {
			if _, err := inc(t.Context(), c, "k"); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(3 * time.Second)
		w.restart(0)
		group.Wait()
	})
}

// scripted answers frames with a list of replies, and then serves them.
func scripted(served quorate.Executor, script ...quorate.Reply) quorate.Executor {
	var mu sync.Mutex
	return inmem.Func(func(ctx context.Context, calls []quorate.Call) []quorate.Reply {
		mu.Lock()
		defer mu.Unlock()
		if len(script) == 0 {
			return served.Execute(ctx, calls)
		}
		next := script[0]
		script = script[1:]
		replies := make([]quorate.Reply, len(calls))
		for i := range replies {
			replies[i] = next
		}
		return replies
	})
}

func fails(code quorate.Code, unknown bool, revision uint64) quorate.Reply {
	return quorate.Reply{Revision: revision, Err: &quorate.Error{Code: code, OutcomeUnknown: unknown, Message: "scripted"}}
}

func TestClient_Execute_RetriesByError(t *testing.T) {
	for _, c := range []struct {
		name  string
		reply quorate.Reply
		again bool
	}{
		{"no leader", fails(quorate.CodeUnavailable, false, 0), true},
		{"leadership lost", fails(quorate.CodeUnavailable, true, 0), true},
		{"a full queue", fails(quorate.CodeOverloaded, false, 0), true},
		{"a fault of the node", fails(quorate.CodeInternal, true, 0), true},
		{"no room for the answer", fails(quorate.CodeOverloaded, false, 7), true},
		{"a command that says unavailable", fails(quorate.CodeUnavailable, false, 7), false},
		{"a conflict", fails(quorate.CodeConflict, false, 7), false},
		{"a code of the service", fails("sold_out", false, 7), false},
		{"an operation that finds its arguments invalid", fails(quorate.CodeInvalid, false, 7), false},
		{"one node that refuses valid arguments", fails(quorate.CodeInvalid, false, 0), true},
		{"one node without the operation", fails(quorate.CodeUnknownOperation, false, 0), true},
		{"an answer that is lost", fails(quorate.CodeTooLarge, true, 7), false},
		{"a used id", fails(quorate.CodeIDReused, false, 7), false},
		{"a panic", fails(quorate.CodePanicked, false, 7), false},
		{"one node with an old copy", fails(quorate.CodeTooStale, false, 0), true},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := startCluster(t, 2)
				defer w.close()
				on := scripted(w.nodes[0].executor, c.reply)
				for _, d := range w.nodes {
					d.executor = on
				}
				client := w.open()
				defer mustClose(t, client)
				n, err := inc(t.Context(), client, "k")
				if c.again && (err != nil || n != 1) {
					t.Errorf("inc is %d, %v, want it tried again", n, err)
				}
				want, _ := errors.AsType[*quorate.Error](c.reply.Err)
				got, ok := errors.AsType[*quorate.Error](err)
				if !c.again && (!ok || got.Code != want.Code || got.OutcomeUnknown != want.OutcomeUnknown || got.Message != want.Message) {
					t.Errorf("error %v, want %v as it is", err, want)
				}
			})
		})
	}
}

func TestClient_Execute_RetriesAnOverloadedCommandOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		w.nodes[0].executor = inmem.Func(func(context.Context, []quorate.Call) []quorate.Reply {
			return []quorate.Reply{fails(quorate.CodeOverloaded, false, 7)} // remembered: always the same
		})
		c := w.open()
		defer mustClose(t, c)
		if _, err := inc(t.Context(), c, "k"); quorate.CodeOf(err) != quorate.CodeOverloaded || quorate.OutcomeUnknown(err) {
			t.Error(err)
		}
		if n := w.nodes[0].frames.Load(); n != 2 {
			t.Errorf("%d frames", n)
		}
	})
}

func TestClient_StaleQuery_IsRetriedUntilTheDeadline(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 3)
		defer w.close()
		for _, d := range w.nodes {
			d.executor = inmem.Func(func(_ context.Context, calls []quorate.Call) []quorate.Reply {
				return []quorate.Reply{fails(quorate.CodeTooStale, false, 0)}
			})
		}
		c := w.open()
		defer mustClose(t, c)
		begun := time.Now()
		_, err := quorate.Ask(t.Context(), c, kv.Get{Key: "k"}, quorate.Stale(time.Second))
		if took := time.Since(begun); quorate.CodeOf(err) != quorate.CodeTooStale || took < 4*time.Second {
			t.Errorf("%v after %v", err, took)
		}
	})
}

func TestClient_Execute_KeepsAnEarlierUnknownOutcome(t *testing.T) {
	for _, last := range []quorate.Reply{
		fails(quorate.CodeUnavailable, false, 0),
		fails(quorate.CodeOverloaded, false, 0),
		fails(quorate.CodeInvalid, false, 0),
		fails(quorate.CodeUnknownOperation, false, 0),
		fails(quorate.CodeOverloaded, false, 9),
	} {
		inBubble(t, func(t *testing.T) {
			w := startCluster(t, 2)
			defer w.close()
			lost := fails(quorate.CodeUnavailable, true, 0)
			always := inmem.Func(func(context.Context, []quorate.Call) []quorate.Reply { return []quorate.Reply{last} })
			on := scripted(always, lost)
			for _, d := range w.nodes {
				d.executor = on
			}
			c := w.open()
			defer mustClose(t, c)
			_, err := inc(t.Context(), c, "k")
			if !quorate.OutcomeUnknown(err) || quorate.CodeOf(err) != quorate.CodeOf(last.Err) {
				t.Errorf("last answer %v: the call returned %v", last.Err, err)
			}
		})
	}
}

// The node is silent at the deadline, but has named an error before.
func TestClient_Execute_NamesAnEarlierErrorAtTheDeadline(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		refusal := quorate.Errorf(quorate.CodeUnavailable, "no leader")
		w.nodes[0].executor = scripted(nil, quorate.Reply{Err: refusal})
		w.nodes[0].fault = func(n int, _ frame) fault {
			if n == 0 {
				return serve
			}
			return swallow
		}
		c := w.open()
		defer mustClose(t, c)
		// Too short for a third attempt.
		_, err := inc(within(t, 100*time.Millisecond), c, "k")
		if !quorate.OutcomeUnknown(err) || !strings.HasSuffix(err.Error(), "the deadline passed; an earlier attempt failed: n0:7301: no leader") {
			t.Errorf("error %v", err)
		}
	})
}

func TestClient_Execute_CachedReplyDecidesTheOutcome(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		conflict := fails(quorate.CodeConflict, false, 9)
		w.nodes[0].executor = scripted(nil, fails(quorate.CodeUnavailable, true, 0), conflict)
		c := w.open()
		defer mustClose(t, c)
		_, err := inc(t.Context(), c, "k")
		if quorate.CodeOf(err) != quorate.CodeConflict || quorate.OutcomeUnknown(err) {
			t.Errorf("%v", err)
		}
	})
}

func TestClient_Execute_RetriesOnlyTheEndOfASlice(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		served := w.nodes[0].executor
		first := true
		w.nodes[0].executor = inmem.Func(func(ctx context.Context, calls []quorate.Call) []quorate.Reply {
			if !first {
				return served.Execute(ctx, calls)
			}
			first = false
			replies := served.Execute(ctx, calls[:2])
			return append(replies, fails(quorate.CodeUnavailable, false, 0), fails(quorate.CodeUnavailable, false, 0))
		})
		c := w.open()
		defer mustClose(t, c)
		call := mustCall(t, kv.Inc{Key: "k"})
		for i, r := range c.Execute(t.Context(), []quorate.Call{call, call, call, call}) {
			if r.Err != nil || r.Value.Int() != int64(i)+1 {
				t.Errorf("reply %d: %+v", i, r)
			}
		}
		if seen := w.nodes[0].seen(); len(seen) != 2 || len(seen[1].calls) != 2 {
			t.Errorf("the frames are %v", seen)
		}
	})
}

func TestClient_Execute_StopsAfterAnUnknownOutcome(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		w.nodes[0].executor = inmem.Func(func(_ context.Context, calls []quorate.Call) []quorate.Reply {
			return []quorate.Reply{fails(quorate.CodeTooLarge, true, 7), fails(quorate.CodeUnavailable, false, 0)}
		})
		c := w.open()
		defer mustClose(t, c)
		call := mustCall(t, kv.Inc{Key: "k"})
		replies := c.Execute(t.Context(), []quorate.Call{call, call})
		if !quorate.OutcomeUnknown(replies[0].Err) || quorate.CodeOf(replies[1].Err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(replies[1].Err) {
			t.Errorf("%v, %v", replies[0].Err, replies[1].Err)
		}
		if n := w.nodes[0].frames.Load(); n != 1 {
			t.Errorf("%d frames", n)
		}
	})
}

func TestClient_Execute_LostAnswerToASlice(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 2)
		defer w.close()
		for _, d := range w.nodes {
			d.fault = func(n int, _ frame) fault {
				if n == 0 {
					return runAndHide
				}
				return serve
			}
		}
		c := w.open()
		defer mustClose(t, c)
		call := mustCall(t, kv.Inc{Key: "k"})
		for i, r := range c.Execute(t.Context(), []quorate.Call{call, call, call}) {
			if r.Err != nil || r.Value.Int() != int64(i)+1 {
				t.Errorf("reply %d: %+v", i, r)
			}
		}
	})
}

func TestClient_Execute_RefusesTooManyCalls(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		w.nodes[0].freeze()
		c := w.open()
		ctx, cancel := context.WithCancel(t.Context())
		call := mustCall(t, kv.Put{Key: "k", Value: values.Bytes(string(make([]byte, 1<<20-200)))})
		var group sync.WaitGroup
		for range 63 {
			group.Go(func() { c.Execute(ctx, []quorate.Call{call}) })
		}
		synctest.Wait()
		begun := time.Now()
		reply := c.Execute(t.Context(), []quorate.Call{call, call})[1]
		if quorate.CodeOf(reply.Err) != quorate.CodeOverloaded || quorate.OutcomeUnknown(reply.Err) || time.Since(begun) > 0 {
			t.Errorf("%v after %v", reply.Err, time.Since(begun))
		}
		cancel()
		group.Wait()
		w.nodes[0].thaw()
		if _, err := inc(t.Context(), c, "n"); err != nil {
			t.Errorf("after the queue is empty: %v", err)
		}
		mustClose(t, c)
	})
}

func TestClient_Execute_NeverSendsAnAbandonedFrame(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		c := w.open(func(config *client.Config) { config.ConnsPerNode = 1 })
		defer mustClose(t, c)
		if _, err := inc(t.Context(), c, "warm"); err != nil {
			t.Fatal(err)
		}
		w.nodes[0].freeze()
		// One large call fills the buffer of the connection, so that the writer blocks.
		var group sync.WaitGroup
		large := kv.Put{Key: "large", Value: values.Bytes(string(make([]byte, 1<<20-200)))}
		group.Go(func() { _, _ = quorate.Do(within(t, 400*time.Millisecond), c, large) })
		synctest.Wait()
		for range 10 {
			if _, err := inc(within(t, 10*time.Millisecond), c, "k"); err == nil || quorate.OutcomeUnknown(err) {
				t.Errorf("after a call that blocks the writer: %v", err)
			}
		}
		w.nodes[0].thaw()
		group.Wait()
		if n, err := inc(t.Context(), c, "k"); err != nil || n != 1 {
			t.Errorf("after ten calls that were not applied inc is %d, %v", n, err)
		}
	})
}
