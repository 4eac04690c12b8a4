package feature

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/lease"
)

// Actor is one goroutine of a feature.
type Actor struct {
	*world.World
	Feature *Feature
	// Name is unique in a run, and is the prefix of the actor's keys and call ids.
	Name   string
	Random *rand.Rand
	Quit   context.Context
	// calls counts the ids that NewID has returned.
	calls int
}

// NewActor returns an actor that works until quit ends. Its role must be unique among the actors of the feature.
func NewActor(quit context.Context, w *world.World, f *Feature, role any) *Actor {
	name := fmt.Sprint(f.Name, "/", role)
	return &Actor{World: w, Feature: f, Name: name, Random: draw.Source(w.Plan.Seed, name), Quit: quit}
}

// Parallel runs several actors of the same feature, and waits for them.
func (a *Actor) Parallel(count int, run func(a *Actor)) {
	var all sync.WaitGroup
	for i := range count {
		one := NewActor(a.Quit, a.World, a.Feature, fmt.Sprint(a.NewID(), "/", i))
		all.Go(func() { run(one) })
	}
	all.Wait()
}

// Activate records that the feature has had an effect in this run.
func (a *Actor) Activate() { a.ActivateFeature(a.Feature.Name) }

// Wait sleeps, and reports whether the actor should continue.
func (a *Actor) Wait(d time.Duration) bool {
	world.Sleep(a.Quit, d)
	return a.Quit.Err() == nil
}

// Think waits for a random time. The mean is for a short plan; it grows so that a long plan costs no more calls.
func (a *Actor) Think(mean time.Duration) bool {
	return a.Wait(time.Millisecond + a.Plan.Pace()*(mean+draw.Within(a.Random, mean)))
}

// AwaitMoment waits for a random moment of the plan.
func (a *Actor) AwaitMoment() bool { return a.Wait(a.Plan.DrawMoment(a.Random) - a.Now()) }

// NewID returns a call id that is unique in the run.
func (a *Actor) NewID() quorate.CallID {
	a.calls++
	return quorate.CallID(fmt.Sprint(a.Name, "#", a.calls))
}

// Settle sends a command until its outcome is known, even after quit. Unless the run has failed, an error means that
// the command was not applied.
func Settle[R any](a *Actor, command quorate.Command[R]) (R, error) {
	once := quorate.Once(a.NewID())
	result, err := quorate.Do(a.Ctx, a.Program().Client, command, once)
	for uncertain := quorate.OutcomeUnknown(err); uncertain && err != nil && a.Ctx.Err() == nil; {
		a.Sleep(world.RetryPause)
		result, err = quorate.Do(a.Ctx, a.Program().Client, command, once)
		if errors.Is(err, lease.ErrEnded) && !quorate.OutcomeUnknown(err) { // the command's own answer, which each retry gets
			a.LogEvent("a command of unknown outcome was refused: %v", err)
			break
		}
	}
	return result, err
}

// Program returns the program in which an actor runs.
func (a *Actor) Program() *world.Program { return a.ProgramFor(a.Feature.Name) }
