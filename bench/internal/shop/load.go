package shop

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/bench/internal/loop"
)

// Command names one of the three commands.
type Command string

// The commands: Add, Transfer and Place.
const (
	Counter    Command = "counter"
	TwoRows    Command = "transfer"
	IndexedRow Command = "indexed row"
)

// Commands returns all commands.
func Commands() []Command { return []Command{Counter, TwoRows, IndexedRow} }

const (
	// transferCents is the amount of each transfer.
	transferCents = 5
	// orderStates is the number of different states of orders.
	orderStates = 4
	// fillCallers is the number of callers that create the rows.
	fillCallers = 1024
	// runMax bounds a run without its warm-up and duration. All commands share that deadline, so none needs a timer.
	runMax = 10 * time.Minute
)

// load is one command on random keys, and the effects that were acknowledged.
type load struct {
	store   Store
	command Command
	names   []string
	keys    []expected
}

// expected describes the row of a key.
type expected struct {
	// sum is the value of a counter, or the balance of an account.
	sum atomic.Int64
	// The writes of an order are numbered from 1. begun and ended count them, and oldest is the newest write that
	// began after all earlier writes had ended. No earlier write may be the last in effect.
	begun, ended, oldest atomic.Int64
}

// Run writes each of some keys once, then measures a command on random keys, and finally verifies the state. The store
// must be empty. Run sets the field Open of the plan.
func Run(ctx context.Context, store Store, command Command, keys int, plan loop.Plan) (loop.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, plan.Warmup+plan.Duration+runMax)
	defer cancel()
	l := &load{store: store, command: command, names: make([]string, max(keys, orderStates)), keys: make([]expected, keys)}
	for i := range l.names {
		l.names[i] = "name-" + strconv.Itoa(i)
	}
	if err := l.fill(ctx); err != nil {
		return loop.Result{}, fmt.Errorf("create the rows: %w", err)
	}
	plan.Open = func(int) (loop.Call, func(), error) {
		// The loop's context ends with the window, which would leave the outcome of the last commands unknown.
		return func(context.Context) error { return l.call(ctx, rand.IntN(keys)) }, nil, nil
	}
	result, err := loop.Run(ctx, plan)
	if err != nil {
		return result, err
	}
	if result.Failed > 0 {
		return result, result.Err()
	}
	state, err := store.State(ctx)
	if err != nil {
		return result, fmt.Errorf("read the state: %w", err)
	}
	return result, l.verify(state)
}

func (l *load) fill(ctx context.Context) error {
	var callers errgroup.Group
	for first := range min(fillCallers, len(l.keys)) {
		callers.Go(func() (err error) {
			for key := first; key < len(l.keys) && err == nil; key += fillCallers {
				err = l.call(ctx, key)
			}
			return err
		})
	}
	return callers.Wait()
}

// call runs the command on a key.
func (l *load) call(ctx context.Context, key int) (err error) {
	row := &l.keys[key]
	switch l.command {
	case Counter:
		row.sum.Add(1)
		_, err = l.store.Add(ctx, Add{l.names[key]})
	case TwoRows:
		to := rand.IntN(len(l.keys))
		row.sum.Add(-transferCents)
		l.keys[to].sum.Add(transferCents)
		_, err = l.store.Transfer(ctx, Transfer{int64(key), int64(to), transferCents})
	case IndexedRow:
		ended := row.ended.Load()
		number := row.begun.Add(1)
		if ended == number-1 {
			row.oldest.Store(number)
		}
		err = l.store.Place(ctx, Place{int64(key), l.order(key, number)})
		row.ended.Add(1)
	default:
		err = fmt.Errorf("unknown command %q", l.command)
	}
	return err
}

// order returns what a write stores under a key. Both indexed fields look random, and the cents are the write's number.
func (l *load) order(key int, number int64) Order {
	random := rand.NewPCG(uint64(key), uint64(number))
	return Order{l.names[random.Uint64()%uint64(len(l.keys))], l.names[random.Uint64()%orderStates], number}
}
