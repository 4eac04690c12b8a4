package action

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/server"
)

var _ = feature.Register(feature.Feature{
	Name: "scheduled-backups", Class: feature.ClassAction,
	Draw: func(p *plan.Plan, r *rand.Rand) any { return draw.Pick(r, p.Safety/4, p.Safety/2, time.Hour) },
	Configure: func(l *world.Process, config *server.Config) {
		config.Backups = backup.Schedule{Store: l.BackupLocation(), Every: plan.SettingOf[time.Duration](l.Machine.World.Plan, "scheduled-backups")}
	},
	Prepare: func(a *feature.Actor) {
		a.Insist("make the first backup", func() error {
			r, err := backup.OpenAt(a.Ctx, a.BackupLocation(), service.Newer.Name(), backup.Point{})
			if err != nil {
				return err
			}
			a.Activate()
			return r.Close()
		})
	},
})
