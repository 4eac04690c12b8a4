package share

import (
	"runtime"
	"time"
)

const (
	// longWork is the number of units from which on work needs turns. It takes some ten microseconds.
	longWork = 128
	// turnMax is how long a turn lasts while others wait for theirs, if the work can be interrupted.
	turnMax = time.Millisecond
	// overdue is after how long a turn no longer counts. The code of a service may hang.
	overdue = time.Second
	// overdueBriefly is overdue for work that may wait for others at any time. It leaves a busy processor time to end the turn itself.
	overdueBriefly = 10 * turnMax
	// restMin and restMax bound how long a processor rests. Timers are hardly more exact than restMin, and
	// Go looks for messages long before restMax.
	restMin = 20 * time.Microsecond
	restMax = time.Millisecond
)

// Turns lets long pieces of work run at the same time on all processors but one. All goroutines that are
// ready run in turn, so thousands of them with a long pipeline each would keep a single call waiting for
// seconds.
//
// While no processor is free, Go looks for new messages only every 10 ms (runtime/proc.go: sysmon), and
// other work than this may take the last one. So after a piece, the next one waits for a quarter as
// long as the first took, up to restMax. It does not wait if a processor is free, since that one looks for messages.
// The time in which no work wanted the turn counts as rest too.
type Turns struct {
	// queue has one turn for each piece that may run.
	queue *turnQueue
}

// turn is the right to run. It is used again and again.
type turn struct {
	// rest is the time for which the processor has yet to rest. It is negative after a timer was late.
	rest time.Duration
	// began and ended are the times of its last use.
	began, ended time.Time
	// overdue replaces the turn by another one if it does not end.
	overdue *time.Timer
	// allBusy reports whether no processor is free.
	allBusy func() bool
}

// NewTurns returns Turns of which none has begun.
func NewTurns() Turns {
	t := Turns{&turnQueue{lanes: make(map[laneKey]*lane)}}
	for range max(1, runtime.GOMAXPROCS(0)-1) {
		t.queue.put(t.newTurn())
	}
	return t
}

// Work is what one goroutine does for a caller. As soon as it is long, it goes on only in turns. The
// zero Work never needs one.
type Work struct {
	turns  Turns
	caller Owner
	units  int
	turn   *turn // nil while there is none
	// since is when the work first needed a turn.
	since time.Time
	// brief is true if a turn is overdue after overdueBriefly.
	brief bool
}

// Work returns work that has not begun. Pause must be called at its end.
func (t Turns) Work() Work { return Work{turns: t} }

// WorkFor is Work for a caller, which takes turns with other callers however much work it has.
func (t Turns) WorkFor(caller Owner) Work { return Work{turns: t, caller: caller} }

// BriefWorkFor is WorkFor for code that cannot call Pause before it waits, such as the function of a View, which may write to a slow
// client or make calls. Its turn then goes to the next work after a few milliseconds.
func (t Turns) BriefWorkFor(caller Owner) Work { return Work{turns: t, caller: caller, brief: true} }

// Add counts more units of work, of about 100 ns each, and waits for a turn if there are many by now. It
// returns how long it waited.
func (w *Work) Add(units int) (waited time.Duration) {
	w.units += units
	return w.Resume()
}

// Count is Add without the wait. It reports whether the caller must call Resume before it continues.
func (w *Work) Count(units int) (needsTurn bool) {
	w.units += units
	return w.needsTurn()
}

func (w *Work) needsTurn() bool { return w.units >= longWork && w.turns.queue != nil && w.turn == nil }

// Pause ends the turn. It must be called before anything that waits for others.
func (w *Work) Pause() {
	if w.turn != nil {
		w.turns.end(w.turn)
		w.turn = nil
	}
}

// Resume waits for a turn if the work is long and has none. It returns how long it waited.
func (w *Work) Resume() (waited time.Duration) {
	if !w.needsTurn() {
		return 0
	}
	began := time.Now()
	if w.since.IsZero() {
		w.since = began
	}
	w.turn = w.turns.begin(laneKey{w.caller, ageClass(began.Sub(w.since))})
	if w.brief {
		w.turn.overdue.Reset(overdueBriefly)
	} else {
		w.turn.overdue.Reset(overdue)
	}
	return w.turn.began.Sub(began)
}

// Yield lets others have their turn if this one has lasted long. It returns how long that took.
func (w *Work) Yield(now time.Time) (waited time.Duration) {
	if w.turn == nil || now.Sub(w.turn.began) < turnMax {
		return 0
	}
	w.Pause()
	return w.Resume()
}

func (t Turns) newTurn() *turn {
	next := &turn{overdue: time.AfterFunc(overdue, func() { t.queue.put(t.newTurn()) })}
	next.overdue.Stop()
	next.allBusy = new(processorMeter).allBusy
	return next
}

func (t Turns) begin(key laneKey) *turn {
	next, wasFree := t.queue.take(key)
	next.began = time.Now()
	if wasFree && next.rest > 0 {
		next.rest = max(next.rest-next.began.Sub(next.ended), 0)
	}
	if next.rest >= restMin && !next.allBusy() {
		next.rest = 0
	}
	if next.rest >= restMin {
		time.Sleep(next.rest)
		slept := time.Now()
		next.rest -= slept.Sub(next.began)
		next.began = slept
	}
	return next
}

func (t Turns) end(last *turn) {
	if last.overdue.Stop() {
		last.ended = time.Now()
		last.rest = min(max(last.rest, -restMax)+last.ended.Sub(last.began)/4, restMax)
		t.queue.put(last)
	}
}
