package batch_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/batch"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/values"
)

// raftLog is a log in memory: it keeps the calls of each entry and answers each call
// with its first argument.
type raftLog struct {
	// gate, if not nil, blocks each entry until a value is sent.
	gate chan error
	// callsMax is how many calls an entry takes; 0: all.
	callsMax int

	mu      sync.Mutex
	entries [][]string // the first arguments of the calls of each
	sizes   []int
}

func (l *raftLog) replicate(calls []quorate.Call) ([]quorate.Reply, error) {
	if l.callsMax > 0 {
		calls = calls[:min(len(calls), l.callsMax)]
	}
	texts, size := make([]string, len(calls)), 0
	for i, c := range calls {
		texts[i] = string(bridge.Raw(&c).Args[0])
		size += entry.CallSize(&c)
	}
	l.mu.Lock()
	l.entries = append(l.entries, texts)
	l.sizes = append(l.sizes, size)
	index := uint64(len(l.entries))
	l.mu.Unlock()
	if l.gate != nil {
		err := <-l.gate
		for i, c := range calls {
			texts[i] = string(bridge.Raw(&c).Args[0]) // the caller must not have changed it
		}
		if err != nil {
			return refused(calls, err)
		}
	}
	replies := make([]quorate.Reply, len(calls))
	for i, text := range texts {
		replies[i] = quorate.Reply{Value: values.Bytes(text), Revision: index}
	}
	return replies, nil
}

// refused returns the replies to calls whose entry failed.
func refused(calls []quorate.Call, err error) ([]quorate.Reply, error) {
	return slices.Repeat([]quorate.Reply{{Err: err}}, len(calls)), err
}

// seen returns the first arguments of the calls of each entry so far.
func (l *raftLog) seen() [][]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.entries)
}

func call(text string) quorate.Call {
	return bridge.Wire{Name: "SAY", Args: [][]byte{[]byte(text)}}.Call()
}

// large is a call that takes about size bytes.
func large(text string, size int) quorate.Call {
	c := call(text)
	bridge.Raw(&c).Args = append(bridge.Raw(&c).Args, filler[:size])
	return c
}

// filler is shared: the bytes of a call are never modified.
var filler = bytes.Repeat([]byte{'x'}, 1<<20)

func calls(texts ...string) []quorate.Call {
	var all []quorate.Call
	for _, text := range texts {
		all = append(all, call(text))
	}
	return all
}

// inBubble runs f on virtual time with a log and a batcher. All goroutines must have
// ended when f returns.
func inBubble(t *testing.T, f func(t *testing.T, l *raftLog, b *batch.Batcher)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &raftLog{gate: make(chan error)}
		b := newBatcher(l.replicate)
		f(t, l, b)
	})
}

// start calls Do on another goroutine.
func start(ctx context.Context, b *batch.Batcher, calls ...quorate.Call) chan []quorate.Reply {
	answered := make(chan []quorate.Reply, 1)
	go func() { answered <- b.Do(ctx, calls) }()
	synctest.Wait()
	return answered
}

// mustSay checks that the replies belong to the calls with these texts.
func mustSay(t testing.TB, replies []quorate.Reply, texts ...string) {
	t.Helper()
	if len(replies) != len(texts) {
		t.Fatalf("%d replies to %d calls", len(replies), len(texts))
	}
	for i, r := range replies {
		if got := r.Value.Text(); r.Err != nil || got != texts[i] {
			t.Fatalf("answer %d is %q (%v), want %q", i, got, r.Err, texts[i])
		}
	}
}

// mustFail checks that all replies are errors with this code and outcome.
func mustFail(t testing.TB, replies []quorate.Reply, code quorate.Code, unknown bool) {
	t.Helper()
	for i, r := range replies {
		e, ok := errors.AsType[*quorate.Error](r.Err)
		if !ok || e.Code != code || e.OutcomeUnknown != unknown {
			t.Fatalf("answer %d is %+v, want %s and %s", i, r.Err, code, retry.Outcome(unknown))
		}
	}
}

func TestBatcher_Do_SendsASingleCallAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		began := time.Now()
		answered := start(t.Context(), b, call("a"))
		if got := fmt.Sprint(l.seen()); got != "[[a]]" {
			t.Fatalf("the log has %s", got)
		}
		l.gate <- nil
		mustSay(t, <-answered, "a")
		if waited := time.Since(began); waited != 0 {
			t.Errorf("the call waited %v", waited)
		}
		b.Close()
	})
}

func TestBatcher_HasSeveralCallers(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		defer b.Close()
		start(t.Context(), b, calls("a", "b")...)
		alone := b.HasSeveralCallers()
		go b.ProposeTime(t.Context())
		synctest.Wait()
		both := b.HasSeveralCallers()
		close(l.gate)
		synctest.Wait()
		if afterwards := b.HasSeveralCallers(); alone || !both || afterwards {
			t.Errorf("with one caller: %v; with two: %v; afterwards: %v", alone, both, afterwards)
		}
	})
}

func TestBatcher_Do_QueuedCallsShareAnEntry(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		var answers []chan []quorate.Reply
		for _, text := range []string{"a", "b", "c", "d", "e"} {
			answers = append(answers, start(t.Context(), b, call(text)))
		}
		got := l.seen()
		inFlight := len(got)
		for _, texts := range got {
			if len(texts) != 1 {
				t.Fatalf("the log has %v: calls shared an entry while none was in flight", got)
			}
		}
		l.gate <- nil
		synctest.Wait()
		if got = l.seen(); len(got) != inFlight+1 || len(got[inFlight]) != 5-inFlight {
			t.Fatalf("the log has %v: the queued calls did not share an entry", got)
		}
		for range inFlight {
			l.gate <- nil
		}
		for i, text := range []string{"a", "b", "c", "d", "e"} {
			mustSay(t, <-answers[i], text)
		}
		b.Close()
	})
}

func TestBatcher_Do_AnswersEachCallerOfALargeBatch(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		l.callsMax = 200 // the callers of one entry are woken while the next one executes
		var answers []chan []quorate.Reply
		for i := range 500 {
			answers = append(answers, start(t.Context(), b, call(strconv.Itoa(i))))
		}
		close(l.gate)
		for i, answer := range answers {
			mustSay(t, <-answer, strconv.Itoa(i))
		}
		b.Close()
	})
}

func TestBatcher_Do_LimitsTheSizeOfABatch(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		// An entry is in flight, so that the other calls wait.
		var answers []chan []quorate.Reply
		for range 8 {
			answers = append(answers, start(t.Context(), b, call("first")))
		}
		before := len(l.seen())
		const count, size = 40, 30 << 10
		for i := range count {
			answers = append(answers, start(t.Context(), b, large(fmt.Sprint(i), size)))
		}
		answers = append(answers, start(t.Context(), b, large("huge", 1<<20)))
		answers = append(answers, start(t.Context(), b, call("last")))
		close(l.gate)
		for _, answered := range answers {
			if r := <-answered; r[0].Err != nil {
				t.Fatal(r[0].Err)
			}
		}
		all := 0
		for i, texts := range l.seen()[before:] {
			all += len(texts)
			size := l.sizes[before+i]
			switch {
			case slices.Contains(texts, "huge"):
				if len(texts) != 1 {
					t.Errorf("the large call shares an entry with %v", texts)
				}
			case size > batch.BytesMax:
				t.Errorf("the calls of an entry have %d bytes", size)
			case len(texts) > 1 && !slices.Contains(texts, "last") && size < batch.BytesMax/2:
				t.Errorf("an entry has only %d bytes although more calls were waiting", size)
			}
		}
		if want := count + 2 + 8 - before; all != want {
			t.Errorf("%d calls were proposed, want %d", all, want)
		}
		b.Close()
	})
}

// A single call is in the next entry, whatever else is waiting, and the long ones come to their turn.
func TestBatcher_Do_ShortCallsPassLongOnes(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		first := start(t.Context(), b, call("first"))
		var long []chan []quorate.Reply
		for range 20 {
			long = append(long, start(t.Context(), b, large("large", 100<<10)), start(t.Context(), b, calls(strings.Fields(strings.Repeat("many ", 100))...)...))
		}
		for entries := 2; entries <= 10; entries++ {
			short := start(t.Context(), b, call("short"))
			l.gate <- nil
			synctest.Wait()
			seen := l.seen()
			if newest := seen[len(seen)-1]; len(seen) != entries || newest[0] != "short" || len(newest) < 2 || len(newest) > 2500 {
				t.Fatalf("entry %d has %d calls: %.50q", len(seen), len(newest), newest)
			}
			defer func() { mustSay(t, <-short, "short") }()
		}
		close(l.gate)
		mustSay(t, <-first, "first")
		for _, answered := range long {
			<-answered
		}
		b.Close()
	})
}

// A short call waits for the entry before its own, so long ones share few entries only while there are
// no short ones.
func TestBatcher_Do_LongCallsLeaveRoomForShortOnes(t *testing.T) {
	testkit.Concurrent(t)
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		short := start(t.Context(), b, call("short"))
		var long []chan []quorate.Reply
		for range 1000 {
			long = append(long, start(t.Context(), b, calls(strings.Fields(strings.Repeat("many ", 100))...)...))
		}
		synctest.Wait()
		close(l.gate)
		mustSay(t, <-short, "short")
		for _, answered := range long {
			<-answered
		}
		seen := l.seen()
		if second, last := len(seen[1]), len(seen[len(seen)-2]); second > 1000 || last < 5*second {
			t.Errorf("entries with long calls have %d calls after a short one, and %d later", second, last)
		}
		b.Close()
	})
}

func TestBatcher_Do_KeepsOrderAcrossEntries(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		var all []quorate.Call
		var texts []string
		for i := range 30 {
			texts = append(texts, fmt.Sprint(i))
			all = append(all, large(texts[i], 50<<10))
		}
		answered := start(t.Context(), b, all...)
		for len(l.seen()) < 6 {
			if got := l.seen(); len(slices.Concat(got...)) > 5*len(got) {
				t.Fatalf("the log has %v", got)
			}
			l.gate <- nil
			synctest.Wait()
		}
		l.gate <- nil
		mustSay(t, <-answered, texts...)
		if got := slices.Concat(l.seen()...); !slices.Equal(got, texts) {
			t.Errorf("the log has %v", got)
		}
		b.Close()
	})
}

func TestBatcher_Do_DoesNotTryCallsAfterAFailedEntry(t *testing.T) {
	for _, unknown := range []bool{false, true} {
		t.Run(retry.Outcome(unknown), func(t *testing.T) {
			inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
				answered := start(t.Context(), b,
					large("a", 200<<10), large("b", 200<<10), large("c", 200<<10))
				l.gate <- nil
				synctest.Wait()
				l.gate <- &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: unknown, Message: "no"}
				replies := <-answered
				mustSay(t, replies[:1], "a")
				mustFail(t, replies[1:2], quorate.CodeUnavailable, unknown)
				mustFail(t, replies[2:], quorate.CodeUnavailable, false)
				if len(replies) != 3 || !strings.Contains(replies[2].Err.Error(), "not tried") {
					t.Errorf("the calls after the failed one were answered %v", replies[2:])
				}
				if got := fmt.Sprint(l.seen()); got != "[[a] [b]]" {
					t.Errorf("the log has %s", got)
				}
				b.Close()
			})
		})
	}
}

func TestBatcher_Do_OutcomeAfterTheDeadline(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var proposed []chan []quorate.Reply
		for len(l.seen()) == len(proposed) {
			proposed = append(proposed, start(ctx, b, call("proposed")))
		}
		// The last one is still in the queue.
		waiting := proposed[len(proposed)-1]
		proposed = proposed[:len(proposed)-1]
		lasting := start(t.Context(), b, call("lasting"))
		mustFail(t, <-waiting, quorate.CodeUnavailable, false)
		for _, answered := range proposed {
			mustFail(t, <-answered, quorate.CodeUnavailable, true)
		}
		if waited := time.Until(must(ctx.Deadline())); waited != 0 {
			t.Errorf("the calls were answered %v before the deadline", waited)
		}
		close(l.gate)
		mustSay(t, <-lasting, "lasting")
		mustFail(t, b.Do(ctx, calls("late")), quorate.CodeUnavailable, false)
		b.Close()
		if got := l.seen(); len(slices.Concat(got...)) != len(proposed)+1 || fmt.Sprint(got[len(proposed)]) != "[lasting]" {
			t.Errorf("the log has %v: a call was proposed after its deadline", got)
		}
	})
}

func must(deadline time.Time, _ bool) time.Time { return deadline }

// A caller whose context has ended may reuse the memory of its calls at once, even if
// they are in flight.
func TestBatcher_Do_DoesNotReadCallsAfterItReturned(t *testing.T) {
	l := new(raftLog)
	b := newBatcher(l.replicate)
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			sent := slices.Repeat([]quorate.Call{call("a")}, 100)
			for round := range 200 {
				for i := range sent {
					bridge.Raw(&sent[i]).Args[0][0] = 'a'
				}
				ctx, cancel := context.WithCancel(t.Context())
				go cancel()
				for _, r := range b.Do(ctx, sent) {
					if r.Err == nil && r.Value.Text() != "a" {
						t.Errorf("round %d: the answer is %q", round, r.Value.Text())
					}
				}
				for i := range sent {
					bridge.Raw(&sent[i]).Args[0][0] = 'b'
				}
			}
		})
	}
	callers.Wait()
	b.Close()
	for _, text := range slices.Concat(l.seen()...) {
		if text != "a" {
			t.Fatalf("the log has %q, written after Do had returned", text)
		}
	}
}

// The caller gives up while its call is in the queue.
func TestBatcher_Do_MakesNoEntryOfWithdrawnCalls(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		first := start(t.Context(), b, call("first"))
		ctx, cancel := context.WithCancel(t.Context())
		late := start(ctx, b, call("late"))
		cancel()
		mustFail(t, <-late, quorate.CodeUnavailable, false)
		l.gate <- nil
		mustSay(t, <-first, "first")
		synctest.Wait()
		close(l.gate)
		b.Close()
		if got := fmt.Sprint(l.seen()); got != "[[first]]" {
			t.Errorf("the log has %s", got)
		}
	})
}

// Two of the callers give up while an earlier entry of the same batch is in flight.
func TestBatcher_Do_SkipsAbandonedCalls(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		l.callsMax = 1
		ctx, cancel := context.WithCancel(t.Context())
		first := start(t.Context(), b, call("first"))
		second := start(t.Context(), b, call("second"))
		impatient := start(ctx, b, calls("third", "fourth")...)
		fifth := start(t.Context(), b, call("fifth"))
		sixth := start(ctx, b, call("sixth"))
		l.gate <- nil
		synctest.Wait() // the others are one batch; the entry with "second" is in flight
		cancel()
		mustFail(t, <-impatient, quorate.CodeUnavailable, true)
		mustFail(t, <-sixth, quorate.CodeUnavailable, true)
		l.gate <- nil
		l.gate <- nil
		mustSay(t, <-first, "first")
		mustSay(t, <-second, "second")
		mustSay(t, <-fifth, "fifth")
		b.Close()
		if got := fmt.Sprint(l.seen()); got != "[[first] [second] [fifth]]" {
			t.Errorf("the log has %s", got)
		}
	})
}

func TestBatcher_Do_CopiesTheCallsItExecutes(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		ctx, cancel := context.WithCancel(t.Context())
		sent := calls("a")
		answered := start(ctx, b, sent...)
		cancel()
		mustFail(t, <-answered, quorate.CodeUnavailable, true)
		bridge.Raw(&sent[0]).Args[0][0] = 'b'
		close(l.gate)
		b.Close()
		if got := fmt.Sprint(l.seen()); got != "[[a]]" {
			t.Errorf("the log has %s, written after Do had returned", got)
		}
	})
}

func TestBatcher_Do_DeadlineBetweenTwoEntries(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		ctx, cancel := context.WithCancel(t.Context())
		answered := start(ctx, b, large("a", 200<<10), large("b", 200<<10))
		cancel()
		synctest.Wait()
		replies := <-answered
		mustFail(t, replies[:1], quorate.CodeUnavailable, true)
		mustFail(t, replies[1:], quorate.CodeUnavailable, false)
		close(l.gate)
		b.Close()
		if got := fmt.Sprint(l.seen()); got != "[[a]]" {
			t.Errorf("the log has %s", got)
		}
	})
}

// from returns copies of calls that come from an address.
func from(address string, calls ...quorate.Call) []quorate.Call {
	calls = slices.Clone(calls)
	for i := range calls {
		bridge.Raw(&calls[i]).Address = address
	}
	return calls
}

// An address with a backlog of many entries does not keep another one out of the next entries.
func TestBatcher_Do_CallersTakeTurns(t *testing.T) {
	for _, size := range []int{3 << 10, 100 << 10} {
		inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
			var want []string
			for i := range 300 {
				want = append(want, strconv.Itoa(i))
				start(t.Context(), b, from("greedy", large(want[i], size))...)
			}
			polite := start(t.Context(), b, from("polite", large("polite", size))...)
			close(l.gate)
			if entry := (<-polite)[0].Revision; entry == 0 || entry > 3 {
				t.Errorf("calls of %d bytes: that of the other address is in entry %d", size, entry)
			}
			synctest.Wait()
			got := slices.DeleteFunc(slices.Concat(l.seen()...), func(text string) bool { return text == "polite" })
			if !slices.Equal(got, want) {
				t.Errorf("calls of %d bytes were executed in the order %v", size, got)
			}
			b.Close()
		})
	}
}

func TestBatcher_Do_RefusesCallsWhenTheQueueIsFull(t *testing.T) {
	for _, c := range []struct {
		name string
		each []quorate.Call // the calls of each caller
		fit  int            // how many of them fit the share of one address
	}{
		{"calls", calls(slices.Repeat([]string{"x"}, 4<<10)...), 12},
		{"bytes", []quorate.Call{large("x", 1<<20)}, 47},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
				var waiting []chan []quorate.Reply
				inFlight := 0
				for ; len(l.seen()) == len(waiting); inFlight++ {
					waiting = append(waiting, start(t.Context(), b, c.each...))
				}
				// One of them is in the queue already.
				for range c.fit - 1 {
					waiting = append(waiting, start(t.Context(), b, c.each...))
				}
				began := time.Now()
				mustFail(t, b.Do(t.Context(), c.each), quorate.CodeOverloaded, false)
				if waited := time.Since(began); waited != 0 {
					t.Errorf("the refusal took %v", waited)
				}
				waiting = append(waiting, start(t.Context(), b, from("another", c.each...)...))
				close(l.gate)
				for i, answered := range waiting {
					if r := <-answered; r[len(r)-1].Err != nil {
						t.Fatalf("caller %d of %d: %v", i, len(waiting), r[len(r)-1].Err)
					}
				}
				mustSay(t, b.Do(t.Context(), calls("after")), "after")
				b.Close()
			})
		})
	}
}

func TestBatcher_Close_AnswersAllCalls(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		var answers []chan []quorate.Reply
		for range 20 {
			answers = append(answers, start(t.Context(), b, call("x")))
		}
		inFlight := len(l.seen())
		closed := make(chan struct{})
		go func() { b.Close(); close(closed) }()
		synctest.Wait()
		for _, answered := range answers[inFlight:] {
			select {
			case r := <-answered:
				mustFail(t, r, quorate.CodeUnavailable, false)
			default:
				t.Fatal("a queued call is not answered before the batch in flight is")
			}
		}
		select {
		case <-closed:
			t.Fatal("Close did not wait for the batch in flight")
		default:
		}
		close(l.gate)
		<-closed
		for _, answered := range answers[:inFlight] {
			mustSay(t, <-answered, "x")
		}
		mustFail(t, b.Do(t.Context(), calls("late")), quorate.CodeUnavailable, false)
		if got := len(l.seen()); got != inFlight {
			t.Errorf("%d entries were proposed, %d of them after Close", got, got-inFlight)
		}
	})
}

func TestBatcher_Do_WithoutCalls(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		if r := b.Do(t.Context(), nil); len(r) != 0 || len(l.seen()) != 0 {
			t.Errorf("replies %v, entries %v, want none", r, l.seen())
		}
		b.Close()
	})
}

// Many callers send random slices of calls with random deadlines through a log that is slow
// and sometimes fails. Each reply must belong to its call, no call may be in the log twice, a
// call that was not applied must not be in the log, and the calls of a caller keep their
// order.
func TestBatcher_Do_RandomCallers(t *testing.T) {
	for seed := range seeds.From(t, 10) {
		synctest.Test(t, func(t *testing.T) { testAnswers(t, seed) })
	}
}

func testAnswers(t *testing.T, seed uint64) {
	l := new(raftLog)
	rng := rand.New(rand.NewPCG(seed, 0)) // used by one goroutine: there is one entry at a time
	b := newBatcher(func(calls []quorate.Call) ([]quorate.Reply, error) {
		calls = calls[:min(len(calls), 1+rng.IntN(20))]
		if rng.IntN(8) == 0 {
			return refused(calls, quorate.Errorf(quorate.CodeUnavailable, "refused"))
		}
		time.Sleep(time.Duration(rng.IntN(5000)) * time.Microsecond)
		return l.replicate(calls)
	})
	var callers sync.WaitGroup
	absent := make([][]string, 50)
	for id := range absent {
		callers.Go(func() {
			rng := rand.New(rand.NewPCG(seed, uint64(1000+id)))
			for round := range 10 {
				absent[id] = append(absent[id], oneRound(t, b, rng, fmt.Sprintf("%d.%d", id, round))...)
			}
		})
	}
	callers.Wait()
	b.Close()
	checkLog(t, seed, slices.Concat(l.seen()...), slices.Concat(absent...))
}

// oneRound sends one slice of calls and returns those with outcome not_applied.
func oneRound(t *testing.T, b *batch.Batcher, rng *rand.Rand, name string) (absent []string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(rng.IntN(20))*time.Millisecond)
	defer cancel()
	sent := make([]quorate.Call, rng.IntN(6))
	for i := range sent {
		sent[i] = large(fmt.Sprintf("%s.%d", name, i), rng.IntN(100<<10))
	}
	replies := b.Do(ctx, sent)
	if len(replies) != len(sent) {
		t.Errorf("%d replies to %d calls", len(replies), len(sent))
		return nil
	}
	for i, r := range replies {
		text := string(bridge.Raw(&sent[i]).Args[0])
		switch {
		case r.Err == nil:
			if got := r.Value.Text(); got != text {
				t.Errorf("the reply to %s is %s", text, got)
			}
		case !quorate.OutcomeUnknown(r.Err):
			absent = append(absent, text)
		}
	}
	return absent
}

func checkLog(t *testing.T, seed uint64, log, absent []string) {
	t.Helper()
	last := make(map[string]int) // position of the newest call of a slice
	for _, text := range log {
		slice, position := place(t, text)
		if before, ok := last[slice]; ok && before >= position {
			t.Errorf("seed %d: call %s is in the log after call %d of its slice", seed, text, before)
		}
		last[slice] = position
	}
	for _, text := range absent {
		if slice, position := place(t, text); slices.Contains(log, text) {
			t.Errorf("seed %d: call %s was not applied, and is in the log", seed, text)
		} else if last[slice] > position {
			t.Errorf("seed %d: call %s was not applied, and a later one of its slice was", seed, text)
		}
	}
	if len(log) == 0 || len(absent) == 0 {
		t.Errorf("seed %d: %d calls in the log and %d not applied are too few to prove anything", seed, len(log), len(absent))
	}
}

// place returns the slice that a call belongs to, and its position there.
func place(t *testing.T, text string) (slice string, position int) {
	t.Helper()
	cut := strings.LastIndexByte(text, '.')
	position, err := strconv.Atoi(text[cut+1:])
	if err != nil {
		t.Fatal(err)
	}
	return text[:cut], position
}

func BenchmarkDo(b *testing.B) {
	for _, callers := range []int{1, 64, 1024} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			answers := make([]quorate.Reply, entry.CallsMax)
			batcher := newBatcher(func(calls []quorate.Call) ([]quorate.Reply, error) { return answers[:len(calls)], nil })
			defer batcher.Close()
			one := []quorate.Call{bridge.Wire{Name: "INC", Args: [][]byte{[]byte("hits"), {2}}}.Call()}
			b.ReportAllocs()
			b.ResetTimer()
			var left atomic.Int64
			left.Store(int64(b.N))
			var all sync.WaitGroup
			for range callers {
				all.Go(func() {
					for left.Add(-1) >= 0 {
						if r := batcher.Do(b.Context(), one); r[0].Err != nil {
							b.Error(r[0].Err)
						}
					}
				})
			}
			all.Wait()
		})
	}
}

func TestBatcher_ProposeTime(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		tick := func() chan error {
			done := make(chan error, 1)
			go func() { done <- b.ProposeTime(t.Context()) }()
			synctest.Wait()
			return done
		}
		alone := tick()
		first, second := tick(), tick()
		said := start(t.Context(), b, call("a"))
		l.gate <- nil
		if err := <-alone; err != nil {
			t.Errorf("alone: %v", err)
		}
		l.gate <- nil
		mustSay(t, <-said, "a")
		if err := errors.Join(<-first, <-second); err != nil {
			t.Errorf("with a call: %v", err)
		}
		failing := tick()
		l.gate <- quorate.Errorf(quorate.CodeUnavailable, "no leader")
		if err := <-failing; quorate.CodeOf(err) != quorate.CodeUnavailable {
			t.Errorf("refused: %v", err)
		}
		if got := fmt.Sprint(l.seen()); got != "[[] [a] []]" {
			t.Errorf("the entries are %s", got)
		}
		b.Close()
		if err := b.ProposeTime(t.Context()); quorate.CodeOf(err) != quorate.CodeUnavailable {
			t.Errorf("closed: %v", err)
		}
	})
}

// An entry may hold fewer calls than the batch. The others go into the next entries, and a
// caller is answered as soon as its last call has a reply.
func TestBatcher_Do_BatchThatTakesSeveralEntries(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		l.callsMax = 2
		first := start(t.Context(), b, call("first"))
		one := start(t.Context(), b, calls("a", "b", "c")...)
		ticked := make(chan error, 1)
		go func() { ticked <- b.ProposeTime(t.Context()) }()
		synctest.Wait()
		two := start(t.Context(), b, calls("d", "e", "f")...)
		l.gate <- nil
		mustSay(t, <-first, "first")
		l.gate <- nil
		synctest.Wait()
		if len(one)+len(two)+len(ticked) != 0 {
			t.Error("a caller was answered before its last call had a reply")
		}
		l.gate <- nil
		mustSay(t, <-one, "a", "b", "c")
		if err := <-ticked; err != nil {
			t.Error(err)
		}
		l.gate <- nil
		mustSay(t, <-two, "d", "e", "f")
		if got := fmt.Sprint(l.seen()); got != "[[first] [a b] [c d] [e f]]" {
			t.Errorf("the entries are %s", got)
		}
		b.Close()
	})
}

// A failed entry fails its own calls, and the later calls of the same callers, which would
// overtake them.
func TestBatcher_Do_FailedEntryConcernsItsOwnCallersOnly(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		l.callsMax = 4
		first := start(t.Context(), b, call("first"))
		whole := start(t.Context(), b, calls("a", "b")...)
		cut := start(t.Context(), b, calls("c", "d", "e", "f")...)
		next := start(t.Context(), b, calls("g", "h")...)
		l.gate <- nil
		l.gate <- &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true, Message: "no"}
		l.gate <- nil
		mustSay(t, <-first, "first")
		mustFail(t, <-whole, quorate.CodeUnavailable, true)
		replies := <-cut
		mustFail(t, replies[:2], quorate.CodeUnavailable, true)
		mustFail(t, replies[2:], quorate.CodeUnavailable, false)
		mustSay(t, <-next, "g", "h")
		if got := fmt.Sprint(l.seen()); len(replies) != 4 || got != "[[first] [a b c d] [g h]]" {
			t.Errorf("%d answers, and the entries are %s", len(replies), got)
		}
		b.Close()
	})
}

// A call that comes while a batch takes several entries is in the next one.
func TestBatcher_Do_JoinsABatchThatTakesSeveralEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &raftLog{gate: make(chan error), callsMax: 1}
		var waiting []int // the calls that each entry could take
		b := newBatcher(func(calls []quorate.Call) ([]quorate.Reply, error) {
			waiting = append(waiting, len(calls))
			return log.replicate(calls)
		})
		var callers sync.WaitGroup
		do := func(text string) {
			callers.Go(func() {
				if r := b.Do(t.Context(), calls(text)); r[0].Err != nil {
					t.Error(r[0].Err)
				}
			})
			synctest.Wait()
		}
		do("0")
		do("1")
		do("2")
		log.gate <- nil // the batch with the other two begins
		synctest.Wait()
		do("3")
		for range 3 {
			log.gate <- nil
			synctest.Wait()
		}
		callers.Wait()
		b.Close()
		if want := []int{1, 2, 2, 1}; !slices.Equal(waiting, want) {
			t.Errorf("the entries could take %v calls, want %v", waiting, want)
		}
	})
}

// Each entry takes one call, so the callers join the batch in flight without end.
func TestBatcher_Settle_UnderSustainedLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var answered atomic.Int64
		b := newBatcher(func([]quorate.Call) ([]quorate.Reply, error) {
			time.Sleep(2 * time.Millisecond)
			answered.Add(1)
			return make([]quorate.Reply, 1), nil
		})
		defer b.Close()
		const count = 10
		var callers sync.WaitGroup
		defer callers.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for range count {
			callers.Go(func() {
				for ctx.Err() == nil {
					b.Do(ctx, calls("a"))
				}
			})
		}
		time.Sleep(51 * time.Millisecond)
		before := answered.Load()
		if err := b.Settle(ctx); err != nil || ctx.Err() != nil || answered.Load()-before < count {
			t.Errorf("Settle returned %v after %d calls; %d were waiting", err, answered.Load()-before, count)
		}
	})
}

// The calls behind a throttled call get its refusal, also those that were left for the next entry or the next proposal.
func TestDo_ThrottledCall_IsNotOvertaken(t *testing.T) {
	for name, size := range map[string]int{"next entry": 0, "next proposal": batch.BytesMax} {
		synctest.Test(t, func(t *testing.T) {
			l := &raftLog{callsMax: 1}
			b := newBatcher(func(calls []quorate.Call) ([]quorate.Reply, error) {
				replies, err := l.replicate(calls)
				if len(replies) > 0 && replies[0].Value.Text() == "slow" {
					replies[0] = quorate.Reply{Err: retry.Throttled(time.Second)}
				}
				return replies, err
			})
			defer b.Close()
			replies := b.Do(t.Context(), []quorate.Call{call("a"), call("slow"), large("b", size), large("c", size)})
			mustSay(t, replies[:1], "a")
			for i, reply := range replies[1:] {
				if !retry.IsThrottled(reply) {
					t.Errorf("%s: call %d gets %v", name, i+1, reply.Err)
				}
			}
			if len(l.seen()) != 2 {
				t.Errorf("%s: the log has %v", name, l.seen())
			}
		})
	}
}
