package wallets

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
)

const (
	callers = 8
	// pageRows is how many rows one call of Fill or Audit covers. It takes a few milliseconds.
	pageRows = 1000
	// callBudget is how long a call may wait: as long as one command may run.
	callBudget = quorate.TxTimeMax
	// failoverBudget is that for a call which meets the loss of the leader: the default deadline.
	failoverBudget = 5 * time.Second
)

// Load is callers that write and read wallets, and compare each answer with what they have written.
// Only the caller with the number id%callers writes a wallet.
type Load struct {
	t    testing.TB
	rows int64
	// ids numbers the commands.
	ids     atomic.Uint64
	stopped atomic.Bool
	running sync.WaitGroup
	// written holds the cents of the wallets that each caller has written; 0 for a deleted one.
	written [callers]map[int64]int64
	waits   [callers][]wait
}

// wait is the time of one call, with all its attempts.
type wait struct {
	began, ended time.Time
	writes       bool
}

// Fill opens the wallets from 0 up to rows, and returns a load for them that does not run yet.
func Fill(t testing.TB, on quorate.Executor, rows int64) *Load {
	t.Helper()
	l := &Load{t: t, rows: rows}
	for first := int64(0); first < rows; first += pageRows {
		if err := l.call(on, new(int64), "OPEN", `{"first":%d,"count":%d}`, first, min(pageRows, rows-first)); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

// call makes a call, and repeats it under its id while the cluster is unavailable.
func (l *Load) call(on quorate.Executor, result any, name, format string, args ...any) error {
	body := fmt.Appendf(nil, format, args...)
	call, err := on.Service().ParseCall(name, body)
	if err != nil {
		return err
	}
	if name != "LIST" {
		call.ID = quorate.CallID(fmt.Sprint("wallets-", l.ids.Add(1)))
	}
	for end := time.Now().Add(testkit.Timeout); ; time.Sleep(time.Millisecond) {
		reply := on.Execute(context.Background(), []quorate.Call{call})[0]
		if reply.Err == nil {
			return reply.Value.Into(result)
		}
		if quorate.CodeOf(reply.Err) != quorate.CodeUnavailable || time.Now().After(end) {
			return fmt.Errorf("%s %s: %w", name, body, reply.Err)
		}
	}
}

// Start starts the callers, which divide the executors among them and pause after each call.
func (l *Load) Start(pause time.Duration, on ...quorate.Executor) {
	for caller := range int64(callers) {
		l.written[caller] = make(map[int64]int64)
		l.running.Go(func() {
			for r := rand.New(rand.NewPCG(uint64(caller), 0)); !l.stopped.Load(); time.Sleep(pause) {
				if err := l.callOnce(on[int(caller)%len(on)], caller, r); err != nil {
					l.t.Error(err)
					return
				}
			}
		})
	}
}

// Stop waits until the callers have their last answers.
func (l *Load) Stop() {
	l.stopped.Store(true)
	l.running.Wait()
}

// idsEnd is above all ids. The callers also create wallets that Fill has not.
func (l *Load) idsEnd() int64 { return l.rows + l.rows/10 + callers }

// expected returns a wallet as its caller has left it; zero if it does not exist.
func (l *Load) expected(id int64) Wallet {
	cents, written := l.written[id%callers][id]
	if !written && id < l.rows {
		cents = opening(id)
	}
	if cents == 0 {
		return Wallet{}
	}
	return Wallet{ownerOf(id), cents}
}

// callOnce makes a random call and checks its answer.
func (l *Load) callOnce(on quorate.Executor, caller int64, r *rand.Rand) (err error) {
	id, kind := r.Int64N(l.idsEnd()/callers)*callers+caller, r.IntN(8)
	began, want := time.Now(), l.expected(id).Cents
	got := want
	switch kind {
	case 0:
		err = l.call(on, &got, "REMOVE", `{"id":%d}`, id)
		l.written[caller][id] = 0
	case 1, 2:
		err = l.compare(on, id, 2*callers, func(id int64) bool { return id%callers == caller })
	default:
		cents := 1 + r.Int64N(100)
		want += cents
		err = l.call(on, &got, "DEPOSIT", `{"id":%d,"cents":%d}`, id, cents)
		l.written[caller][id] = want
	}
	l.waits[caller] = append(l.waits[caller], wait{began, time.Now(), kind != 1 && kind != 2})
	if err == nil && got != want {
		return fmt.Errorf("a command found %d cents in wallet %d, want %d", got, id, want)
	}
	return err
}

// compare lists wallets. Those that are not settled may change meanwhile, so only their owner is checked.
func (l *Load) compare(on quorate.Executor, first, count int64, settled func(id int64) bool) error {
	var page []Wallet
	if err := l.call(on, &page, "LIST", `{"first":%d,"count":%d}`, first, count); err != nil {
		return err
	}
	if int64(len(page)) != count {
		return fmt.Errorf("the list of %d wallets from %d has %d", count, first, len(page))
	}
	for i, got := range page {
		id, want := first+int64(i), got
		if settled(id) {
			want = l.expected(id)
		} else if got != (Wallet{}) {
			want.Owner = ownerOf(id)
		}
		if got != want {
			return fmt.Errorf("wallet %d is %+v, want %+v", id, got, want)
		}
	}
	return nil
}

// Audit checks every row. The callers must not run.
func (l *Load) Audit(on quorate.Executor) {
	l.t.Helper()
	for first := int64(0); first < l.idsEnd(); first += pageRows {
		if err := l.compare(on, first, pageRows, func(int64) bool { return true }); err != nil {
			l.t.Fatal(err)
		}
	}
}

// CheckWaits checks after Stop that no call has waited longer than its budget. killed is when the leader
// was lost.
func (l *Load) CheckWaits(killed time.Time) {
	l.t.Helper()
	all := slices.Concat(l.waits[:]...)
	slices.SortFunc(all, func(a, b wait) int { return a.ended.Compare(b.ended) })
	first := slices.IndexFunc(all, func(w wait) bool { return w.writes && w.began.After(killed) })
	if first < 0 {
		l.t.Fatal("no command was made after the leader was lost")
	}
	var usual []time.Duration
	var failover time.Duration
	for _, w := range all {
		if took := w.ended.Sub(w.began); w.ended.After(killed) && w.began.Before(all[first].ended) {
			failover = max(failover, took)
		} else {
			usual = append(usual, took)
		}
	}
	if len(usual) == 0 {
		l.t.Fatal("no call was made outside the failover")
	}
	slices.Sort(usual)
	longest := usual[len(usual)-1]
	l.t.Logf("%d rows, %d calls: %v in the median, %v at p99, %v at most; during the failover %v at most",
		l.rows, len(all), usual[len(usual)/2], usual[len(usual)*99/100], longest, failover)
	if longest > callBudget || failover > failoverBudget {
		l.t.Errorf("a call has waited longer than %v, or than %v during the failover", callBudget, failoverBudget)
	}
}
