package sim_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// productPlan is the part of a plan that only product plans have.
type productPlan struct {
	// Features lists the features that the seed has drawn, and Settings what they have drawn.
	Features []string
	Settings map[string]any
	// Peaks are moments around which many events happen, so that they overlap.
	Peaks []time.Duration
}

// selection identifies a product plan.
type selection struct {
	Seed uint64
	// Only replaces the features that the seed draws, unless it is nil. Without lists faults to leave out, by fault.Name.
	Only, Without []string
}

// command returns the command that runs the plan.
func (s selection) command() string {
	line := fmt.Sprintf("go test ./internal/test/sim -run '^TestProduct$' -count=1 -seed=%d -seeds=1", s.Seed)
	if s.Only != nil {
		line += " -only=" + cmp.Or(strings.Join(s.Only, ","), noFeatures)
	}
	if len(s.Without) > 0 {
		line += " -without=" + strings.Join(s.Without, ",")
	}
	return line
}

// noFeatures is the value of -only for an empty list.
const noFeatures = "none"

// formingTime is the time before the first fault of a product plan, and lengthMin its shortest time with faults.
const formingTime, lengthMin = 15 * time.Second, 30 * time.Second

// newProductPlan draws a plan. Each feature has its own generator, so leaving one out does not change the others.
func newProductPlan(s selection) plan {
	p := newBarePlan(s.Seed)
	names := s.Only
	if names == nil {
		names = drawFeatures(s.Seed)
	}
	for _, f := range features {
		isNeeded := slices.ContainsFunc(names, func(name string) bool { return featureNamed(name).needs == f.name })
		if (isNeeded || slices.Contains(names, f.name)) && p.Nodes >= f.nodesMin {
			p.Product.Features = append(p.Product.Features, f.name)
		}
	}
	for _, f := range p.features() {
		if f.draw != nil {
			p.Product.Settings[f.name] = f.draw(&p, source(s.Seed, "setting "+f.name))
		}
		p.Faults = append(p.Faults, p.drawFaults(f)...)
	}
	p.Clocks = drawRightClocks(p)
	p.Faults = slices.DeleteFunc(p.Faults, func(f fault) bool { return slices.Contains(s.Without, f.Name) })
	slices.SortStableFunc(p.Faults, func(a, b fault) int { return cmp.Compare(a.At, b.At) })
	return p
}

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

// drawFeatures draws a probability for each class, and then each feature with the probability of its class. Sparse
// plans leave a fault time to show, and dense plans have many pairs.
func drawFeatures(seed uint64) (names []string) {
	r := source(seed, "densities")
	percent := map[class]int{
		classSetting: pick(r, 20, 35, 55), classWorkload: pick(r, 15, 30, 50), classFault: pick(r, 4, 10, 16, 35), classAction: pick(r, 15, 30, 50),
	}
	for _, f := range features {
		if source(seed, "feature "+f.name).IntN(100) < percent[f.class] {
			names = append(names, f.name)
		}
	}
	return names
}

// drawFaults returns the faults or actions of a feature. Half of them are brief.
func (p plan) drawFaults(of *feature) (faults []fault) {
	if of.kinds == nil {
		return nil
	}
	r, length := source(p.Seed, "faults "+of.name), p.Safety-formingTime
	for i := range 1 + r.IntN(3) {
		faults = append(faults, fault{
			Name: fmt.Sprint(of.name, ".", i), Kind: pick(r, of.kinds...), At: p.drawMoment(r),
			For:    pick(r, between(r, 200*time.Millisecond, 8*time.Second), length/2+within(r, length/3)),
			Target: r.IntN(p.Nodes), Aim: pick(r, "", "leader", "follower"), Dice: r.Uint64(),
		})
	}
	return faults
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

// features returns the features of a product plan, including the checkers.
func (p plan) features() (drawn []*feature) {
	for _, f := range features {
		if p.has(f.name) || p.Product != nil && f.class == classChecker {
			drawn = append(drawn, f)
		}
	}
	return drawn
}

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

// describe returns a product plan with one line for each feature and fault.
func (p plan) describe() string {
	lines := []string{fmt.Sprintf("%d nodes, election timeout %v, latency %v, faults until %v", p.Nodes, p.ElectionTimeout, p.Links.Delay, p.Safety)}
	for _, name := range p.Product.Features {
		line := fmt.Sprint(featureNamed(name).class, " ", name)
		if setting := p.Product.Settings[name]; setting != nil {
			line += fmt.Sprintf(": %+v", setting)
		}
		lines = append(lines, line)
	}
	for _, f := range p.Faults {
		lines = append(lines, fmt.Sprintf("%s: %v", f.Name, f))
	}
	return "  " + strings.Join(lines, "\n  ")
}
