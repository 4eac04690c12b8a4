package sim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// strayRows holds what failed commands have written. It must stay empty.
var strayRows = quorate.NewTable[string, string]("stray")

// The mistakes of service code.
const mistakePanic, mistakeBlock, mistakeKeepTx = "panics", "blocks", "keeps its Tx"

// blockTime is how long a blocked operation runs, several times the limit.
const blockTime = 4 * time.Second

// badCommand writes a row and then makes a mistake. It never succeeds.
type badCommand struct{ Name, Mistake string }

func (c badCommand) Apply(tx *quorate.Tx) (bool, error) {
	strayRows.Put(tx, c.Name, c.Mistake)
	if c.Mistake != mistakeKeepTx {
		return badQuery(c).Read(&tx.View)
	}
	time.AfterFunc(commandTimeUsual/2, func() {
		defer func() { _ = recover() }() // a panic is one way to refuse the late use
		strayRows.Put(tx, c.Name, c.Mistake)
	})
	return false, errRefused
}

// badQuery panics or blocks.
type badQuery badCommand

func (q badQuery) Read(*quorate.View) (bool, error) {
	if q.Mistake == mistakePanic {
		panic("a mistake in an operation")
	}
	time.Sleep(blockTime)
	return true, nil
}

// slowCommand is correct, and takes a moment.
type slowCommand struct{}

func (slowCommand) Apply(tx *quorate.Tx) (bool, error) {
	time.Sleep(commandTimeUsual)
	return writeProbe{}.Apply(tx)
}

// blockedQueries has the time at which the last blocked query ends on the nodes.
type blockedQueries struct{ until atomic.Int64 }

// mistakeResult is the effect of one mistake.
type mistakeResult struct {
	Mistake                  string
	Query, Succeeded, Stored bool
}

var mistakeCheck = newCheck(check[mistakeResult]{
	name: "contained", promise: 6, rule: "an operation that panics, exceeds its time limit or fails is answered with an error, and stores nothing",
	holds: func(e mistakeResult) bool { return !e.Succeeded && !e.Stored }, broken: mistakeResult{Stored: true},
})

var _ = register(feature{
	name: "mistakes", class: classWorkload,
	draw: func(_ *plan, r *rand.Rand) any {
		all := []string{mistakePanic, mistakeBlock, mistakeKeepTx}
		return []string{pick(r, all...), pick(r, all...)}
	},
	run: func(a *actor) {
		for a.think(3 * time.Second) {
			a.makeMistake(a.program().client, pick(a.random, settingOf[[]string](a.plan, "mistakes")...))
		}
	},
})

var _ = register(feature{
	name: "contained", class: classChecker,
	parts: []quorate.Part{strayRows, quorate.Write[badCommand]("SIM.BAD", ""), quorate.Read[badQuery]("SIM.BADREAD", ""), quorate.Write[slowCommand]("SIM.SLOW", "")},
	verify: func(a *actor) {
		a.insist("call a command that panics, and then a correct command", func() error { return a.onNode(a.panicAndContinue) })
		a.mustView("read the stray rows", func(view *quorate.View) error {
			for _, mistake := range strayRows.Range(view) {
				mistakeCheck.on(a.simulation, mistakeResult{Mistake: mistake, Stored: true})
			}
			return nil
		})
	},
})

// panicAndContinue returns an error unless a panic is reported as such, and the next call succeeds.
func (a *actor) panicAndContinue(n *node.Node) error {
	if _, err := quorate.Do(a.ctx, n, badCommand{a.name, mistakePanic}); quorate.CodeOf(err) != quorate.CodePanicked {
		return fmt.Errorf("the command that panics returns %v", err)
	}
	_, err := quorate.Do(a.ctx, n, slowCommand{})
	return err
}

// makeMistake calls a bad operation, and then a correct command into which a kept Tx could write. The probes and the
// other workloads show whether other calls are harmed.
func (a *actor) makeMistake(on quorate.Executor, mistake string) {
	if mistake == mistakeKeepTx && testkit.Racing() {
		return // it is a data race for as long as kept-tx-writes is a known failure
	}
	bad, result := badCommand{string(a.newID()), mistake}, mistakeResult{Mistake: mistake, Query: mistake != mistakeKeepTx && a.random.IntN(2) == 0}
	ctx, cancel := context.WithTimeout(a.ctx, 5*blockTime)
	defer cancel()
	if mistake == mistakeBlock { // other calls wait for it
		a.disturb(blockTime)
		defer a.disturb(0)
	}
	if mistake == mistakeBlock && result.Query {
		until := &stateOf[blockedQueries](a.simulation).until
		until.Store(int64(never))
		defer func() { until.Store(int64(a.now() + blockTime)) }()
	}
	a.logEvent("an operation %s; query: %v", mistake, result.Query)
	var err error
	if result.Query {
		_, err = quorate.Ask(ctx, on, badQuery(bad))
	} else {
		_, err = quorate.Do(ctx, on, bad)
	}
	result.Succeeded = err == nil
	mistakeCheck.on(a.simulation, result)
	if _, err := quorate.Do(ctx, on, slowCommand{}); err == nil {
		a.activate()
	}
}
