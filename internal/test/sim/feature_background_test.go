package sim_test

import "time"

// backgroundWork is the work that a cluster has left, some time after the last fault.
type backgroundWork struct {
	Unfinished []string
	After      time.Duration
}

// backgroundMax is far more than the few rows of a run need. It includes one retry of a failed backup.
const backgroundMax = 2 * time.Minute

var backgroundCheck = newCheck(check[backgroundWork]{
	name: "background", promise: 10, rule: "migrations, indexes, triggers and backups finish once the faults have ended",
	holds: func(e backgroundWork) bool { return len(e.Unfinished) == 0 || e.After <= backgroundMax },
	sound: backgroundWork{After: time.Hour}, broken: backgroundWork{[]string{"an index"}, time.Hour},
})

// awaitBackground waits until no work is left.
func awaitBackground(w *simulation, unfinished func() []string) {
	for began := w.now(); w.ctx.Err() == nil; w.sleep(time.Second) {
		if work := unfinished(); len(work) == 0 || !backgroundCheck.on(w, backgroundWork{work, w.now() - began}) {
			return
		}
	}
}
