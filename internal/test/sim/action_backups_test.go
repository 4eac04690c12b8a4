package sim_test

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/server"
)

var _ = Register(Feature{
	Name: "scheduled-backups", Class: ClassAction,
	Draw: func(p *Plan, r *rand.Rand) any { return Pick(r, p.Safety/4, p.Safety/2, time.Hour) },
	Configure: func(l *Process, config *server.Config) {
		config.Backups = backup.Schedule{Store: l.BackupLocation(), Every: SettingOf[time.Duration](l.Machine.World.Plan, "scheduled-backups")}
	},
	Prepare: func(a *Actor) {
		a.Insist("make the first backup", func() error {
			r, err := backup.OpenAt(a.Ctx, a.BackupLocation(), Newer.Name(), backup.Point{})
			if err != nil {
				return err
			}
			a.Activate()
			return r.Close()
		})
	},
})
