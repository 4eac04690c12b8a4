package waiting

import (
	"container/heap"
	"slices"

	"github.com/quorate/quorate/internal/base/logtime"
)

// pausedLine is the line of a trigger, with the arguments of Pause.
type pausedLine struct {
	*line
	from, due logtime.Time
}

// IsReady reports whether a trigger has been woken since it was passed to Block.
func (r *Room) IsReady(trigger *Waiter) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return trigger.line.position != asleep
}

// Pause delays a trigger that has work, whatever is written meanwhile. It runs in the first entry whose log time is at
// least from, but the room needs no entry for it before due.
func (r *Room) Pause(trigger *Waiter, from, due logtime.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wake(trigger.line) // a schedule may sleep until the next instant
	heap.Remove(&r.ready, trigger.line.position)
	r.paused = append(r.paused, pausedLine{trigger.line, from, due})
}

// resume wakes the triggers whose pause is over. Its arguments are those of Begin.
func (r *Room) resume(now logtime.Time, continues bool) {
	r.paused = slices.DeleteFunc(r.paused, func(p pausedLine) bool {
		over := !continues || p.from <= now
		if over {
			r.wake(p.line)
		}
		return over
	})
}
