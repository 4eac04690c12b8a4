package rangeindex

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/seeds"
)

// randomKey returns one of few keys, so that ranges overlap, touch and are equal.
func randomKey(random *rand.Rand) string {
	key := make([]byte, random.IntN(4))
	for i := range key {
		key[i] = "\x00a\xff"[random.IntN(3)]
	}
	return string(key)
}

// Random ranges, also empty and reversed ones, against a list.
func TestIndex_Model(t *testing.T) {
	for seed := range seeds.From(t, 20) {
		random := rand.New(rand.NewPCG(seed, 0))
		var x Index[int]
		var all []*Node[int]
		shared := strings.Repeat("p", []int{0, prefixBytesMax - 2, prefixBytesMax + 2}[seed%3])
		for step := range 400 {
			if len(all) == 0 || random.IntN(400) >= step { // the index grows, and then shrinks
				all = append(all, x.Add(Range{shared + randomKey(random), shared + randomKey(random)}, step))
			} else {
				at := random.IntN(len(all))
				x.Remove(all[at])
				all = slices.Delete(all, at, at+1)
			}
			key := shared + randomKey(random)
			got := x.AppendMatches(nil, []byte(key))
			var want []int
			for _, one := range all {
				if one.Start <= key && key < one.End {
					want = append(want, one.value)
				}
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d, step %d: %q is in the ranges %d, want %d", seed, step, key, got, want)
			}
		}
		for _, one := range all {
			x.Remove(one)
		}
		if !x.IsEmpty() || slices.Max(x.prefixes[:]) > 0 {
			t.Fatalf("seed %d: the empty index has %d trees and the prefixes %d", seed, len(x.trees), x.prefixes)
		}
	}
}
