package sim_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
)

// actor is one goroutine of a feature.
type actor struct {
	*simulation
	feature *feature
	// name is unique in a run, and is the prefix of the actor's keys and call ids.
	name   string
	random *rand.Rand
	quit   context.Context
	// calls counts the ids that newID has returned.
	calls int
}

func newActor(quit context.Context, w *simulation, f *feature, role any) *actor {
	name := fmt.Sprint(f.name, "/", role)
	return &actor{simulation: w, feature: f, name: name, random: source(w.plan.Seed, name), quit: quit}
}

// parallel runs several actors of the same feature, and waits for them.
func (a *actor) parallel(count int, run func(a *actor)) {
	var all sync.WaitGroup
	for i := range count {
		one := newActor(a.quit, a.simulation, a.feature, fmt.Sprint(a.newID(), "/", i))
		all.Go(func() { run(one) })
	}
	all.Wait()
}

// activate records that the feature has had an effect in this run.
func (a *actor) activate() { a.activateFeature(a.feature.name) }

// wait sleeps, and reports whether the actor should continue.
func (a *actor) wait(d time.Duration) bool {
	sleep(a.quit, d)
	return a.quit.Err() == nil
}

// think waits for a random time. The mean is for a short plan; it grows so that a long plan costs no more calls.
func (a *actor) think(mean time.Duration) bool {
	return a.wait(time.Millisecond + a.plan.pace()*(mean+within(a.random, mean)))
}

// awaitMoment waits for a random moment of the plan.
func (a *actor) awaitMoment() bool { return a.wait(a.plan.drawMoment(a.random) - a.now()) }

func (a *actor) newID() quorate.CallID {
	a.calls++
	return quorate.CallID(fmt.Sprint(a.name, "#", a.calls))
}

// settle sends a command until its outcome is known, even after quit. Unless the run has failed, an error means that
// the command was not applied.
func settle[R any](a *actor, command quorate.Command[R]) (R, error) {
	once := quorate.Once(a.newID())
	result, err := quorate.Do(a.ctx, a.program().client, command, once)
	for uncertain := quorate.OutcomeUnknown(err); uncertain && err != nil && a.ctx.Err() == nil; {
		a.sleep(retryPause)
		result, err = quorate.Do(a.ctx, a.program().client, command, once)
		if errors.Is(err, lease.ErrEnded) && !quorate.OutcomeUnknown(err) { // the command's own answer, which each retry gets
			a.logEvent("a command of unknown outcome was refused: %v", err)
			break
		}
	}
	return result, err
}

// program returns the program in which an actor runs.
func (a *actor) program() *program { return a.programFor(a.feature.name) }
