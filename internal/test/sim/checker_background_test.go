package sim_test

import (
	"fmt"
	"time"
)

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

var _ = register(feature{
	name: "background", class: classChecker,
	verify: func(a *actor) {
		a.awaitBackground(func() []string {
			work, o := a.unfinishedWork(), a.observed()
			if backups := o.statuses[o.leader].Backups; backups != nil && backups.Error != "" {
				work = append(work, "backups: "+backups.Error)
			}
			for _, job := range o.statuses[o.leader].Jobs {
				if job.Error != "" {
					work = append(work, fmt.Sprintf("job: %+v", job))
				}
			}
			return work
		})
	},
})

// awaitBackground waits until no work is left.
func (w *simulation) awaitBackground(unfinished func() []string) {
	for began := w.now(); w.ctx.Err() == nil; w.sleep(time.Second) {
		if work := unfinished(); len(work) == 0 || !backgroundCheck.on(w, backgroundWork{work, w.now() - began}) {
			return
		}
	}
}

// unfinishedWork returns the reasons why an operator would not roll out another release yet.
func (w *simulation) unfinishedWork() (work []string) {
	o := w.observed()
	for _, p := range w.survivors() {
		s, runs := o.statuses[p.running()]
		if !runs || s.NotReady != "" || len(s.Migrations)+len(s.Indexes) > 0 {
			work = append(work, fmt.Sprintf("n%d: runs %v, %q, migrations %+v, indexes %+v", p.index, runs, s.NotReady, s.Migrations, s.Indexes))
		}
	}
	return work
}
