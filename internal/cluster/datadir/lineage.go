package datadir

import (
	"slices"
	"time"
)

// Ancestor is the stored form of node.Ancestor, which documents the fields.
type Ancestor struct {
	Cluster   string    `json:"cluster"`
	Term      uint64    `json:"term"`
	Index     uint64    `json:"index"`
	When      time.Time `json:"when"`
	Forked    time.Time `json:"forked,omitzero"`
	Recovered bool      `json:"recovered,omitempty"`
	Rows      bool      `json:"rows,omitempty"`
}

// LineageMax bounds a lineage. Nodes that were away for more recoveries are not recognized.
const LineageMax = 16

// Extend returns the lineage with one more ancestor.
func Extend(lineage []Ancestor, a Ancestor) []Ancestor {
	lineage = append(slices.Clone(lineage), a)
	return lineage[max(0, len(lineage)-LineageMax):]
}

// RecoveredFrom returns the ancestor with an id if its nodes have to stop, or nil.
func RecoveredFrom(lineage []Ancestor, cluster string) *Ancestor {
	at := slices.IndexFunc(lineage, func(a Ancestor) bool { return a.Recovered && a.Cluster == cluster })
	if at < 0 {
		return nil
	}
	return &lineage[at]
}
