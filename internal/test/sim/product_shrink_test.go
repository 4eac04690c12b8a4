package sim_test

import (
	"slices"

	"github.com/quorate/quorate/internal/test/sim/feature"
)

// shrink drops features and then single faults from a failing plan, for as long as it still fails.
func shrink(s feature.Selection, fails func(feature.Selection) bool) feature.Selection {
	s.Only = minimize(feature.NewPlan(s).Product.Features, func(kept []string) bool {
		return fails(feature.Selection{Seed: s.Seed, Only: kept, Without: s.Without})
	})
	var faults []string
	for _, f := range feature.NewPlan(s).Faults {
		faults = append(faults, f.Name)
	}
	keeping := func(kept []string) feature.Selection {
		dropped := slices.DeleteFunc(slices.Clone(faults), func(name string) bool { return slices.Contains(kept, name) })
		return feature.Selection{Seed: s.Seed, Only: s.Only, Without: append(dropped, s.Without...)}
	}
	return keeping(minimize(faults, func(kept []string) bool { return fails(keeping(kept)) }))
}

// minimize drops ever smaller parts of a list, and returns the rest with which fails was last true.
func minimize(kept []string, fails func([]string) bool) []string {
	for size := max(1, len(kept)/4); size > 0; size /= 2 {
		for at := 0; at < len(kept); {
			smaller := slices.Delete(slices.Clone(kept), at, min(at+size, len(kept)))
			if fails(smaller) {
				kept = smaller
			} else {
				at += size
			}
		}
	}
	return kept
}
