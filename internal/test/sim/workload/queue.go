package workload

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// queueClients push items into a queue, and take them with calls that wait. Items are scarce, so mostly some wait.
// queue_checks.go compares what they were told with the final state.
type queueClients struct {
	sim   *world.World
	quit  context.Context
	calls sync.WaitGroup

	// mu guards pushes and takes. Their indexes are the numbers of items and the tokens of takes.
	mu     sync.Mutex
	pushes []*push
	takes  []*take
}

// push is the call that adds an item.
type push struct {
	sent    time.Duration
	outcome Outcome
}

// take is a call that waits for an item, with all attempts under its id.
type take struct {
	attempts []takeAttempt
	outcome  Outcome
	// item is its answer, or noItem if the wait has run out.
	item int
}

// takeAttempt is one Do through one node.
type takeAttempt struct {
	node int
	// until is when it stopped waiting: its wait ran out, its caller left, or it returned.
	began, until, returned time.Duration
	// canceled is when its caller left, and lost when it returned without its node; never otherwise.
	canceled, lost time.Duration
}

const (
	noItem      = -1
	takersCount = 3
	takeWaitMax = 8 * time.Second
)

// start starts the takers, and a pusher who calls every second on average.
func (q *queueClients) start() {
	if !q.sim.Plan.Queue {
		return
	}
	q.loop("pusher", 2*time.Second, q.push)
	for i := range takersCount {
		q.loop(fmt.Sprint("taker ", i), 300*time.Millisecond, q.take)
	}
}

func (q *queueClients) loop(name string, pauseMax time.Duration, call func(*rand.Rand)) {
	random := draw.Source(q.sim.Plan.Seed, name)
	q.calls.Go(func() {
		for q.quit.Err() == nil && q.sim.Ctx.Err() == nil {
			q.sim.Sleep(time.Millisecond + time.Duration(random.Int64N(int64(pauseMax))))
			call(random)
		}
	})
}

func (q *queueClients) push(random *rand.Rand) {
	l := q.sim.Machines[random.IntN(len(q.sim.Machines))].Running()
	if l == nil {
		return
	}
	one := &push{sent: q.sim.Now()}
	q.mu.Lock()
	item := len(q.pushes)
	q.pushes = append(q.pushes, one)
	q.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), q.sim.Plan.Load.Timeout)
	defer cancel()
	_, err := quorate.Do(ctx, l.Node, service.Enqueue{Item: item})
	one.outcome = outcomeOf(l, err)
}

// outcomeOf returns what the error of a call through a node says.
func outcomeOf(l *world.Process, err error) Outcome {
	switch {
	case l.Ended.Load() || quorate.OutcomeUnknown(err):
		return Unknown
	case err == nil || errors.Is(err, service.ErrNoItem):
		return Answered
	}
	return NotApplied
}

// take waits for an item. With an id of its own, it repeats a call of unknown outcome through other nodes.
func (q *queueClients) take(random *rand.Rand) {
	one := &take{outcome: NotApplied, item: noItem}
	q.mu.Lock()
	token := len(q.takes)
	q.takes = append(q.takes, one)
	q.mu.Unlock()
	command, options := service.Dequeue{Line: random.IntN(4) / 3}, []quorate.Option{}
	if random.IntN(2) == 0 {
		options = append(options, quorate.Once(quorate.CallID(fmt.Sprint("take", token))))
	}
	ctx := quorate.WithCaller(q.quit, strconv.Itoa(token))
	for range tries {
		if l := q.sim.Machines[random.IntN(len(q.sim.Machines))].Running(); l != nil {
			q.attempt(ctx, l, one, random, command, options)
		}
		if one.outcome != Unknown || len(options) == 0 || ctx.Err() != nil {
			return
		}
	}
}

// attempt waits through one node. One caller in five leaves before its wait is over.
func (q *queueClients) attempt(ctx context.Context, l *world.Process, one *take, random *rand.Rand, command service.Dequeue, options []quorate.Option) {
	w, wait := q.sim, time.Millisecond+time.Duration(random.Int64N(int64(takeWaitMax)))
	a := takeAttempt{node: l.Machine.Index, began: w.Now(), canceled: world.Never, lost: world.Never}
	calling, leave := context.WithCancel(ctx)
	defer leave()
	if patience := time.Duration(random.Int64N(int64(5 * wait))); patience < wait {
		defer time.AfterFunc(patience, leave).Stop()
	}
	left := make(chan time.Duration, 1)
	stop := context.AfterFunc(calling, func() { left <- w.Now() })
	item, err := quorate.Do(calling, l.Node, command, append(options, quorate.Wait(wait))...)
	a.returned = w.Now()
	if !stop() {
		a.canceled = <-left
	}
	if l.Ended.Load() {
		a.lost = a.returned
	}
	a.until = min(a.began+wait, a.canceled, a.returned)
	one.attempts = append(one.attempts, a)
	switch outcome := outcomeOf(l, err); {
	case outcome == NotApplied:
	case outcome == Answered && err == nil:
		w.ActivateFeature("waiters")
		one.outcome, one.item = Answered, item
	case outcome == Answered && len(one.attempts) == 1 && a.returned-a.began < wait:
		w.Fail("queue-wait", "a wait of %v through n%d ran out after %v", wait, a.node, a.returned-a.began)
	default:
		one.outcome = outcome
	}
}

// check reads the final state of the queue, and runs all its checks.
func (q *queueClients) check() {
	w := q.sim
	if !w.Plan.Queue || w.Ctx.Err() != nil {
		return
	}
	var items map[int]service.ItemFate
	ctx, cancel := context.WithTimeout(w.Ctx, plan.RecoverMax)
	defer cancel()
	err := w.Survivors()[0].Running().Node.View(ctx, func(view *quorate.View) error {
		items = maps.Collect(service.ItemFates.Range(view))
		return nil
	})
	if err != nil {
		w.Fail("progress", "the final state of the queue cannot be read: %v", err)
		return
	}
	q.checkOutcomes(items)
	for _, number := range slices.Sorted(maps.Keys(items)) {
		q.checkItem(number, items)
	}
}
