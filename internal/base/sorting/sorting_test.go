package sorting_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/base/sorting"
)

func TestCopy_IsStableAndKeepsItsInput(t *testing.T) {
	byTens := func(a, b int) int { return a/10 - b/10 }
	for length := range 100 {
		list := rand.New(rand.NewPCG(1, uint64(length))).Perm(length)
		before := slices.Clone(list)
		if got, want := sorting.Copy(list, byTens), slices.SortedStableFunc(slices.Values(before), byTens); !slices.Equal(got, want) || !slices.Equal(list, before) {
			t.Fatalf("%v becomes %v, and its copy is %v; want the copy %v", before, list, got, want)
		}
	}
}
