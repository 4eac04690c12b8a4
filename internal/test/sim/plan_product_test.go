package sim_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorate/quorate"
)

// productPlan is the part of a plan that only product plans have.
type productPlan struct {
	// Features lists the features that the seed has drawn, and Settings what they have drawn.
	Features []string
	Settings map[string]any
	// Peaks are moments around which many events happen, so that they overlap.
	Peaks []time.Duration
}

// formingTime is the time before the first fault of a product plan, and lengthMin its shortest time with faults.
const formingTime, lengthMin = 15 * time.Second, 30 * time.Second

// newBarePlan returns a product plan without features.
func newBarePlan(seed uint64) plan {
	r := source(seed, "product")
	length := lengthMin * pick[time.Duration](r, 1, 2, 2, 3, 5, 8)
	p := plan{
		Seed: seed, Nodes: pick(r, 1, 3, 3, 3, 3, 3, 3, 3, 4, 5), Safety: formingTime + length,
		ElectionTimeout: pick(r, 500*time.Millisecond, time.Second, time.Second), CallTimeout: time.Second, ReplaceAfter: time.Hour,
		SegmentBytes: 64 << 10, Load: newLoad(r), Links: links{Delay: between(r, 100*time.Microsecond, 5*time.Millisecond)},
		Product: &productPlan{Features: []string{}, Settings: make(map[string]any)},
	}
	p.Links.Jitter = p.Links.Delay * time.Duration(r.IntN(3)) / 2
	p.Load.Clients, p.Load.Think, p.Load.Slow, p.Load.ValueBytes = 1, p.pace()*time.Second, false, min(p.Load.ValueBytes, 1000)
	for range 2 {
		p.Product.Peaks = append(p.Product.Peaks, formingTime+time.Duration(r.Int64N(int64(length/2))))
	}
	return p
}

// drawMoment returns a time before the faults end. Half of the results are shortly after a peak.
func (p plan) drawMoment(r *rand.Rand) time.Duration {
	anyTime := formingTime + time.Duration(r.Int64N(int64(p.Safety-formingTime)*9/10))
	return pick(r, anyTime, pick(r, p.Product.Peaks...)+time.Duration(r.Int64N(int64(5*time.Second))))
}

// drawRightClocks returns clocks that drift, but begin with the right time, as backups and restores require.
func drawRightClocks(p plan) []clockPlan {
	clocks := newClocks(source(p.Seed, "clocks"), p.machines())
	for i := range clocks {
		clocks[i].Offset = 0
		if p.Members { // which machines are a minority changes
			clocks[i].Set, clocks[i].CountsSleep = false, true
		}
	}
	return clocks
}

// has reports whether a product plan has a feature.
func (p plan) has(name string) bool {
	return p.Product != nil && slices.Contains(p.Product.Features, name)
}

// runs reports whether a plan has one of the workloads that all core plans have.
func (p plan) runs(workload string) bool { return p.Product == nil || p.has(workload) }

// settingOf returns what a feature has drawn, or the zero value if the plan lacks the feature.
func settingOf[T any](p plan, name string) (setting T) {
	if p.has(name) {
		return p.Product.Settings[name].(T)
	}
	return setting
}

// pace returns the factor for the pauses of workloads.
func (p plan) pace() time.Duration {
	if p.Product == nil {
		return 1
	}
	return 1 + (p.Safety-formingTime)/lengthMin
}

// sizeLimit does not depend on the order in which the features draw their settings.
func (p plan) sizeLimit() int {
	if !p.has("size-limit") {
		return quorate.ArgsBytesMax
	}
	return pick(source(p.Seed, "size limit"), 3<<19, 4<<20, quorate.SizeLimitMax)
}

// usualSyncMax bounds syncTimes.
const usualSyncMax = 20 * time.Millisecond

// mbit is 1 Mbit/s in bytes a second.
const mbit = 125_000

// bandwidths holds the Mbit/s of each machine.
type bandwidths [machinesMax]int64

// slowestRate returns the bytes a second of the slowest link; 10 Gbit/s if there is no limit.
func (p plan) slowestRate() int64 {
	all := settingOf[bandwidths](p, "bandwidth")
	return cmp.Or(slices.Min(all[:]), 10_000) * mbit
}

// transferTime returns how long the slowest machine needs to send some bytes to every machine.
func (p plan) transferTime(bytes int64) time.Duration {
	return time.Duration(float64(bytes) * float64(p.machines()) / float64(p.slowestRate()) * float64(time.Second))
}
