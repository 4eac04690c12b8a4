package sim_test

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/server"
)

var _ = register(feature{
	name: "silent-ports", class: classSetting,
	configure: func(l *process, _ *server.Config) {
		for i := range machinesMax {
			l.machine.sim.net.Silence(host(i))
		}
	},
})

// syncTimes holds how long a sync takes on each machine without a fault.
type syncTimes [machinesMax]time.Duration

var _ = register(feature{
	name: "unequal-disks", class: classSetting,
	draw: func(_ *plan, r *rand.Rand) any {
		var all syncTimes
		for i := range all {
			all[i] = usualSyncMax / pick[time.Duration](r, 1, 2, 2, 4)
		}
		return all
	},
	prepare: func(a *actor) {
		for i, p := range a.machines {
			p.hardware.usualSync.Store(int64(settingOf[syncTimes](a.plan, "unequal-disks")[i]))
		}
	},
})

var _ = register(feature{
	name: "retransmissions", class: classSetting, nodesMin: 2,
	draw: func(p *plan, r *rand.Rand) any {
		p.Links.Stalls, p.Links.Stall = 1+r.IntN(10), p.ElectionTimeout/5
		return p.Links
	},
})

// Long faults of other features then make a standby replace a voter.
var _ = register(feature{
	name: "quick-replacement", class: classSetting,
	draw: func(p *plan, r *rand.Rand) any {
		p.ReplaceAfter = pick(r, 5*time.Second, 15*time.Second)
		return p.ReplaceAfter
	},
})

var _ = register(feature{
	name: "locked-store", class: classSetting, needs: "scheduled-backups",
	prepare: func(a *actor) { stateOf[backupFiles](a.simulation).locked.Store(new(a.activate)) },
})
