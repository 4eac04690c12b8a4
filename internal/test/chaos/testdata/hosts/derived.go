package main

import (
	"maps"
	"slices"

	"github.com/quorate/quorate"
)

var (
	byLetter = quorate.NewMultiIndex(hosts, "letter", func(_ int, name string) []byte { return []byte(name) })
	byName   = quorate.NewTotals(hosts, "name", func(id int, name string) (string, int64, bool) { return name, int64(id), true })
)

// indexesMatch reports whether both indexes agree with the hosts.
func indexesMatch(view *quorate.View) bool {
	totals, rows, letters := make(map[string]quorate.Total), 0, 0
	for id, name := range hosts.Range(view) {
		totals[name] = quorate.Total{Count: totals[name].Count + 1, Sum: totals[name].Sum + int64(id)}
		rows++
		letters += len(slices.Compact(slices.Sorted(slices.Values([]byte(name)))))
	}
	entries := 0
	for range byLetter.Keys(view) {
		entries++
	}
	return maps.Equal(totals, maps.Collect(byName.Range(view))) && entries == letters && byLetter.Count(view) == rows
}

func init() { parts = append(parts, byLetter, byName) }
