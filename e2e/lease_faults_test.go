//go:build unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/lease"
)

// TestLease_NodesFail lets clients contend for a lock, an election and a semaphore while each node is killed and
// paused in turn, the leader first. Every contender and the observer must make progress during each fault.
func TestLease_NodesFail(t *testing.T) {
	c := startCluster(t, "--election-timeout", "300ms")
	lock := &contest{name: "lock", limit: 1}
	election := &contest{name: "election", limit: 1}
	semaphore := &contest{name: "semaphore", limit: 3}
	contests := []*contest{lock, election, semaphore}

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	stop := func() {
		cancel()
		running.Wait()
	}
	defer stop()
	var steps []*atomic.Int64 // of each goroutine
	start := func(loop func(done *atomic.Int64) error) *atomic.Int64 {
		done := new(atomic.Int64)
		steps = append(steps, done)
		running.Go(func() {
			if err := loop(done); ctx.Err() == nil {
				t.Error(err)
			}
		})
		return done
	}
	for _, k := range contests {
		for i := range 2 * clusterSize {
			who := newContender(t, fmt.Sprint(k.name, i), c.resp[i%clusterSize])
			start(func(done *atomic.Int64) error { return who.contend(ctx, k, done) })
		}
	}
	var observed []lease.Holder
	observer := dialLease(t, c.resp[c.leader()])
	observations := start(func(done *atomic.Int64) error {
		for leader, err := range lease.Observe(ctx, observer, election.name) {
			if err != nil {
				return err
			}
			if leader.Token != 0 {
				observed = append(observed, leader)
				done.Add(1)
			}
		}
		return errors.New("the observer has ended without an error")
	})

	allProgress(t, steps)
	for range count(1, 10) {
		for _, fault := range nodeFaults() {
			leader := c.leader()
			for offset := range clusterSize {
				node := (leader + offset) % clusterSize
				began := time.Now()
				must(t, fault.begin(c.nodes[node]))
				allProgress(t, steps)
				t.Logf("%s of node %d: all clients made progress within %v", fault.name, node, time.Since(began).Round(time.Millisecond))
				must(t, fault.end(c.nodes[node]))
				c.waitReady(node)
				allProgress(t, steps)
			}
		}
	}
	// stop interrupts campaigns that may have won. So only leaders are checked that were observed before more progress.
	settled := observations.Load()
	allProgress(t, steps)
	stop()
	for _, k := range contests {
		k.check(t)
	}
	election.checkObserved(t, observed[:settled])
}

// allProgress waits until each counter has risen by two, so that one whole step lies after the call.
func allProgress(t *testing.T, steps []*atomic.Int64) {
	t.Helper()
	var wanted []int64
	for _, done := range steps {
		wanted = append(wanted, done.Load()+2)
	}
	for i, done := range steps {
		waitFor(t, testkit.Timeout, fmt.Sprintf("client %d makes progress", i), func() error { return atLeast(done.Load(), wanted[i]) })
	}
}

// dialLease returns a client that begins on one node, and learns of the others.
func dialLease(t *testing.T, addr string) *client.Client {
	t.Helper()
	on, err := client.Dial(lease.Service, addr)
	must(t, err)
	t.Cleanup(func() { on.Close() })
	return on
}

// keepSession opens a session that is renewed until the test ends.
func keepSession(t *testing.T, on quorate.Executor, ttl time.Duration) *lease.Session {
	t.Helper()
	session, err := lease.Keep(testkit.Context(t), on, ttl)
	must(t, err)
	t.Cleanup(func() { _ = session.Close(t.Context()) }) // that context has ended, so this only stops the renewals
	return session
}

// contender is a client with a session. It is the executor of that session, in order to see when a claim is queued.
type contender struct {
	quorate.Executor
	name    string
	session *lease.Session
	// queued is when the newest claim was acknowledged. Only the goroutine that makes claims uses it.
	queued time.Time
}

func newContender(t *testing.T, name, addr string) *contender {
	t.Helper()
	who := &contender{Executor: dialLease(t, addr), name: name}
	who.session = keepSession(t, who, testkit.Timeout) // no hold may lapse
	return who
}

// Execute implements quorate.Executor.
func (who *contender) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	replies := who.Executor.Execute(ctx, calls)
	if calls[0].Name == "LEASE.ACQUIRE" && replies[0].Err == nil {
		who.queued = time.Now()
	}
	return replies
}

func (who *contender) acquire(ctx context.Context, k *contest) (*lease.Hold, error) {
	switch k.name {
	case "lock":
		return who.session.Lock(ctx, k.name)
	case "election":
		return who.session.Campaign(ctx, k.name, who.name)
	}
	return who.session.Semaphore(ctx, k.name, k.limit)
}

// contend acquires and releases until that fails, and counts its turns in done.
func (who *contender) contend(ctx context.Context, k *contest, done *atomic.Int64) error {
	for {
		began := time.Now()
		hold, err := who.acquire(ctx, k)
		if err != nil {
			return fmt.Errorf("%s: acquire: %w", who.name, err)
		}
		k.enter(grant{holder: who.name, token: hold.Token(), began: began, queued: who.queued, granted: time.Now()})
		time.Sleep(10 * time.Millisecond)
		// The read makes a hold last through a fault that begins during it. It may fail for that reason.
		_, _ = quorate.Ask(ctx, who, lease.Holders{Name: k.name})
		k.leave()
		if err := errors.Join(context.Cause(hold.Context()), hold.Release(ctx)); err != nil {
			return fmt.Errorf("%s: hold token %d: %w", who.name, hold.Token(), err)
		}
		done.Add(1)
	}
}

// grant is a claim that was served. Its times only order events.
type grant struct {
	holder string
	token  uint64
	// began is before the claim was sent, queued is after it was committed, and granted is after it got its token.
	began, queued, granted time.Time
}

// String implements fmt.Stringer.
func (g grant) String() string {
	const layout = "04:05.000000"
	return fmt.Sprintf("token %d of %s (began %s, queued %s)", g.token, g.holder, g.began.Format(layout), g.queued.Format(layout))
}

// contest is the history of a lock, as its clients see it.
type contest struct {
	name  string
	limit int

	// mu guards the fields below while contenders run.
	mu                  sync.Mutex
	holders, holdersMax int
	grants              []grant // in the order in which the holders entered
}

func (k *contest) enter(g grant) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.holders++
	k.holdersMax = max(k.holdersMax, k.holders)
	k.grants = append(k.grants, g)
}

func (k *contest) leave() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.holders--
}

// check compares each grant with all that entered before it. Holders of a semaphore may enter in another order than
// they were served, so their tokens stand for that order.
func (k *contest) check(t *testing.T) {
	t.Helper()
	if k.holdersMax != k.limit {
		t.Errorf("%s: up to %d holders at a time, want %d", k.name, k.holdersMax, k.limit)
	}
	ordered := 0 // pairs of claims that waited together in a known order
	for i, later := range k.grants {
		for _, earlier := range k.grants[:i] {
			first, second := earlier, later
			if k.limit > 1 && second.token < first.token {
				first, second = second, first
			}
			switch {
			case first.token >= second.token:
				t.Fatalf("%s: the token does not rise from %v to %v", k.name, first, second)
			case second.queued.Before(first.began):
				t.Fatalf("%s: %v has overtaken %v", k.name, first, second)
			case first.queued.Before(second.began) && second.queued.Before(first.granted):
				ordered++
			}
		}
	}
	if ordered == 0 {
		t.Errorf("%s: no two claims have waited together, so their order was not tested", k.name)
	}
	t.Logf("%s: %d grants, and %d pairs of waiters in order", k.name, len(k.grants), ordered)
}

// checkObserved checks that an observer has seen only true leaders, in their order.
func (k *contest) checkObserved(t *testing.T, observed []lease.Holder) {
	t.Helper()
	for i, leader := range observed {
		if i > 0 && leader.Token <= observed[i-1].Token {
			t.Fatalf("the observer saw %+v after %+v", leader, observed[i-1])
		}
		known := slices.ContainsFunc(k.grants, func(g grant) bool { return g.token == leader.Token && g.holder == leader.Value })
		if !known {
			t.Fatalf("the observer saw %+v, which was not elected", leader)
		}
	}
	t.Logf("%d leaders observed", len(observed))
}
