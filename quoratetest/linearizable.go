package quoratetest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/replication/membership"
)

const (
	// roundLength is how long callers use one cluster, in virtual time if possible: about ten
	// faults.
	roundLength = 8 * time.Second
	// callsMax bounds the calls of a round. The memory of porcupine grows with its square.
	callsMax = 3000
	// answersMin is how many answers a round needs to mean anything.
	answersMin = 20
	// linkMin and linkMax bound how long a message takes, which lets calls overlap.
	linkMin, linkMax = 100 * time.Microsecond, 2 * time.Millisecond
)

// CheckLinearizable tests a service on a cluster under faults, and fails t if an answer does not
// agree with the model. Callers make the random calls that generator returns, through all nodes.
// At the same time, nodes are cut off, paused, stopped and killed, one or all at a time, and
// leadership is transferred. With UpgradeFrom, the nodes are also upgraded from an older release.
//
// It runs rounds until its time is up, each with a new cluster and the next seed. Each round checks:
//
//   - everything that a Cluster checks;
//   - that the model allows all answers in the order of their revisions, including answers to
//     stale queries;
//   - that all other calls can be ordered so that each took effect between its start and its answer.
//     Most commands carry an id and are repeated until their outcome is known. If the outcome of
//     another command stays unknown, it may have taken effect at any later time or never.
//
// Each round runs in its own bubble of testing/synctest if t is a *testing.T, so that many rounds
// fit in one second of real time. Do not call it from inside a bubble. The generator and the
// functions of the model are called concurrently, and must depend on their arguments only.
//
// The seed determines the calls and faults, but not the order of events at the same instant. A
// seed therefore usually, but not always, reproduces a failure.
func CheckLinearizable[S any](t testing.TB, service *quorate.Service, model Model[S], generator func(r *rand.Rand) any, options ...Option) {
	t.Helper()
	runCheck(t, check{service: service, model: model.untyped(), generator: generator, settings: settingsOf(t, options)})
}

// check is one call of CheckLinearizable.
type check struct {
	settings
	service   *quorate.Service
	model     untypedModel
	generator func(r *rand.Rand) any
}

func runCheck(t testing.TB, l check) {
	t.Helper()
	if l.callers < 1 {
		t.Fatalf("Callers(%d): at least one is needed", l.callers)
	}
	if l.observers < 0 || l.observers > membership.ObserversMax {
		t.Fatalf("Observers(%d): a cluster has 0 to %d observers", l.observers, membership.ObserversMax)
	}
	if l.upgrades && l.old == nil {
		t.Fatal("UpgradeFrom(nil): the older release is needed")
	}
	began, total := time.Now(), totals{faults: make(map[string]int)}
	for seed := l.seed; ; seed++ {
		r := l.runRound(t, seed)
		if found := r.failures(); len(found) > 0 {
			t.Errorf("%s\n%s", strings.Join(found, "\n"), rerunHint(t, seed))
			return
		}
		if total.add(r); l.done(began) {
			t.Logf("seeds %d to %d in %v: %v", l.seed, seed, time.Since(began).Round(time.Millisecond), total)
			return
		}
	}
}

// done reports whether no further round is due.
func (l check) done(began time.Time) bool { return testing.Short() || time.Since(began) >= l.span }

// round is the life of one cluster.
type round struct {
	trial    check
	seed     uint64
	length   time.Duration
	recorder *testRecorder
	nodes    *Cluster
	history  *history
	nemesis  *nemesis
	// callsLeft is how many calls the callers may still make.
	callsLeft atomic.Int64
	// overtime is how long callers may continue after the faults until there are answersMin answers. Only
	// a round in real time has any: on a busy machine it makes few calls.
	overtime time.Duration
	// over ends with the round, or with the first failure.
	over context.Context
}

// runRound runs one round, in a bubble if possible.
func (l check) runRound(t testing.TB, seed uint64) (r *round) {
	r = &round{trial: l, seed: seed, length: roundLength, history: newHistory(), recorder: &testRecorder{TB: t, stop: func() {}}}
	test, ok := t.(*testing.T)
	if !ok {
		r.length = min(roundLength, max(l.span, time.Second))
		r.overtime = time.Minute
		r.run(t)
		return r
	}
	defer func() {
		if stuck := recover(); stuck != nil {
			r.recorder.add(fmt.Sprint(stuck)) // such as that goroutines are left
		}
	}()
	synctest.Test(test, func(t *testing.T) { r.run(t) })
	return r
}

// run starts a cluster, uses it and checks it.
func (r *round) run(t testing.TB) {
	over, stop := context.WithCancel(context.Background())
	defer stop()
	r.over, r.recorder.TB, r.recorder.stop = over, t, stop
	r.recorder.run(func() {
		c := newCluster(r.recorder, cmp.Or(r.trial.old, r.trial.service), r.trial.nodes, discardLog(), limits{snapshotEntries: 60, trailingEntries: 20})
		r.nodes = c
		defer c.end()
		for range r.trial.observers {
			c.addNode(c.Service())
		}
		if err := c.open(); err != nil {
			r.recorder.add(err.Error())
			return
		}
		c.delay(r.randomDelay)
		r.runWorkload()
	})
}

// runWorkload makes calls during the faults and for a moment after them.
func (r *round) runWorkload() {
	faultsCtx, stopFaults := context.WithCancel(r.over)
	callersCtx, stopCallers := context.WithCancel(r.over)
	defer stopCallers()
	defer stopFaults()
	r.nemesis = &nemesis{nodes: r.nodes, ctx: faultsCtx, counts: make(map[string]int)}
	var callers, faults sync.WaitGroup
	for i := range r.trial.callers {
		one := &worker{round: r, number: i, random: newRand(r.seed, fmt.Sprintf("caller %d", i))}
		callers.Go(func() { r.recorder.run(func() { one.run(callersCtx) }) })
	}
	network, power := newRand(r.seed, "network"), newRand(r.seed, "power")
	faults.Go(func() { r.recorder.run(func() { r.nemesis.run(network, r.nemesis.networkFault) }) })
	faults.Go(func() { r.recorder.run(func() { r.nemesis.run(power, r.nemesis.nodeFault) }) })
	endFaults := func() {
		stopFaults()
		faults.Wait()
		r.nodes.Heal()
	}
	if r.trial.upgrades {
		r.recorder.run(func() { r.upgrade(endFaults) })
	} else {
		r.callsLeft.Store(callsMax)
		backoff.Sleep(r.over, r.length)
	}
	endFaults()
	for end := time.Now().Add(r.overtime); r.over.Err() == nil && r.history.answered().all() < answersMin && time.Now().Before(end); {
		backoff.Sleep(r.over, 10*time.Millisecond)
	}
	stopCallers()
	callers.Wait()
}

// randomDelay returns the random delays of messages between two nodes.
func (r *round) randomDelay(from, to *Node) func() time.Duration {
	var mu sync.Mutex
	random := newRand(r.seed, "link "+from.Name()+to.Name())
	return func() time.Duration {
		mu.Lock()
		defer mu.Unlock()
		return between(random, linkMin, linkMax)
	}
}

// failures returns what went wrong in a round.
func (r *round) failures() []string {
	if found := r.recorder.all(); len(found) > 0 {
		return found
	}
	r.history.setTimes(r.nodes.times.clock())
	if err := r.history.check(r.trial.model); err != nil {
		return []string{err.Error()}
	}
	if answered := r.history.answered(); answered.all() < answersMin {
		return []string{fmt.Sprintf("only %d of %d calls were answered, too few for a result", answered.all(), len(r.history.all))}
	}
	return nil
}

// totals counts calls and faults over all rounds.
type totals struct {
	answers
	functions functions
	faults    map[string]int
}

// add adds those of a round.
func (f *totals) add(r *round) {
	one := r.history.answered()
	f.commands, f.queries, f.stale, f.unknown = f.commands+one.commands, f.queries+one.queries, f.stale+one.stale, f.unknown+one.unknown
	f.functions.add(r.history.functions)
	for kind, count := range r.nemesis.counts {
		f.faults[kind] += count
	}
}

// String returns the totals in a sentence.
func (f totals) String() string {
	var faults []string
	for _, kind := range slices.Sorted(maps.Keys(f.faults)) {
		faults = append(faults, fmt.Sprintf("%d %s", f.faults[kind], kind))
	}
	return fmt.Sprintf("%d commands, %d queries and %d stale queries answered, %d commands of unknown outcome; faults: %s%v",
		f.commands, f.queries, f.stale, f.unknown, strings.Join(faults, ", "), f.functions)
}
