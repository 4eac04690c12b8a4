package sim_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Selection identifies a product plan.
type Selection struct {
	Seed uint64
	// Only replaces the features that the seed draws, unless it is nil. Without lists faults to leave out, by fault.Name.
	Only, Without []string
}

// Command returns the command that runs the plan.
func (s Selection) Command() string {
	line := fmt.Sprintf("go test ./internal/test/sim -run '^TestProduct$' -count=1 -seed=%d -seeds=1", s.Seed)
	if s.Only != nil {
		line += " -only=" + cmp.Or(strings.Join(s.Only, ","), NoFeatures)
	}
	if len(s.Without) > 0 {
		line += " -without=" + strings.Join(s.Without, ",")
	}
	return line
}

// NoFeatures is the value of -only for an empty list.
const NoFeatures = "none"

// NewPlan draws a plan. Each feature has its own generator, so leaving one out does not change the others.
func NewPlan(s Selection) Plan {
	p := NewBare(s.Seed)
	names := s.Only
	if names == nil {
		names = drawFeatures(s.Seed)
	}
	for _, f := range All {
		isNeeded := slices.ContainsFunc(names, func(name string) bool { return Named(name).Needs == f.Name })
		if (isNeeded || slices.Contains(names, f.Name)) && p.Nodes >= f.NodesMin {
			p.Product.Features = append(p.Product.Features, f.Name)
		}
	}
	for _, f := range Of(p) {
		if f.Draw != nil {
			p.Product.Settings[f.Name] = f.Draw(&p, Source(s.Seed, "setting "+f.Name))
		}
		p.Faults = append(p.Faults, drawFaults(p, f)...)
	}
	p.Clocks = DrawRightClocks(p)
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return slices.Contains(s.Without, f.Name) })
	slices.SortStableFunc(p.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
	return p
}

// drawFeatures draws a probability for each class, and then each feature with the probability of its class. Sparse
// plans leave a fault time to show, and dense plans have many pairs.
func drawFeatures(seed uint64) (names []string) {
	r := Source(seed, "densities")
	percent := map[Class]int{
		ClassSetting: Pick(r, 20, 35, 55), ClassWorkload: Pick(r, 15, 30, 50), ClassFault: Pick(r, 4, 10, 16, 35), ClassAction: Pick(r, 15, 30, 50),
	}
	for _, f := range All {
		if Source(seed, "feature "+f.Name).IntN(100) < percent[f.Class] {
			names = append(names, f.Name)
		}
	}
	return names
}

// drawFaults returns the faults or actions of a feature. Half of them are brief.
func drawFaults(p Plan, of *Feature) (faults []Fault) {
	if of.Kinds == nil {
		return nil
	}
	r, length := Source(p.Seed, "faults "+of.Name), p.Safety-FormingTime
	for i := range 1 + r.IntN(3) {
		faults = append(faults, Fault{
			Name: fmt.Sprint(of.Name, ".", i), Kind: Pick(r, of.Kinds...), At: p.DrawMoment(r),
			For:    Pick(r, Between(r, 200*time.Millisecond, 8*time.Second), length/2+Within(r, length/3)),
			Target: r.IntN(p.Nodes), Aim: Pick(r, "", "leader", "follower"), Dice: r.Uint64(),
		})
	}
	return faults
}

// Of returns the features of a product plan, including the checkers.
func Of(p Plan) (drawn []*Feature) {
	for _, f := range All {
		if p.Has(f.Name) || p.Product != nil && f.Class == ClassChecker {
			drawn = append(drawn, f)
		}
	}
	return drawn
}

// Describe returns a product plan with one line for each feature and fault.
func Describe(p Plan) string {
	lines := []string{fmt.Sprintf("%d nodes, election timeout %v, latency %v, faults until %v", p.Nodes, p.ElectionTimeout, p.Links.Delay, p.Safety)}
	for _, name := range p.Product.Features {
		line := fmt.Sprint(Named(name).Class, " ", name)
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
