package sim_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorate/quorate"
)

// transferClients move money with functions (node.Update) through any node. The sum of all accounts
// is 0 in every state that a function sees, and at the end. A transfer that was acknowledged took
// effect once, one that was refused never, and the last report of its function is what was
// committed.
type transferClients struct {
	sim   *simulation
	quit  context.Context
	calls sync.WaitGroup

	// mu guards transfers.
	mu        sync.Mutex
	transfers []*transfer
}

// transfer is one call of Update.
type transfer struct {
	outcome outcome
	// reported is what the last run of the function stored in a variable of its caller.
	reported string
}

const (
	transferClientsCount = 2
	accountsCount        = 4
)

func (b *transferClients) start() {
	if !b.sim.plan.runs("transactions") {
		return
	}
	for i := range transferClientsCount {
		random := source(b.sim.plan.Seed, fmt.Sprintf("banker %d", i))
		b.calls.Go(func() {
			for b.quit.Err() == nil && b.sim.ctx.Err() == nil {
				b.sim.sleep(time.Duration(1+random.Int64N(300)) * time.Millisecond * b.sim.plan.pace())
				b.transfer(random)
			}
		})
	}
}

func (b *transferClients) transfer(random *rand.Rand) {
	one := &transfer{outcome: unknown}
	b.mu.Lock()
	number := len(b.transfers)
	b.transfers = append(b.transfers, one)
	b.mu.Unlock()
	from, to, amount := random.IntN(accountsCount), random.IntN(accountsCount), 1+random.Int64N(9)
	l := b.sim.machines[random.IntN(len(b.sim.machines))].running()
	if l == nil {
		one.outcome = notApplied
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	runs := 0
	err := l.node.Update(ctx, func(tx *quorate.Tx) error {
		if sum := balances(tx); sum != 0 && !l.ended.Load() {
			b.sim.fail("transactions", "a function on n%d saw accounts with a sum of %d", l.machine.index, sum)
		}
		accounts.Add(tx, from, -amount)
		accounts.Add(tx, to, amount)
		runs++
		one.reported = fmt.Sprintf("run %d", runs)
		before, _ := receipts.Get(tx, number)
		receipts.Put(tx, number, before+one.reported)
		if amount == 9 {
			return errRefused
		}
		return nil
	})
	switch {
	case l.ended.Load() || quorate.OutcomeUnknown(err) && !errors.Is(err, errRefused):
	case err == nil:
		b.sim.activateFeature("transactions")
		one.outcome = answered
	default:
		one.outcome = notApplied
	}
}

var errRefused = errors.New("the function refuses")

// check compares the reports with the final state.
func (b *transferClients) check() {
	for _, p := range b.sim.survivors() {
		l := p.running()
		if l == nil || b.sim.ctx.Err() != nil {
			continue
		}
		err := l.node.View(context.Background(), func(view *quorate.View) error {
			if sum := balances(view); sum != 0 {
				b.sim.fail("transactions", "the final sum of all accounts is %d", sum)
			}
			for number, one := range b.transfers {
				receipt, found := receipts.Get(view, number)
				if one.outcome == answered && receipt != one.reported || one.outcome == notApplied && found {
					b.sim.fail("transactions", "transfer %d is %s, its function reported %q, and the state holds %q", number, one.outcome, one.reported, receipt)
				}
			}
			return nil
		})
		if err != nil {
			b.sim.fail("transactions", "n%d does not show its state: %v", p.index, err)
		}
	}
}
