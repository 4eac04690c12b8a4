package sim_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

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
	for _, f := range featuresOf(p) {
		if f.draw != nil {
			p.Product.Settings[f.name] = f.draw(&p, source(s.Seed, "setting "+f.name))
		}
		p.Faults = append(p.Faults, drawFaults(p, f)...)
	}
	p.Clocks = drawRightClocks(p)
	p.Faults = slices.DeleteFunc(p.Faults, func(f fault) bool { return slices.Contains(s.Without, f.Name) })
	slices.SortStableFunc(p.Faults, func(a, b fault) int { return cmp.Compare(a.At, b.At) })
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
func drawFaults(p plan, of *feature) (faults []fault) {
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

// featuresOf returns the features of a product plan, including the checkers.
func featuresOf(p plan) (drawn []*feature) {
	for _, f := range features {
		if p.has(f.name) || p.Product != nil && f.class == classChecker {
			drawn = append(drawn, f)
		}
	}
	return drawn
}

// describe returns a product plan with one line for each feature and fault.
func describe(p plan) string {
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
