package plan

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
)

// Product is the part of a plan that only product plans have.
type Product struct {
	// Features lists the features that the seed has drawn, and Settings what they have drawn.
	Features []string
	Settings map[string]any
	// Peaks are moments around which many events happen, so that they overlap.
	Peaks []time.Duration
}

// FormingTime is the time before the first fault of a product plan, and lengthMin its shortest time with faults.
const FormingTime, lengthMin = 15 * time.Second, 30 * time.Second

// NewBare returns a product plan without features.
func NewBare(seed uint64) Plan {
	r := draw.Source(seed, "product")
	length := lengthMin * draw.Pick[time.Duration](r, 1, 2, 2, 3, 5, 8)
	p := Plan{
		Seed: seed, Nodes: draw.Pick(r, 1, 2, 3, 3, 3, 3, 3, 3, 4, 5), Safety: FormingTime + length,
		ElectionTimeout: draw.Pick(r, 500*time.Millisecond, time.Second, time.Second), CallTimeout: time.Second, ReplaceAfter: time.Hour,
		SegmentBytes: 64 << 10, Load: newLoad(r), Links: Links{Delay: draw.Between(r, 100*time.Microsecond, 5*time.Millisecond)},
		Product: &Product{Features: []string{}, Settings: make(map[string]any)},
	}
	p.Links.Jitter = p.Links.Delay * time.Duration(r.IntN(3)) / 2
	p.Load.Clients, p.Load.Think, p.Load.Slow, p.Load.ValueBytes = 1, p.Pace()*time.Second, false, min(p.Load.ValueBytes, 1000)
	for range 2 {
		p.Product.Peaks = append(p.Product.Peaks, FormingTime+time.Duration(r.Int64N(int64(length/2))))
	}
	return p
}

// DrawMoment returns a time before the faults end. Half of the results are shortly after a peak.
func (p Plan) DrawMoment(r *rand.Rand) time.Duration {
	anyTime := FormingTime + time.Duration(r.Int64N(int64(p.Safety-FormingTime)*9/10))
	return draw.Pick(r, anyTime, draw.Pick(r, p.Product.Peaks...)+time.Duration(r.Int64N(int64(5*time.Second))))
}

// DrawRightClocks returns clocks that drift, but begin with the right time, as backups and restores require.
func DrawRightClocks(p Plan) []Clock {
	clocks := newClocks(draw.Source(p.Seed, "clocks"), p.Nodes+p.Spares)
	if p.Observers > 0 {
		clocks = append(clocks, newClocks(draw.Source(p.Seed, "clocks of observers"), p.Observers)...)
	}
	for i := range clocks {
		clocks[i].Offset = 0
		if p.IsObserver(i) { // they have no say, so all of them may be wrong
			clocks[i].Set = true
		} else if p.Members || p.Has("demotions") { // which machines are a minority changes
			clocks[i].Set, clocks[i].CountsSleep = false, true
		}
	}
	return clocks
}

// Has reports whether a product plan has a feature.
func (p Plan) Has(name string) bool {
	return p.Product != nil && slices.Contains(p.Product.Features, name)
}

// ReplacesQuickly reports whether a member of a product plan can be away for ReplaceAfter.
func (p Plan) ReplacesQuickly() bool { return p.Product != nil && p.ReplaceAfter < time.Hour }

// Runs reports whether a plan has one of the workloads that all core plans have.
func (p Plan) Runs(workload string) bool { return p.Product == nil || p.Has(workload) }

// SettingOf returns what a feature has drawn, or the zero value if the plan lacks the feature.
func SettingOf[T any](p Plan, name string) (setting T) {
	if p.Has(name) {
		return p.Product.Settings[name].(T)
	}
	return setting
}

// Pace returns the factor for the pauses of workloads.
func (p Plan) Pace() time.Duration {
	if p.Product == nil {
		return 1
	}
	return 1 + (p.Safety-FormingTime)/lengthMin
}

// SizeLimit does not depend on the order in which the features draw their settings.
func (p Plan) SizeLimit() int {
	if !p.Has("size-limit") {
		return quorate.ArgsBytesMax
	}
	return draw.Pick(draw.Source(p.Seed, "size limit"), 3<<19, 4<<20, quorate.SizeLimitMax)
}

// UsualSyncMax bounds syncTimes.
const UsualSyncMax = 20 * time.Millisecond

// Mbit is 1 Mbit/s in bytes a second.
const Mbit = 125_000

// Bandwidths holds the Mbit/s of each machine.
type Bandwidths [MachinesMax]int64

// SlowestRate returns the bytes a second of the slowest link; 10 Gbit/s if there is no limit.
func (p Plan) SlowestRate() int64 {
	all := SettingOf[Bandwidths](p, "bandwidth")
	return cmp.Or(slices.Min(all[:]), 10_000) * Mbit
}

// TransferTime returns how long the slowest machine needs to send some bytes to every machine.
func (p Plan) TransferTime(bytes int64) time.Duration {
	return time.Duration(float64(bytes) * float64(p.Machines()) / float64(p.SlowestRate()) * float64(time.Second))
}
