package checker

import (
	"fmt"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/world"
)

var _ = feature.Register(feature.Feature{
	Name: "background", Class: feature.ClassChecker,
	Verify: func(a *feature.Actor) {
		feature.AwaitBackground(a.World, func() []string {
			work, o := UnfinishedWork(a.World), a.Observed()
			if backups := o.Statuses[o.Leader].Backups; backups != nil && backups.Error != "" {
				work = append(work, "backups: "+backups.Error)
			}
			for _, job := range o.Statuses[o.Leader].Jobs {
				if job.Error != "" {
					work = append(work, fmt.Sprintf("job: %+v", job))
				}
			}
			return work
		})
	},
})

// UnfinishedWork returns the reasons why an operator would not roll out another release yet.
func UnfinishedWork(w *world.World) (work []string) {
	o := w.Observed()
	for _, p := range w.Survivors() {
		s, runs := o.Statuses[p.Running()]
		if !runs || s.NotReady != "" || len(s.Migrations)+len(s.Indexes) > 0 {
			work = append(work, fmt.Sprintf("n%d: runs %v, %q, migrations %+v, indexes %+v", p.Index, runs, s.NotReady, s.Migrations, s.Indexes))
		}
	}
	return work
}
