package feature

import (
	"time"

	"github.com/quorate/quorate/internal/test/sim/world"
)

// backgroundWork is the work that a cluster has left, some time after the last fault.
type backgroundWork struct {
	Unfinished []string
	After      time.Duration
}

// BackgroundMax is far more than the few rows of a run need. It includes one retry of a failed backup.
const BackgroundMax = 2 * time.Minute

var backgroundCheck = NewCheck(Check[backgroundWork]{
	Name: "background", Promise: 10, Rule: "migrations, indexes, triggers and backups finish once the faults have ended",
	Holds: func(e backgroundWork) bool { return len(e.Unfinished) == 0 || e.After <= BackgroundMax },
	Sound: backgroundWork{After: time.Hour}, Broken: backgroundWork{[]string{"an index"}, time.Hour},
})

// AwaitBackground waits until no work is left.
func AwaitBackground(w *world.World, unfinished func() []string) {
	for began := w.Now(); w.Ctx.Err() == nil; w.Sleep(time.Second) {
		if work := unfinished(); len(work) == 0 || !backgroundCheck.On(w, backgroundWork{work, w.Now() - began}) {
			return
		}
	}
}
