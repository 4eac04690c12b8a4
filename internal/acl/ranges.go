package acl

import (
	"slices"
	"sort"
	"strings"
)

// Range is the keys of the state from Start up to, but not including, End.
type Range struct{ Start, End string }

// Ranges is ranges in ascending order that do not overlap.
type Ranges []Range

// merged returns ranges in any order as Ranges.
func merged(all []Range) (ranges Ranges) {
	slices.SortFunc(all, func(a, b Range) int { return strings.Compare(a.Start, b.Start) })
	for _, r := range all {
		if last := len(ranges) - 1; last >= 0 && r.Start <= ranges[last].End {
			ranges[last].End = max(ranges[last].End, r.End)
		} else {
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// Union returns the keys of some ranges and of one more.
func Union(ranges Ranges, r Range) Ranges { return merged(append(slices.Clone(ranges), r)) }

// Contain reports whether a key is in one of the ranges.
func (ranges Ranges) Contain(key []byte) bool {
	i := sort.Search(len(ranges), func(i int) bool { return string(key) < ranges[i].End })
	return i < len(ranges) && ranges[i].Start <= string(key)
}

// Within returns the parts of the ranges from start up to end.
func (ranges Ranges) Within(start, end []byte) (parts Ranges) {
	for _, r := range ranges {
		if part := (Range{max(r.Start, string(start)), min(r.End, string(end))}); part.Start < part.End {
			parts = append(parts, part)
		}
	}
	return parts
}

// prefixEnd returns the first key after those with a prefix. That is UTF-8, so it does not end with 0xff.
func prefixEnd(prefix string) string {
	end := []byte(prefix)
	end[len(end)-1]++
	return string(end)
}
