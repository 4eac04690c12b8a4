package feature

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/plan"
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
func NewPlan(s Selection) plan.Plan {
	p := plan.NewBare(s.Seed)
	names := s.Only
	if names == nil {
		names = drawFeatures(s.Seed)
	}
	for _, name := range s.Only { // a seed with too few nodes would pass without the feature
		p.Nodes = max(p.Nodes, Named(name).NodesMin)
	}
	for _, f := range All {
		isNeeded := slices.ContainsFunc(names, func(name string) bool { return Named(name).Needs == f.Name })
		if (isNeeded || slices.Contains(names, f.Name)) && p.Nodes >= f.NodesMin {
			p.Product.Features = append(p.Product.Features, f.Name)
		}
	}
	for _, f := range Of(p) {
		if f.Draw != nil {
			p.Product.Settings[f.Name] = f.Draw(&p, draw.Source(s.Seed, "setting "+f.Name))
		}
		p.Faults = append(p.Faults, drawFaults(p, f)...)
	}
	for i, f := range p.Faults {
		if p.Observers > 0 && draw.Source(s.Seed, "aim "+f.Name).IntN(3) == 0 {
			p.Faults[i].Aim = "observer"
		}
	}
	p.Clocks = plan.DrawRightClocks(p)
	p.Faults = slices.DeleteFunc(p.Faults, func(f plan.Fault) bool { return slices.Contains(s.Without, f.Name) })
	slices.SortStableFunc(p.Faults, func(a, b plan.Fault) int { return cmp.Compare(a.At, b.At) })
	return p
}

// drawFeatures draws a probability for each class, and then each feature with the probability of its class. Sparse
// plans leave a fault time to show, and dense plans have many pairs.
func drawFeatures(seed uint64) (names []string) {
	r := draw.Source(seed, "densities")
	percent := map[Class]int{
		ClassSetting: draw.Pick(r, 20, 35, 55), ClassWorkload: draw.Pick(r, 15, 30, 50), ClassFault: draw.Pick(r, 4, 10, 16, 35), ClassAction: draw.Pick(r, 15, 30, 50),
	}
	for _, f := range All {
		if draw.Source(seed, "feature "+f.Name).IntN(100) < percent[f.Class] {
			names = append(names, f.Name)
		}
	}
	return names
}

// drawFaults returns the faults or actions of a feature. Half of them are brief.
func drawFaults(p plan.Plan, of *Feature) (faults []plan.Fault) {
	if of.Kinds == nil {
		return nil
	}
	r, length := draw.Source(p.Seed, "faults "+of.Name), p.Safety-plan.FormingTime
	for i := range 1 + r.IntN(3) {
		faults = append(faults, plan.Fault{
			Name: fmt.Sprint(of.Name, ".", i), Kind: draw.Pick(r, of.Kinds...), At: p.DrawMoment(r),
			For:    draw.Pick(r, draw.Between(r, 200*time.Millisecond, 8*time.Second), length/2+draw.Within(r, length/3)),
			Target: r.IntN(p.Nodes), Aim: draw.Pick(r, "", "leader", "follower"), Dice: r.Uint64(),
		})
	}
	return faults
}

// Of returns the features of a product plan, including the checkers.
func Of(p plan.Plan) (drawn []*Feature) {
	for _, f := range All {
		if p.Has(f.Name) || p.Product != nil && f.Class == ClassChecker {
			drawn = append(drawn, f)
		}
	}
	return drawn
}

// Describe returns a product plan with one line for each feature and fault.
func Describe(p plan.Plan) string {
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
