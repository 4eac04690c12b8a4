package sim_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// mbit is 1 Mbit/s in bytes a second.
const mbit = 125_000

// bandwidths holds the Mbit/s of each machine.
type bandwidths [machinesMax]int64

// Either all machines have the same bandwidth, or one is slower than the others.
var _ = register(feature{
	name: "bandwidth", class: classSetting,
	draw: func(p *plan, r *rand.Rand) any {
		var all bandwidths
		slowest := pick[int64](r, 1, 2, 3, 5, 10, 20, 100, 1000)
		others := pick(r, slowest, 1000)
		for i := range all {
			all[i] = others
		}
		all[r.IntN(p.Nodes)] = slowest
		return all
	},
	prepare: func(a *actor) {
		for i, rate := range settingOf[bandwidths](a.plan, "bandwidth") {
			a.net.LimitBandwidth(host(i), rate*mbit)
		}
	},
})

// slowestRate returns the bytes a second of the slowest link; 10 Gbit/s if there is no limit.
func (p plan) slowestRate() int64 {
	all := settingOf[bandwidths](p, "bandwidth")
	return cmp.Or(slices.Min(all[:]), 10_000) * mbit
}

// transferTime returns how long the slowest machine needs to send some bytes to every machine.
func (p plan) transferTime(bytes int64) time.Duration {
	return time.Duration(float64(bytes) * float64(p.machines()) / float64(p.slowestRate()) * float64(time.Second))
}

// backlogTime returns how long the links may need for all large values so far: as entries, and again as a snapshot.
func (w *simulation) backlogTime() time.Duration {
	return 2 * w.plan.transferTime(stateOf[largeValues](w).offered.Load())
}

// linkTraffic holds the bytes that each machine had sent and received at the last observation.
type linkTraffic [machinesMax]int64

// linksAreBusy reports whether a link has been half full since the last call, which was some time ago.
func (w *simulation) linksAreBusy(elapsed time.Duration) (busy bool) {
	last := stateOf[linkTraffic](w)
	for i, rate := range settingOf[bandwidths](w.plan, "bandwidth") {
		sent, received := w.net.Traffic(host(i))
		busy = busy || rate > 0 && float64(sent+received-last[i]) > elapsed.Seconds()*float64(rate*mbit)/2
		last[i] = sent + received
	}
	return busy
}
