package sim_test

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/server"
)

var _ = register(feature{
	name: "scheduled-backups", class: classAction,
	draw: func(p *plan, r *rand.Rand) any { return pick(r, p.Safety/4, p.Safety/2, time.Hour) },
	configure: func(l *process, config *server.Config) {
		config.Backups = backup.Schedule{Store: l.backupLocation(), Every: settingOf[time.Duration](l.machine.sim.plan, "scheduled-backups")}
	},
	prepare: func(a *actor) {
		a.insist("make the first backup", func() error {
			r, err := backup.OpenAt(a.ctx, a.backupLocation(), service.Name(), backup.Point{})
			if err != nil {
				return err
			}
			a.activate()
			return r.Close()
		})
	},
})
