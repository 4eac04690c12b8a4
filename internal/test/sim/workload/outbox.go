package workload

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/outbox"
	"github.com/quorate/quorate/server"
)

// Each letter names the one before it with its key. The receiver checks that it has that one, so it has all letters of a key once it
// has the last. That also holds after a restore, where the chain of a key branches.

// sendLetters queues some letters with one key, and reports whether its release has the outbox.
type sendLetters struct {
	Key   string
	Count int
}

func (c sendLetters) Apply(tx *quorate.Tx) (bool, error) {
	if !service.ReleaseOf(&tx.View).HasRules() {
		return false, nil
	}
	for range c.Count {
		previous, _ := service.LastLetters.Get(tx, c.Key)
		service.LastLetters.Put(tx, c.Key, service.Letters.Send(tx, c.Key, service.Letter{Previous: previous}))
	}
	return true, nil
}

// refusedKey is the key whose letters fail until the end of the workload.
const refusedKey = "refused"

// letterbox is the receiver.
type letterbox struct {
	// mu guards the fields below.
	mu       sync.Mutex
	received map[string]bool
	attempts int
	// acceptsAll ends the failures of refusedKey.
	acceptsAll bool
}

// arrivedLetter is a letter whose delivery begins.
type arrivedLetter struct {
	ID, Key, Previous string
	HasPrevious       bool
}

var outboxCheck = feature.NewCheck(feature.Check[arrivedLetter]{
	Name: "outbox", Promise: 1, Rule: "a message is sent only after the previous one with its key was delivered, under the id that Send has returned",
	Holds: func(e arrivedLetter) bool { return e.Previous == "" || e.HasPrevious }, Broken: arrivedLetter{Previous: "lost"},
})

func (b *letterbox) with(fn func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.received == nil {
		b.received = make(map[string]bool)
	}
	fn()
}

func (b *letterbox) receive(ctx context.Context, w *world.World, m outbox.Message[service.Letter]) error {
	arrived, fails := arrivedLetter{ID: m.ID, Key: m.Key, Previous: m.Body.Previous}, false
	b.with(func() {
		b.attempts++
		arrived.HasPrevious, fails = b.received[arrived.Previous], b.attempts%10 == 0 || m.Key == refusedKey && !b.acceptsAll
	})
	outboxCheck.On(w, arrived)
	if world.Sleep(ctx, 20*time.Millisecond); fails || ctx.Err() != nil {
		return errors.New("the letterbox is full")
	}
	b.with(func() { b.received[m.ID] = true })
	return nil
}

var _ = feature.Register(feature.Feature{
	Name: "outbox", Class: feature.ClassWorkload,
	Parts: []quorate.Part{quorate.Write[sendLetters]("SIM.LETTERS", "")},
	Configure: func(l *world.Process, config *server.Config) {
		if !bridge.Extensions[*service.Release](l.Service)[0].HasRules() {
			return
		}
		config.Tasks = append(config.Tasks, func(ctx context.Context, n *node.Node) error {
			_ = service.Letters.Deliver(ctx, n, func(ctx context.Context, m outbox.Message[service.Letter]) error {
				return world.StateOf[letterbox](l.Machine.World).receive(ctx, l.Machine.World, m)
			}, outbox.Concurrency(3)) // it ends only with its node, and the checks show whether it has delivered
			return nil
		})
	},
	Run: func(a *feature.Actor) {
		box := world.StateOf[letterbox](a.World)
		box.with(func() { box.acceptsAll = false })
		for a.Think(400 * time.Millisecond) {
			letters := sendLetters{fmt.Sprint(a.Random.IntN(5)), draw.Pick(a.Random, 1, 1, 3)}
			if a.Random.IntN(20) == 0 {
				letters.Key = refusedKey
			}
			if sent, err := commandOrUpdate(a, letters); sent && err == nil {
				a.Activate()
			}
		}
		a.AwaitRecovery()
		feature.AwaitBackground(a.World, func() []string { return missingLetters(a, box) })
		box.with(func() { box.acceptsAll = true })
		feature.AwaitBackground(a.World, func() []string { return missingLetters(a, box) })
		a.Sleep(twoRetries) // for the last deletion, since the final checks need an idle cluster
	},
})

// missingLetters returns the keys whose last letter the receiver would accept, but lacks.
func missingLetters(a *feature.Actor, box *letterbox) (missing []string) {
	if !allHaveRules(a) {
		return nil
	}
	var last map[string]string
	a.MustView("read the last letters", func(view *quorate.View) error {
		last = maps.Collect(service.LastLetters.Range(view))
		return nil
	})
	box.with(func() {
		for key, id := range last {
			if !box.received[id] && (key != refusedKey || box.acceptsAll) {
				missing = append(missing, fmt.Sprintf("letter %s with key %s", id, key))
			}
		}
	})
	return missing
}
