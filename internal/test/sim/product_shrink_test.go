package sim_test

import "slices"

// shrink drops features and then single faults from a failing plan, for as long as it still fails.
func shrink(s selection, fails func(selection) bool) selection {
	s.Only = minimize(newProductPlan(s).Product.Features, func(kept []string) bool {
		return fails(selection{s.Seed, kept, s.Without})
	})
	var faults []string
	for _, f := range newProductPlan(s).Faults {
		faults = append(faults, f.Name)
	}
	keeping := func(kept []string) selection {
		dropped := slices.DeleteFunc(slices.Clone(faults), func(name string) bool { return slices.Contains(kept, name) })
		return selection{s.Seed, s.Only, append(dropped, s.Without...)}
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
