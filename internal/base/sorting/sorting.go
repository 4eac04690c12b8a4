// Package sorting sorts short lists, such as the members of a cluster, with the same code for all types.
//
// Go compiles slices.SortFunc again for each type of element and in each package, which adds about 20 KB to a program. These
// functions give the same order, and are somewhat slower. Use package slices for rows, keys and anything else on the path of a call.
package sorting

import (
	"slices"
	"sort"
)

// Stable is slices.SortStableFunc.
func Stable[E any](list []E, compare func(a, b E) int) {
	sort.SliceStable(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
}

// Copy returns a copy of a list, sorted as by Stable.
func Copy[E any](list []E, compare func(a, b E) int) []E {
	list = slices.Clone(list)
	Stable(list, compare)
	return list
}
