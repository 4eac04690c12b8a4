package sim_test

import "fmt"

var _ = register(feature{
	name: "background", class: classChecker,
	verify: func(a *actor) {
		awaitBackground(a.simulation, func() []string {
			work, o := unfinishedWork(a.simulation), a.observed()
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

// unfinishedWork returns the reasons why an operator would not roll out another release yet.
func unfinishedWork(w *simulation) (work []string) {
	o := w.observed()
	for _, p := range w.survivors() {
		s, runs := o.statuses[p.running()]
		if !runs || s.NotReady != "" || len(s.Migrations)+len(s.Indexes) > 0 {
			work = append(work, fmt.Sprintf("n%d: runs %v, %q, migrations %+v, indexes %+v", p.index, runs, s.NotReady, s.Migrations, s.Indexes))
		}
	}
	return work
}
