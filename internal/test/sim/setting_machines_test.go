package sim_test

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/server"
)

var _ = Register(Feature{
	Name: "silent-ports", Class: ClassSetting,
	Configure: func(l *Process, _ *server.Config) {
		for i := range MachinesMax {
			l.Machine.World.Net.Silence(Host(i))
		}
	},
})

// syncTimes holds how long a sync takes on each machine without a fault.
type syncTimes [MachinesMax]time.Duration

var _ = Register(Feature{
	Name: "unequal-disks", Class: ClassSetting,
	Draw: func(_ *Plan, r *rand.Rand) any {
		var all syncTimes
		for i := range all {
			all[i] = UsualSyncMax / Pick[time.Duration](r, 1, 2, 2, 4)
		}
		return all
	},
	Prepare: func(a *Actor) {
		for i, p := range a.Machines {
			p.Hardware.UsualSync.Store(int64(SettingOf[syncTimes](a.Plan, "unequal-disks")[i]))
		}
	},
})

var _ = Register(Feature{
	Name: "retransmissions", Class: ClassSetting, NodesMin: 2,
	Draw: func(p *Plan, r *rand.Rand) any {
		p.Links.Stalls, p.Links.Stall = 1+r.IntN(10), p.ElectionTimeout/5
		return p.Links
	},
})

// Long faults of other features then make a standby replace a voter.
var _ = Register(Feature{
	Name: "quick-replacement", Class: ClassSetting,
	Draw: func(p *Plan, r *rand.Rand) any {
		p.ReplaceAfter = Pick(r, 5*time.Second, 15*time.Second)
		return p.ReplaceAfter
	},
})

var _ = Register(Feature{
	Name: "locked-store", Class: ClassSetting, Needs: "scheduled-backups",
	Prepare: func(a *Actor) { StateOf[BackupFiles](a.World).Locked.Store(new(a.Activate)) },
})
